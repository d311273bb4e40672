/** The queries on the logs of dashboard-logs.ts: shapes of public dashboards, and typed searches. */

/** LogQL, and the same question in LogsQL. `$step` and `$range` stand for durations. */
export type QueryText = readonly [logql: string, logsql: string];

const ACCESS = '<ip> - - [<_>] "<verb> <path> <_>" <code> <size> "<_>" "<agent>" <_> <took> <_>';
const REQUEST = String.raw`^(?P<ip>\S+) .*?"(?P<verb>[A-Z]+) (?P<path>.*?) HTTP/.*?" (?P<code>\d+)`;
const NGINX = '{job="nginx"}';
const PATTERN: QueryText = [
  `{job="ingress"} | pattern \`${ACCESS}\``,
  `{job="ingress"} | extract \`${ACCESS}\``,
];
const DOCKER: QueryText = [
  '{job="docker"} | json | line_format "{{.log}}" | json',
  '{job="docker"} | unpack_json from log',
];
const NGINX_JSON: QueryText = [`${NGINX} | json`, NGINX];

function graph(label: string, [logql, logsql]: QueryText, field = label): QueryText {
  return [
    `sum by (${label}) (count_over_time(${logql} [$step]))`,
    `${logsql} | stats by (_time:$step, ${field}) count()`,
  ];
}

function top(label: string, [logql, logsql]: QueryText): QueryText {
  return [
    `topk(10, sum by (${label}) (count_over_time(${logql} [$range])))`,
    `${logsql} | top 10 (${label})`,
  ];
}

const UNIQUE_VISITORS: QueryText = [
  `count(count by (remote_addr) (count_over_time(${NGINX} | json [$range])))`,
  `${NGINX} | stats count_uniq(remote_addr)`,
];

/** A query with `$range` is an instant query. */
export const SHAPES: Readonly<Record<string, QueryText>> = {
  json_field: graph("status", NGINX_JSON),
  nested_field: graph(
    "request_method",
    ['{job="caddy"} | json', '{job="caddy"}'],
    "request.method",
  ),
  label_format: graph("class", [
    `${NGINX} | json | label_format class="{{trunc 1 .status}}"`,
    `${NGINX} | math floor(status/100) as class`,
  ]),
  match_all: graph("status", [`${NGINX} | json | request_uri=~".*"`, `${NGINX} request_uri:~".*"`]),
  top_urls: top("request_uri", NGINX_JSON),
  top_agents: top("http_user_agent", NGINX_JSON),
  unique_visitors: UNIQUE_VISITORS,
  excluded_types: graph("status", [
    `${NGINX} !~ \`\\.(js|png|css)\` | json`,
    `${NGINX} -request_uri:~"[.](js|png|css)"`,
  ]),
  pattern_count: graph("code", PATTERN),
  pattern_quantile: [
    `quantile_over_time(0.9, ${PATTERN[0]} | unwrap took [$step]) by (verb)`,
    `${PATTERN[1]} | stats by (_time:$step, verb) quantile(0.9, took)`,
  ],
  regexp: graph("code", [
    `{job="ingress"} | regexp \`${REQUEST}\``,
    `{job="ingress"} | extract_regexp \`${REQUEST}\``,
  ]),
  docker_json: graph("level", DOCKER),
  cri_json: graph("level", [
    '{job="cri"} | pattern "<_> <_> <_> <body>" | line_format "{{.body}}" | json',
    '{job="cri"} | extract " F <body>" | unpack_json from body',
  ]),
  unpack: graph("level", [
    '{job="packed"} | unpack | json',
    '{job="packed"} | unpack_json from _entry',
  ]),
  json_then_logfmt: graph("route", [
    '{job="app"} | json | logfmt | drop __error__, __error_details__',
    '{job="app"}',
  ]),
  log_panel: [
    `${NGINX} | json | line_format "{{.status}} {{.uri}}"`,
    `${NGINX} | sort by (_time desc) limit 1000 | format "<status> <uri>"`,
  ],
};

/** Totals and top lists over a dashboard's whole range. */
export const INSTANT_PANELS: Readonly<Record<string, QueryText>> = {
  total: ['sum(count_over_time({env="prod"} [$range]))', '{env="prod"} | stats count()'],
  by_status: [
    `sum by (status) (count_over_time(${NGINX} | json [$range]))`,
    `${NGINX} | stats by (status) count()`,
  ],
  bytes_sent: [
    `sum(sum_over_time(${NGINX} | json | unwrap bytes_sent [$range]))`,
    `${NGINX} | stats sum(bytes_sent)`,
  ],
  top_urls: top("request_uri", NGINX_JSON),
  unique_visitors: UNIQUE_VISITORS,
  top_paths: top("path", PATTERN),
  docker_levels: [
    `sum by (level) (count_over_time(${DOCKER[0]} [$range]))`,
    `${DOCKER[1]} | stats by (level) count()`,
  ],
};

/** A search as it is typed, the LogQL that an expert would write for it, and the LogsQL. */
export const SEARCHES: Readonly<Record<string, readonly [typed: string, ...QueryText]>> = {
  json_equals: [
    '{job="app"} customer=c-17',
    '{job="app"} | json | customer="c-17"',
    '{job="app"} customer:="c-17"',
  ],
  json_differs: ['{job="app"} zone!=a', '{job="app"} | json | zone!="a"', '{job="app"} -zone:=a'],
  logfmt_equals: [
    '{job="worker"} tenant=team-3',
    '{job="worker"} | logfmt | tenant="team-3"',
    '{job="worker"} | unpack_logfmt | tenant:="team-3"',
  ],
  logfmt_differs: [
    '{job="worker"} zone!=c',
    '{job="worker"} | logfmt | zone!="c"',
    '{job="worker"} | unpack_logfmt | -zone:=c',
  ],
  status: [`${NGINX} status=404`, `${NGINX} | json | status="404"`, `${NGINX} status:=404`],
  level: [
    '{job=~"app|worker"} level=info',
    '{job=~"app|worker"} | detected_level="info"',
    '{job=~"app|worker"} info',
  ],
  level_and_field: [
    '{job="app"} level=error zone=b',
    '{job="app"} | detected_level="error" | json | zone="b"',
    '{job="app"} level:=error zone:=b',
  ],
};

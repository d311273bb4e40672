/**
 * Generates random LogQL requests for the differential test, which compares the results of
 * different read paths.
 *
 * Each request is built around one entry of the dataset, so that most requests have a result, and
 * around one "focus" label, so that its stages often interact. Most methods of QueryGenerator
 * produce one construct of the grammar; `#chooseWeighted` picks among `[weight, generator]` pairs. A query
 * is built as a QueryTree, so that it can be shrunk if it fails.
 */
import { compileSearch } from "../../../core/logql/search/translate.ts";
import { Random } from "../../../core/sim/random.ts";
import {
  type Dataset,
  type Entry,
  type Format,
  INVALID_BYTES,
  SECOND,
  SPAN_SECONDS,
  START,
  type Stream,
  type StringMap,
  WORDS,
} from "./data.ts";
import { optional, printQuery, type QueryTree, sequence } from "./query-tree.ts";
import type { TestRequest } from "./results.ts";

export interface GeneratedQuery {
  readonly tree: QueryTree;
  readonly request: TestRequest;
}

/**
 * How far a metric's values may differ between read paths.
 * - "integer": identical whole numbers, whose sums are identical too.
 * - "exact": identical values, but their sum depends on the order of addition.
 * - "rounded": values that may differ by a rounding error.
 *
 * Comparisons, `topk`, `%` and `-` would amplify such an error, so they get no "rounded" operands.
 */
type Precision = "integer" | "exact" | "rounded";

interface Metric {
  readonly tree: QueryTree;
  readonly precision: Precision;
}

/** Matches a backslash, or anything but printable ASCII and the µ of durations. */
const UNUSUAL_CHARACTER = /[^ -~µ]|\\/;
/** How often each app's streams are queried, relative to the others. */
const APP_WEIGHTS = {
  json: 18,
  logfmt: 22,
  "odd-json": 14,
  "odd-logfmt": 14,
  access: 7,
  packed: 5,
  docker: 8,
  cri: 6,
  text: 4,
  mixed: 4,
  small: 6,
  deleted: 5,
  bulk: 3,
};
const NUMERIC_LABELS = ["ms", "status", "req_cost", "workers", "shard"];
const UNWRAPPABLE_LABELS = [...NUMERIC_LABELS, "took", "size"];
/** Grouping by these gives about one series for each line. */
const HIGH_CARDINALITY_LABELS = ["ms", "req_cost", "took", "size", "id", "span"];
const RARE_NAMES = [
  "level_extracted",
  "env_extracted",
  "ms_extracted",
  "zone_extracted",
  "absent",
  "bare",
  "tags_0",
  "level_name",
  "__error__",
];
const ARRAY_PATHS = [
  'headers["X-User"][0]',
  "headers.Via[0].status",
  "headers.Via[1]",
  "headers.Via",
  "headers.Cookie",
  "req",
  "tags[1].b",
];
const COMPARISONS = [">", ">=", "<", "<=", "==", "!="];
const EXTRACTION_REGEXES = [
  "(?P<status>[245]0\\d)",
  "(?P<user>u\\d+)\\W+(?P<level>\\w*)",
  "(?P<user>u\\d+).*?(?P<ms>\\d+)",
  "(?P<method>GET|POST)?.*?(?P<status>[245]0\\d)",
  "(?i)(?P<level>error|warn|info)",
  '^(?P<addr>\\S+) .*?"(?P<method>[A-Z]+) (?P<path>.*?) HTTP/.*?" (?P<status>\\d+)',
];
/** Stages that replace the line of a container runtime with the application's. */
const UNWRAPPING_STAGES = {
  docker: [
    '| json | line_format "{{.log}}"',
    '| json | line_format "{{.log}}"',
    '| json | stream="stdout" | line_format "{{ .log }}"',
    '| json | line_format "{{if .log}}{{.log}}{{else}}{{__line__}}{{end}}"',
    '| json body="log" | line_format "{{.body}}"',
  ],
  cri: [
    '| pattern "<_> <_> <_> <body>" | line_format "{{.body}}"',
    '| pattern "<_> <stream> F <msg>" | line_format "{{.msg}}" | drop msg',
    '| regexp `^\\S+ (?P<stream>stdout|stderr) [FP] (?P<body>.*)$` | line_format "{{.body}}"',
  ],
};
const PATTERNS = {
  access: [
    '<addr> - <user> [<level>] "<method> <path> <_>" <status> <ms> "<id>"',
    '<_> - <user> [<level>] "<method> <_> <_>" <status> <ms> <_>',
    '<_>"<method> <path> <_>',
    "<addr> <_> <user> <_>",
  ],
  text: [
    "<level>: <msg> for <user> from <addr> in <ms> ms (<id>)",
    "<_> for <user> <_> in <ms> <_>",
  ],
};

/**
 * Generates one query deterministically from the seed and index, so that queries can run in any
 * order.
 */
export function generateQuery(data: Dataset, seed: number, index: number): GeneratedQuery {
  const querySeed = (index + 1) * 2 ** 32 + seed;
  const generator = new QueryGenerator(data, new Random(querySeed));
  // One query in eight uses a counting route, two test a single condition, and the rest are
  // general.
  if (index % 8 === 1) return generator.countRequest();
  return index % 4 === 0 ? generator.singleCondition() : generator.query();
}

/**
 * Returns requests that reliably use index segments, worker threads and frontend splitting. They
 * prove that a setup takes those paths.
 */
export function probeRequests({ streams }: Dataset): TestRequest[] {
  const range = (seconds: number) => ({
    start: `${START}`,
    end: `${START + BigInt(seconds) * SECOND}`,
  });
  const { labels, entries } = streams[0]!;
  const selector = `{pod="${labels["pod"]}"}`;
  const firstHalf = range(SPAN_SECONDS / 2);
  return [
    {
      query: `${selector} |= "${entries[100]!.fields["id"]}"`,
      ...firstHalf,
      limit: 10,
      direction: "backward",
    },
    {
      query: `sum by (status) (count_over_time(${selector} | json [10m]))`,
      ...firstHalf,
      step: 600,
    },
    {
      query: 'sum(count_over_time({app="bulk"} |~ "u[0-9]+.*lorem ipsum" [3h]))',
      time: range(SPAN_SECONDS).end,
    },
  ];
}

class QueryGenerator {
  readonly #random: Random;
  readonly #stream: Stream;
  readonly #entry: Entry;
  readonly #selector: QueryTree;
  /** The labels that the entry probably has at the end of the stages generated so far. */
  #labels: StringMap = {};
  /** The label name that most generated stages refer to. */
  #focusLabel = "";

  constructor({ streams }: Dataset, random: Random) {
    this.#random = random;
    const app = this.#chooseWeighted(
      ...Object.entries(APP_WEIGHTS).map(([name, weight]) => [weight, () => name] as const),
    );
    this.#stream = random.pick(streams.filter(({ labels }) => labels["app"] === app));
    const { entries } = this.#stream;
    const unusual = random.chance(0.4)
      ? entries.filter(({ line }) => UNUSUAL_CHARACTER.test(line.slice(0, 400)))
      : [];
    this.#entry = random.pick(unusual.length > 0 ? unusual : entries);
    this.#selector = this.#newSelector();
  }

  query(): GeneratedQuery {
    const random = this.#random;
    const isLog = random.chance(0.35);
    const tree = isLog ? this.#logQuery() : this.#metricQuery();
    const query = printQuery(tree);
    const { time } = this.#entry;
    const seconds = (max: number) => BigInt(random.int(0, max)) * SECOND;
    const minute = time - (time % (60n * SECOND));
    const [start, end] = this.#chooseWeighted<[bigint, bigint]>(
      [4, () => [START, START + BigInt(SPAN_SECONDS) * SECOND]],
      // The range covers whole minutes, up to about an hour on each side of the entry.
      [4, () => [minute - 60n * seconds(60), minute + 60n * (SECOND + seconds(60))]],
      // The last two ranges put the entry exactly at the start or at the end.
      [1, () => [time, time + 1n + seconds(3600)]],
      [1, () => [time - SECOND - seconds(3600), time + random.pick([0n, 1n])]],
    );
    const range = { query, start: `${start}`, end: `${end}` };
    if (isLog) {
      const request: TestRequest = {
        ...range,
        limit: random.pick([1, 3, 20, 20, 100, 100, 100, 1000]),
        direction: random.pick(["forward", "backward"] as const),
        ...(random.chance(0.15) && { categorize: true }),
      };
      return { tree, request };
    }
    // About a third of the metric queries, and all those with `approx_topk`, are instant queries.
    if (random.chance(0.35) || query.startsWith("approx_topk"))
      return {
        tree,
        request: {
          query,
          time: `${random.pick([time, minute + 60n * SECOND, time + seconds(300)])}`,
        },
      };
    return {
      tree,
      // A step of 437 seconds does not line up with minutes or hours.
      request: { ...range, step: random.pick([60, 300, 300, 600, 900, 1800, 437, 3600]) },
    };
  }

  /** A log query for one of the counting routes. */
  countRequest(): GeneratedQuery {
    const random = this.#random;
    const tree = this.#logQuery();
    const { time } = this.#entry;
    // Time bounds that are not whole milliseconds force the route to scan the lines.
    const center = time - (time % random.pick([600n * SECOND, SECOND, SECOND, SECOND / 1000n, 1n]));
    const route = random.chance(0.15)
      ? "field_counts"
      : random.pick(["line_counts", "top_values"] as const);
    const request: TestRequest = {
      route,
      query: printQuery(tree),
      start: `${center - random.pick([0n, 600n, 3600n]) * SECOND}`,
      end: `${center + random.pick([600n, 1800n]) * SECOND}`,
      step: random.pick([60, 437, 600, 3600]),
      label: route === "line_counts" && random.chance(0.3) ? "" : this.#pickLabelName(),
    };
    return { tree, request };
  }

  /**
   * Generates a query that counts the lines passing one condition. Without other stages or a limit,
   * every line that an index wrongly skips or adds changes the result.
   */
  singleCondition(): GeneratedQuery {
    const random = this.#random;
    const { fields, metadata, format, line, time } = this.#entry;
    this.#labels = { ...fields, ...metadata, ...this.#stream.labels };
    this.#focusLabel = random.pick(this.#labelNames());
    // Prefer a field that is escaped in the line, because a text search for its value would miss
    // it.
    const escaped = Object.keys(fields).filter((name) => !line.includes(fields[name]!));
    const isEscaped = line.includes("\\") && escaped.length > 0;
    const name = isEscaped ? random.pick(escaped) : this.#focusLabel;
    const value = quote(this.#labels[name]!);
    const parsed = (stages: QueryTree) => sequence(this.#parser(format), stages, ' | __error__=""');
    const word = () =>
      random.pick([this.#literal(), fields["level"] ?? "", fields["method"] ?? ""]);
    const condition = this.#chooseWeighted<QueryTree>(
      [2, () => this.#lineFilter()],
      [4, () => ` |~ ${quote(this.#regex(word(), random.pick(WORDS)))}`],
      [isEscaped ? 12 : 1, () => parsed(` | ${name}=${value}`)],
      [1, () => parsed(sequence(" | ", this.#condition()))],
      [3, () => this.#search(name)],
      [
        1,
        () =>
          parsed(` | label_format copy=${random.pick([name, `"{{.${name}}}"`])} | copy=${value}`),
      ],
    );
    const tree = sequence(
      "sum by (pod) (count_over_time(",
      this.#selector,
      optional(condition),
      " [4h]))",
    );
    const end = random.pick([time, time - 1n, START + BigInt(SPAN_SECONDS) * SECOND]);
    return { tree, request: { query: printQuery(tree), time: `${end}` } };
  }

  /** Returns the stages that a typed search is translated to. */
  #search(name: string): string {
    const compare = (field: string) => {
      const value = this.#pickLabelValue(field).replace(/[^\w./-]/g, "") || "none";
      return `${field}${this.#random.pick(["=", "=", "!=", ":"])}${value}`;
    };
    const level = `level${this.#random.pick(["=info", "=error", ">=warn", "!=debug"])}`;
    const terms = [
      compare(name),
      compare(name),
      level,
      `${level} ${compare(name)}`,
      `${compare(name)} OR ${compare("status")}`,
    ];
    const logql = '{app="any"}';
    return compileSearch({ logql, words: this.#random.pick(terms) }).slice(logql.length);
  }

  #chooseWeighted<T>(...options: (readonly [weight: number, make: () => T])[]): T {
    let draw = this.#random.fraction() * options.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, make] of options) {
      draw -= weight;
      if (draw < 0) return make();
    }
    // Rounding can leave a remainder.
    const [, makeFirst] = options[0]!;
    return makeFirst();
  }

  #maybe(chance: number, make: () => QueryTree): QueryTree {
    return this.#random.chance(chance) ? optional(make()) : "";
  }

  #commaList(make: () => QueryTree): QueryTree {
    return sequence(
      make(),
      this.#maybe(0.4, () => sequence(", ", this.#commaList(make))),
    );
  }

  #newSelector(): QueryTree {
    const { app, pod, env, workers } = this.#stream.labels;
    const single = `{pod="${pod}"}`;
    const extraMatchers = [
      `env="${env}"`,
      `workers=~"${workers}|8"`,
      'level=""',
      'env!="dev"',
      'pod!~".*[05]"',
    ];
    const text = this.#chooseWeighted(
      [app === "small" ? 3 : 30, () => single],
      [45, () => `{app="${app}"}`],
      [15, () => `{app="${app}", ${this.#random.pick(extraMatchers)}}`],
      [6, () => `{app=~"${app}|${this.#random.pick(["small", "mixed", "deleted", "text"])}"}`],
      [1, () => `{env="${env}", workers="${workers}"}`],
    );
    return { parts: [text], simpler: text === single ? [] : [single] };
  }

  #pickLabelName(isAllowed: (name: string) => boolean = () => true): string {
    const random = this.#random;
    if (random.chance(0.45) && isAllowed(this.#focusLabel)) return this.#focusLabel;
    if (random.chance(0.07)) return random.pick(RARE_NAMES);
    return random.pick(this.#labelNames().filter(isAllowed));
  }

  #labelNames(): string[] {
    return Object.keys(this.#labels).filter((name) => /^\w+$/.test(name));
  }

  #pickLabelValue(name: string): string {
    const other = this.#random.pick(this.#stream.entries);
    if (this.#random.chance(0.15)) return other.fields[name] ?? other.metadata[name] ?? "";
    return this.#labels[name] ?? "";
  }

  /** Returns a search string, usually one that occurs in the entry. */
  #literal(entry = this.#entry): string {
    const random = this.#random;
    const characters = [...entry.line.slice(0, 400).toWellFormed()];
    const substring = (from: number) =>
      characters.slice(from, from + random.pick([1, 2, 3, 4, 5, 6, 8, 12, 20, 40])).join("");
    // Find the first backslash or non-ASCII character, ignoring the µ of durations.
    const unusual = characters.findIndex((character) => character > "µ" || character === "\\");
    return this.#chooseWeighted(
      [30, () => substring(random.int(0, characters.length))],
      [unusual < 0 ? 0 : 40, () => substring(Math.max(0, unusual - random.int(0, 5)))],
      [30, () => random.pick(WORDS)],
      [
        15,
        () => (entry.fields["id"] ?? "").slice(random.pick([0, 0, 3]), random.pick([16, 16, 11])),
      ],
      [10, () => random.pick(Object.values(entry.fields))],
      [4, () => random.pick(["", "", "nowhere-to-be-found"])],
    );
  }

  /**
   * Returns a random regular expression built from `text`. Some forms use `other` as a second term.
   */
  #regex(text: string, other: string): string {
    const random = this.#random;
    const a = escapeRegex(text);
    const b = escapeRegex(other);
    // The Kelvin sign (U+212A) and the long s (U+017F) match k and s when case is ignored.
    const folded = text.replaceAll("\u212a", "k").replaceAll("\u017f", "s");
    const recased = random.pick([
      text,
      folded,
      folded.toUpperCase(),
      text.toLowerCase(),
      text.replace("k", "\u212a").replace("s", "\u017f"),
    ]);
    const alternations = [
      `${a}|${b}`,
      `(?i)(${escapeRegex(recased)}|${b})`,
      `(?i:${b})|${a}`,
      `${a}|`,
    ];
    const variations = [
      `.*${a}.*`,
      `${a}.*`,
      `${a}.+${b}`,
      `${a}(${b})?`,
      `(${b})*${a}`,
      `(${b}){0,2}${a}`,
      `^${a}`,
      `${a}$`,
      `\\b${a}\\b`,
      a.replace(/\d+/, "\\d+"),
      a.replace(/[a-f]/, "[a-f]"),
      a.replace(/[a-z]/, "$&x?"),
    ];
    return this.#chooseWeighted(
      [2, () => a],
      [4, () => `(?i)${escapeRegex(recased)}`],
      [3, () => random.pick(alternations)],
      [4, () => random.pick(variations)],
      [1, () => random.pick([".*", ".+", "(?s).*", "^$", "[^ -~]", "\\d{4}"])],
    );
  }

  #lineFilter(): QueryTree {
    const random = this.#random;
    const otherEntry = () => random.pick(this.#stream.entries);
    const filter = (operator: string, operand: (entry: Entry) => string, orChance = 0.2) => {
      const isNegated = random.chance(0.2);
      const first = operand(isNegated ? otherEntry() : this.#entry);
      return sequence(
        ` ${isNegated ? "!" : "|"}${operator} ${first}`,
        this.#maybe(orChance, () => ` or ${operand(otherEntry())}`),
      );
    };
    return this.#chooseWeighted(
      [35, () => filter("=", (entry) => quote(this.#literal(entry)))],
      [20, () => filter("=", () => quote(random.pick(WORDS)), 0.4)],
      [
        35,
        () =>
          filter("~", (entry) =>
            quote(this.#regex(this.#literal(entry), this.#literal(otherEntry()))),
          ),
      ],
      [7, () => filter(">", (entry) => quote(`<_>${this.#literal(entry) || " "}<_>`))],
      [3, () => filter("=", () => this.#ip())],
    );
  }

  #ip(): string {
    return `ip("${this.#random.pick(["10.0.0.0/16", "10.1.0.5-10.2.0.9", "2001:db8::/32", "10.1.0.7"])}")`;
  }

  #matcher(name: string): string {
    const value = this.#pickLabelValue(name);
    return this.#chooseWeighted(
      [5, () => `${name}=${quote(value)}`],
      [2, () => `${name}!=${quote(this.#random.pick(["", value]))}`],
      [
        3,
        () =>
          `${name}${this.#random.pick(["=~", "=~", "!~"])}${quote(this.#regex(value, this.#pickLabelValue(name)))}`,
      ],
    );
  }

  #condition(name = this.#pickLabelName()): QueryTree {
    const random = this.#random;
    if (random.chance(0.15)) {
      const left = this.#condition(name);
      const right = this.#condition();
      return {
        parts: ["(", left, random.pick([" or ", " or ", " and ", ", "]), right, ")"],
        simpler: [left, right],
      };
    }
    if (random.chance(0.25)) return this.#matcher(name);
    const compare = (operand: string) => `${name} ${random.pick(COMPARISONS)} ${operand}`;
    if (NUMERIC_LABELS.includes(name)) return compare(`${Number(this.#pickLabelValue(name)) || 0}`);
    if (name === "took") return compare(random.pick(["1ms", "250ms", "1s", "1m2.5s"]));
    if (name === "size") return compare(random.pick(["500B", "1KiB", "300kB"]));
    if (name === "addr") return `addr ${random.pick(["=", "!="])} ${this.#ip()}`;
    return this.#matcher(name);
  }

  #parser(format: Format): QueryTree {
    const random = this.#random;
    const field = () => this.#pickLabelName((name) => name in this.#entry.fields || name === "app");
    // In JSON lines, `req_cost` is nested as `req.cost`.
    const path = (name: string) => (format === "json" ? name.replace("req_", "req.") : name);
    const extractions = () =>
      optional(
        ` ${this.#focusLabel}="${path(this.#focusLabel)}", `,
        this.#commaList(() => (random.chance(0.6) ? field() : `${field()}="${path(field())}"`)),
      );
    const regexp = () => ` | regexp ${quote(random.pick(EXTRACTION_REGEXES))}`;
    if (random.chance(0.04)) return regexp();
    switch (format) {
      case "json":
        return sequence(
          " | json",
          this.#maybe(0.06, () => " --arrays"),
          this.#maybe(0.2, () =>
            random.chance(0.7)
              ? extractions()
              : ` ${this.#focusLabel}=${quote(random.pick(ARRAY_PATHS))}, ${field()}`,
          ),
        );
      case "logfmt":
        return sequence(
          " | logfmt",
          this.#maybe(0.08, () => " --strict"),
          this.#maybe(0.22, () => " --keep-empty"),
          this.#maybe(0.12, extractions),
        );
      case "packed":
        return sequence(
          " | unpack",
          this.#maybe(0.6, () => " | logfmt"),
        );
      case "docker":
      case "cri":
        return sequence(
          ` ${random.pick(UNWRAPPING_STAGES[format])}`,
          this.#maybe(0.15, () => sequence(' |= ""', this.#lineFilter())),
          optional(this.#parser(this.#entry.line.includes("level=") ? "logfmt" : "json")),
        );
      default:
        return sequence(
          this.#maybe(format === "text" ? 0.4 : 0, () => " | decolorize"),
          ` | pattern ${quote(random.pick(PATTERNS[format]))}`,
        );
    }
  }

  #template(): string {
    const a = this.#pickLabelName();
    const b = this.#pickLabelName();
    return quote(
      this.#random.pick([
        `{{.${a}}}`,
        `{{.${a}}}`,
        `{{.${a} | lower}}`,
        `{{.${a}}} {{.${b}}}`,
        `${a}={{.${b}}}`,
        `{{if eq .${a} ""}}1{{else}}2{{end}}`,
        `{{div 100 (len .${a})}}`,
        "{{__line__ | trunc 12}}",
        `{{regexReplaceAll "^(..).*" .${a} "$1"}}`,
        `{{$v := .${a}}}{{with $v}}{{.}}{{else}}{{$.${b}}}.5{{end}}`,
        "{{len __line__}}",
        `{{index . "${a}"}}`,
        "{{__timestamp__ | unixEpoch | trunc 7}}",
        "7",
      ]),
    );
  }

  #labelRename(): string {
    const target = this.#pickLabelName();
    const isAlike = (name: string) =>
      name !== target && NUMERIC_LABELS.includes(name) === NUMERIC_LABELS.includes(target);
    const source = this.#random.pick([...this.#labelNames().filter(isAlike), this.#focusLabel]);
    this.#labels = { ...this.#labels, [target]: this.#labels[source] ?? "" };
    return `${target}=${source}`;
  }

  #stage(): QueryTree {
    const random = this.#random;
    const selected = () =>
      random.chance(0.25) ? this.#matcher(this.#pickLabelName()) : this.#pickLabelName();
    // A `!=` line filter right behind a name would be read as a matcher; an empty filter between them prevents that.
    return this.#chooseWeighted<QueryTree>(
      [40, () => sequence(" | ", this.#condition())],
      [10, () => sequence(optional(' |= ""'), this.#lineFilter())],
      [16, () => ` | label_format ${this.#labelRename()}`],
      [7, () => ` | label_format ${this.#pickLabelName()}=${this.#template()}`],
      [6, () => ` | line_format ${this.#template()}`],
      [7, () => sequence(" | drop ", this.#commaList(selected))],
      [6, () => sequence(" | keep ", optional(`${this.#focusLabel}, `), this.#commaList(selected))],
      [2, () => " | decolorize"],
      [5, () => this.#parser(random.pick(["json", "logfmt", this.#entry.format] as const))],
    );
  }

  /**
   * Generates a pipeline. Most are short, because long pipelines rarely qualify for the fast paths
   * under test.
   */
  #pipeline(purpose: "lines" | "count" | "unwrap"): QueryTree {
    const random = this.#random;
    const { fields, metadata, format, line } = this.#entry;
    const hasParser = random.chance(purpose === "unwrap" ? 0.85 : 0.6);
    const unparsed = { ...metadata, ...this.#stream.labels };
    // Formats other than JSON and logfmt may print only some of the fields.
    const printed = Object.entries(fields).filter(
      ([, value]) => format === "json" || format === "logfmt" || line.includes(value),
    );
    const parsed = hasParser ? { ...Object.fromEntries(printed), ...unparsed } : unparsed;
    this.#labels = parsed;
    const favorites =
      purpose === "unwrap"
        ? [...UNWRAPPABLE_LABELS, "ms", "ms"]
        : [...this.#labelNames(), "level", "user", "path", "method", "id", "span"];
    this.#focusLabel = random.pick(favorites.filter((name) => name in parsed));
    // The focus is chosen among all labels, but stages before the parser see only the unparsed
    // ones.
    this.#labels = unparsed;
    const lineFilterChances = { lines: 0.6, count: hasParser ? 0.25 : 0.7, unwrap: 0.15 };
    const stages = [
      this.#maybe(lineFilterChances[purpose], () => this.#lineFilter()),
      this.#maybe(0.07, () => this.#lineFilter()),
      this.#maybe(0.06, () => this.#stage()),
    ];
    this.#labels = parsed;
    if (hasParser) stages.push(optional(this.#parser(format)));
    for (let left = random.pick([0, 0, 0, 1, 1, 1, 2, 3]); left > 0; left--)
      stages.push(optional(this.#stage()));
    if (hasParser && purpose !== "unwrap")
      stages.push(
        this.#maybe(purpose === "lines" ? 0.1 : this.#errorFilterChance(), () =>
          random.pick([' | __error__=""', " | drop __error__, __error_details__"]),
        ),
      );
    return sequence(...stages);
  }

  /**
   * The probability that a metric query filters out pipeline errors. It is high for irregular
   * streams, where one unfiltered error fails the query.
   */
  #errorFilterChance(): number {
    return ["json", "logfmt"].includes(this.#stream.labels["app"]!) ? 0.3 : 0.85;
  }

  #logQuery(): QueryTree {
    const random = this.#random;
    const labelName = () => this.#pickLabelName();
    const sortKey = () => labelName() + random.pick(["", " asc", " desc"]);
    const globalStage = () =>
      this.#chooseWeighted<QueryTree>(
        [1, () => sequence(" | distinct ", this.#commaList(labelName))],
        [1, () => sequence(" | sort by ", this.#commaList(sortKey))],
        [1, () => ` | ${random.pick(["first", "last"])} ${random.pick([1, 2, 10])}`],
      );
    return sequence(
      this.#selector,
      this.#pipeline("lines"),
      this.#maybe(0.15, globalStage),
      this.#maybe(0.07, globalStage),
    );
  }

  #grouping(): QueryTree {
    const random = this.#random;
    const name = () =>
      this.#pickLabelName(
        (candidate) => !HIGH_CARDINALITY_LABELS.includes(candidate) || random.chance(0.03),
      );
    if (random.chance(0.92)) return sequence(" by (", optional(this.#commaList(name)), ")");
    return sequence(
      ` without (${HIGH_CARDINALITY_LABELS.join(", ")}, addr, msg, user, path, body, shard, `,
      this.#commaList(name),
      ")",
    );
  }

  #range(pipeline: QueryTree): QueryTree {
    const random = this.#random;
    const window = sequence(
      ` [${random.pick(["1m", "5m", "5m", "10m", "30m", "1h", "1h", "4h", "437s", "90500ms"])}]`,
      this.#maybe(0.08, () => ` offset ${random.pick(["1m", "17m", "1h", "1500ms"])}`),
    );
    const selector = random.chance(0.9) ? this.#selector : this.#newSelector();
    return random.chance(0.05)
      ? sequence(selector, window, pipeline)
      : sequence(selector, pipeline, window);
  }

  #countAggregation(): Metric {
    const op = this.#random.pick([
      "count_over_time",
      "count_over_time",
      "count_over_time",
      "rate",
      "bytes_over_time",
      "bytes_rate",
    ]);
    return {
      tree: sequence(op, "(", this.#range(this.#pipeline("count")), ")"),
      precision: op.endsWith("rate") ? "rounded" : "integer",
    };
  }

  #unwrappedRange(): QueryTree {
    const pipeline = this.#pipeline("unwrap");
    const name = this.#focusLabel;
    const durationConversion = this.#random.pick(["duration", "duration_seconds"]);
    const conversion = { took: durationConversion, size: "bytes" }[name];
    return this.#range(
      sequence(
        pipeline,
        ` | unwrap ${conversion === undefined ? name : `${conversion}(${name})`}`,
        this.#maybe(0.3, () => sequence(" | ", this.#condition())),
        this.#maybe(this.#errorFilterChance(), () => ' | __error__=""'),
      ),
    );
  }

  /**
   * Generates a range aggregation. It is nearly always grouped, because parsed labels would
   * otherwise give each line its own series.
   */
  #rangeAggregation(): Metric {
    const random = this.#random;
    const grouped = (inner: Metric) =>
      random.chance(0.04) ? inner : this.#aggregate(inner, random.chance(0.85) ? "sum" : undefined);
    const statistic = (): Metric => {
      const op = random.pick([
        "min",
        "max",
        "max",
        "first",
        "last",
        "quantile",
        "avg",
        "stddev",
        "stdvar",
      ]);
      const parameter = op === "quantile" ? `${random.pick([0, 0.5, 0.95, 1])}, ` : "";
      const tree = sequence(`${op}_over_time(${parameter}`, this.#unwrappedRange(), ")");
      const precision = /avg|std/.test(op) ? "rounded" : "exact";
      if (random.chance(0.75)) return { tree: sequence(tree, this.#grouping()), precision };
      return this.#aggregate({ tree, precision }, random.pick(["min", "max", "sum", "avg"]));
    };
    const sum = (op: string) =>
      grouped({ tree: sequence(op, "(", this.#unwrappedRange(), ")"), precision: "rounded" });
    return this.#chooseWeighted<Metric>(
      [52, () => grouped(this.#countAggregation())],
      [30, statistic],
      [15, () => sum(random.pick(["sum_over_time", "sum_over_time", "rate"]))],
      [1, () => sum("rate_counter")],
      [
        4,
        () =>
          this.#aggregate(
            this.#aggregate(this.#countAggregation(), random.pick(["count", "sum", "max"])),
            "count",
          ),
      ],
      [
        2,
        () => ({
          tree: sequence("absent_over_time(", this.#range(this.#pipeline("count")), ")"),
          precision: "integer",
        }),
      ],
    );
  }

  #aggregate({ tree, precision }: Metric, fixedOp?: string): Metric {
    const roundingSensitiveOps =
      precision === "rounded"
        ? []
        : ["stddev", "stdvar", "count_distinct", "approx_count_distinct"];
    const op =
      fixedOp ?? this.#random.pick(["sum", "min", "max", "count", "avg", ...roundingSensitiveOps]);
    const grouping = this.#maybe(0.75, () => this.#grouping());
    const parts = this.#random.chance(0.8)
      ? [op, grouping, " (", tree, ")"]
      : [op, "(", tree, ")", grouping];
    const keepsPrecision =
      op === "min" || op === "max" || (op === "sum" && precision === "integer");
    const aggregation = { parts, simpler: [tree] };
    if (op.includes("count")) return { tree: aggregation, precision: "integer" };
    return { tree: aggregation, precision: keepsPrecision ? precision : "rounded" };
  }

  #operator(...operands: Metric[]): string {
    const random = this.#random;
    if (operands.some(({ precision }) => precision === "rounded")) return random.pick(["+", "*"]);
    return random.pick([
      "+",
      "-",
      "*",
      "/",
      "/",
      "%",
      random.pick(COMPARISONS),
      `${random.pick(COMPARISONS)} bool`,
    ]);
  }

  #binary(left: Metric, operator: string, right: Metric): Metric {
    return {
      tree: {
        parts: ["(", left.tree, ` ${operator} `, right.tree, ")"],
        simpler: [left.tree, right.tree],
      },
      precision:
        left.precision === "rounded" || right.precision === "rounded" ? "rounded" : "exact",
    };
  }

  /** Two pipelines over the same selector and window, which an engine may serve with one scan. */
  #ratio(): Metric {
    const random = this.#random;
    const window = random.pick(["5m", "30m", "4h"]);
    const grouping = random.pick(["", " by (pod)", " by (env)"]);
    const count = (pipeline: QueryTree): Metric => ({
      tree: sequence(
        `sum${grouping} (count_over_time(`,
        this.#selector,
        pipeline,
        ` [${window}]))`,
      ),
      precision: "integer",
    });
    const part = count(
      sequence(
        this.#maybe(0.6, () => this.#lineFilter()),
        optional(this.#pipeline("count")),
      ),
    );
    const whole = count(this.#maybe(0.3, () => this.#pipeline("count")));
    return random.chance(0.7) ? this.#binary(part, "/", whole) : this.#binary(whole, "-", part);
  }

  /** Combines `inner` with another generated vector, using each kind of vector matching. */
  #vectorOperation(inner: Metric, depth: number): Metric {
    const other = this.#metric(depth - 1);
    const single: Metric = {
      tree: sequence("max(", other.tree, ")"),
      precision: other.precision,
    };
    const operator = this.#operator(inner, other);
    const setOperator = () =>
      this.#random.pick([
        "or",
        "and on ()",
        "unless",
        `and ignoring (${this.#pickLabelName()})`,
        `or on (${this.#pickLabelName()})`,
      ]);
    return this.#chooseWeighted(
      [3, () => this.#binary(inner, setOperator(), other)],
      [1, () => this.#binary(inner, operator, other)],
      [2, () => this.#binary(inner, `${operator} on () group_left ()`, single)],
      [1, () => this.#binary(single, `${operator} on () group_right (absent)`, inner)],
    );
  }

  /** Generates a metric expression with at most `depth` operations around its range aggregations. */
  #metric(depth: number): Metric {
    const random = this.#random;
    if (depth === 0 || random.chance(0.7))
      return random.chance(0.1) ? this.#ratio() : this.#rangeAggregation();
    const inner = this.#metric(depth - 1);
    const wrap = (before: QueryTree, after: string): Metric => ({
      tree: { parts: [before, inner.tree, after], simpler: [inner.tree] },
      precision: inner.precision,
    });
    const constant = (tree: string): Metric => ({ tree, precision: "exact" });
    const topOrBottom = () =>
      wrap(
        sequence(
          random.pick(["topk", "bottomk"]),
          this.#maybe(0.3, () => this.#grouping()),
          ` (${random.int(1, 5)}, `,
        ),
        ")",
      );
    return this.#chooseWeighted(
      [3, () => this.#aggregate(inner)],
      [inner.precision === "rounded" ? 0 : 4, topOrBottom],
      [
        2,
        () => this.#binary(inner, this.#operator(inner), constant(random.pick(["2", "10", "0.5"]))),
      ],
      [1, () => this.#binary(constant("100"), this.#operator(inner), inner)],
      [0.5, () => this.#binary(inner, "^", constant("2"))],
      [1, () => this.#binary(inner, "or", constant("vector(0)"))],
      [1, () => wrap("label_replace(", `, "copy", "$1", "${this.#pickLabelName()}", "(.).*")`)],
      [4, () => this.#vectorOperation(inner, depth)],
    );
  }

  #metricQuery(): QueryTree {
    const { tree, precision } = this.#metric(2);
    const wrap = (...parts: QueryTree[]): QueryTree => ({ parts, simpler: [tree] });
    return this.#chooseWeighted(
      [95, () => tree],
      [3, () => wrap(this.#random.pick(["sort(", "sort_desc("]), tree, ")")],
      [precision === "rounded" ? 0 : 2, () => wrap("approx_topk(3, ", tree, ")")],
      [
        1,
        () =>
          sequence(
            "variants(",
            this.#commaList(() => this.#rangeAggregation().tree),
            ") of (",
            this.#selector,
            " [5m])",
          ),
      ],
    );
  }
}

/**
 * Quotes a LogQL string. The private-use characters of INVALID_BYTES become `\x` escapes of their
 * bytes.
 */
function quote(text: string): string {
  return JSON.stringify(text).replace(
    /\p{Co}/gu,
    (character) => `\\x${INVALID_BYTES[character]!.toString(16)}`,
  );
}

/** A regular expression must be valid UTF-8, and matches an invalid byte as U+FFFD. */
function escapeRegex(text: string): string {
  return text.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&").replace(/\p{Co}/gu, "\ufffd");
}

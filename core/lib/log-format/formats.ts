/**
 * Tables of the specific log formats that the file reader recognises: line prefixes, CI step
 * markers, unusual timestamps and level codes. To support another format, add a row; the tests
 * check each row against its sample line. Samples must use the time 2024-05-14T09:30:07Z.
 */
import { LEVEL_NAMES } from "../../model/levels.ts";

/** A prefix that a CI system or container runtime puts before the output of a program. */
export interface Wrapper {
  readonly name: string;
  /**
   * A regex matched at the start of the line. It must also be valid RE2 and have a bounded length.
   */
  readonly prefix: string;
  /**
   * A substring that every matching line contains. It is checked first if the regex is slow to
   * fail.
   */
  readonly hint?: string;
  /** What each capture group holds: `time`, or the name of a label. */
  readonly groups: readonly string[];
  /** An example line for the tests. Its message must be `ready`. */
  readonly sample: string;
}

export const RFC3339_GROUP = String.raw`(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:?\d\d))`;

/** A character of the suffixes that Kubernetes generates for pod names. */
const POD_HASH = "[bcdfghj-np-tv-xz24-9]";

/** The known prefixes, outermost first. A line may have several. */
export const WRAPPERS: readonly Wrapper[] = [
  {
    name: "gh run view --log",
    hint: "\t",
    prefix: String.raw`([^\t]{1,200})\t([^\t]{1,300})\t${"\ufeff"}?${RFC3339_GROUP}(?: |$)`,
    groups: ["job", "step", "time"],
    sample: "build\tRun tests\t2024-05-14T09:30:07.1234567Z ready",
  },
  {
    name: "kubectl logs --prefix",
    prefix: String.raw`\[pod/([\w.-]{1,253})/([\w.-]{1,63})\] `,
    groups: ["pod", "container"],
    sample: "[pod/web-7d9c/app] 2024-05-14T09:30:07Z ready",
  },
  {
    name: "stern, pod of a deployment",
    prefix: String.raw`([a-z][a-z\d-]{0,62}-${POD_HASH}{8,10}-${POD_HASH}{5}) ([a-z][a-z\d-]{0,62}) `,
    groups: ["pod", "container"],
    sample: "web-5f7c9d8b6d-q2x4z app 2024-05-14T09:30:07Z ready",
  },
  // Requiring a replica number avoids mistaking the first column of a table for a container name.
  {
    name: "docker compose logs",
    prefix: String.raw`([a-zA-Z][\w.-]{0,62}[-_]\d{1,3}) {1,64}\|(?: |$)`,
    groups: ["container"],
    sample: "web-1  | 2024-05-14T09:30:07Z ready",
  },
  // A name without a replica number is accepted only if at least two spaces follow it.
  {
    name: "docker compose logs, named container",
    prefix: String.raw`([a-z][\w.-]{1,62}) {2,64}\| `,
    groups: ["container"],
    sample: "postgres  | 2024-05-14T09:30:07Z ready",
  },
  {
    name: "docker service logs",
    prefix: String.raw`([\w-]{1,63}\.\d{1,5})\.[a-z\d]{12,25}@[\w.-]{1,253} {1,64}\| `,
    groups: ["container"],
    sample: "web.1.k3x9q0a7b2mz@node1    | 2024-05-14T09:30:07Z ready",
  },
  {
    name: "pm2 logs",
    prefix: String.raw`\d{1,3}\|([a-zA-Z][\w.-]{0,62}) {1,64}\| `,
    groups: ["container"],
    sample: "0|api      | 2024-05-14T09:30:07Z ready",
  },
  {
    name: "docker build",
    prefix: String.raw`#\d{1,4} \d{1,6}\.\d{1,3} `,
    groups: [],
    sample: "#7 0.512 2024-05-14T09:30:07Z ready",
  },
  {
    name: "Buildkite",
    prefix: String.raw`\x1b_bk;t=(\d{13})\x07`,
    groups: ["time"],
    sample: "\x1b_bk;t=1715679007000\x07ready",
  },
  {
    name: "CRI",
    prefix: `${RFC3339_GROUP} (stdout|stderr) [FP](?: |$)`,
    groups: ["time", "stream"],
    sample: "2024-05-14T09:30:07.123456789Z stderr F ready",
  },
  {
    name: "GitLab timestamps",
    prefix: String.raw`${RFC3339_GROUP} [\da-f]{2}[OE][ +]`,
    groups: ["time"],
    sample: "2024-05-14T09:30:07.123456Z 00O ready",
  },
  {
    name: "Jenkins timestamper",
    prefix: String.raw`\[${RFC3339_GROUP}\](?: |$)`,
    groups: ["time"],
    sample: "[2024-05-14T09:30:07.123Z] ready",
  },
  {
    name: "GitHub Actions, --timestamps",
    prefix: `${RFC3339_GROUP}(?: |$)`,
    groups: ["time"],
    sample: "2024-05-14T09:30:07.1234567Z ready",
  },
];

/** Matches a header such as `May 14 09:30:07 web1 app[12]: `, in which the time is optional. */
const SYSLOG_HEADER = String.raw`(?:[A-Z][a-z]{2} [ \d]\d [\d:.]{8,15} )?[\w.-]{1,253} [\w./-]{1,64}\[\d{1,10}\]: `;
/** Matches an optional namespace, a pod and a container, such as `prod web-0 app `. */
const STERN_HEADER = String.raw`(?:[a-z][a-z\d-]{0,62} )?[a-z][a-z\d]{0,62}-[a-z\d.-]{1,100} [a-z][a-z\d-]{0,62} `;
/**
 * A regex for syslog and stern headers, valid in RegExp and RE2. These resemble ordinary text, so
 * they are skipped only when JSON follows.
 */
export const JSON_HEADER = `(?:${SYSLOG_HEADER}|${STERN_HEADER})`;

/** A line that begins or ends a step of a CI job. */
export interface StepMarker {
  readonly name: string;
  /** A substring that every such line contains, used to check quickly whether a log has steps. */
  readonly hint: string;
  /** The first group is the name of the step. */
  readonly pattern: RegExp;
  /**
   * `next` replaces the current step, `open` starts a nested step, and `close` ends the innermost
   * one.
   */
  readonly action: "next" | "open" | "close";
  readonly sample: string;
}

export const STEP_MARKERS: readonly StepMarker[] = [
  {
    name: "GitHub Actions",
    hint: "##[group]",
    pattern: /^##\[group\](Run .{1,200})/g,
    action: "next",
    sample: "##[group]Run npm test",
  },
  {
    name: "GitHub Actions cleanup",
    hint: "Post job cleanup.",
    pattern: /^(Post job cleanup)\.$/g,
    action: "next",
    sample: "Post job cleanup.",
  },
  {
    name: "Azure Pipelines",
    hint: "##[section]",
    pattern: /^##\[section\]Starting: (.{1,200})/g,
    action: "next",
    sample: "##[section]Starting: Build",
  },
  {
    name: "GitLab section end",
    hint: "section_end:",
    pattern: /section_end:\d{10}:/g,
    action: "close",
    sample: "section_end:1715679007:build\r",
  },
  {
    name: "GitLab section",
    hint: "section_start:",
    pattern: /section_start:\d{10}:([\w.-]{1,200})/g,
    action: "open",
    sample: "section_start:1715679007:build\rBuilding",
  },
  {
    name: "Jenkins stage",
    hint: "[Pipeline] ",
    pattern: /^\[Pipeline\] \{ \((?!Branch: )(.{1,200})\)$/g,
    action: "open",
    sample: "[Pipeline] { (Build)",
  },
  {
    name: "Jenkins stage end",
    hint: "[Pipeline] ",
    pattern: /^\[Pipeline\] \/\/ stage$/g,
    action: "close",
    sample: "[Pipeline] // stage",
  },
];

/** A format whose timestamp is not at the start of the message, or has an unusual notation. */
export interface TimeFormat {
  readonly name: string;
  readonly pattern: RegExp;
  /**
   * Converts the match to a notation that DateParser accepts. Defaults to the first capture group.
   */
  readonly time?: (match: RegExpExecArray) => string;
  readonly sample: string;
}

export const TIME_FORMATS: readonly TimeFormat[] = [
  {
    name: "GitLab section",
    pattern: /^section_(?:start|end):(\d{10}):/,
    sample: "section_start:1715679007:build",
  },
  {
    name: "Gin",
    pattern: /^\[GIN\] (\S{10}) - (\S{8})/,
    time: ([, date, time]) => `${date} ${time}`,
    sample: "[GIN] 2024/05/14 - 09:30:07 | 200",
  },
  {
    name: "tags in brackets",
    pattern:
      /^(?:\[ ?[a-zA-Z][\w .:/-]{0,40}\][ \t:-]{0,3}){1,3}\[?((?:\d{1,4}[-/.]|[A-Z][a-z]{2} ).{8,60})/,
    sample: "[INFO] 2024-05-14 09:30:07 ready",
  },
  {
    name: "level and thread, as in Cassandra",
    pattern: /^(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL) {1,2}\[[^\]]{1,100}\] (\d{4}-.{14,40})/,
    sample: "ERROR [main] 2024-05-14 09:30:07,123 Gossiper.java:1 - x",
  },
  {
    name: "logrus on a terminal",
    pattern: /^(?:TRAC|DEBU|INFO|WARN|ERRO|FATA|PANI)\[(\d{4}-[^\]]{14,40})\]/,
    sample: "ERRO[2024-05-14T09:30:07Z] x",
  },
  {
    name: "process id, as in NATS and NestJS",
    pattern: /^(?:\[\d{1,10}\]|\[Nest\] \d{1,10} {1,8}-) (\d{1,4}[-/.].{12,40})/,
    sample: "[12] 2024/05/14 09:30:07.123456 [ERR] x",
  },
  {
    name: "glog with a year, CockroachDB",
    pattern: /^[IWEF](?:20)?(\d\d)(\d\d)(\d\d) (\d\d:\d\d:\d\d\.\d{6}) /,
    time: ([, year, month, day, time]) => `20${year}-${month}-${day} ${time}`,
    sample: "E20240514 09:30:07.123456 12 server.cc:1] x",
  },
  {
    name: "AWS load balancer",
    pattern: /^(?:https?|h2|grpcs|wss?) (\S{20,30}) app\//,
    sample: "https 2024-05-14T09:30:07.186641Z app/shop/50dc 10.0.0.1:2817",
  },
  {
    name: "Ruby",
    pattern: /^[DIWEFA], \[(\S{19,40})/,
    sample: "E, [2024-05-14T09:30:07.123456 #12] ERROR -- : x",
  },
  {
    name: "Rails",
    pattern: /^Started [A-Z]{3,7} "\S*" for \S+ at (.{19,30})/,
    sample: 'Started GET "/" for ::1 at 2024-05-14 09:30:07 +0000',
  },
  {
    name: "MySQL slow query log",
    pattern: /^# Time: (\S{19,40})/,
    sample: "# Time: 2024-05-14T09:30:07.000001Z",
  },
  {
    name: "Redis",
    pattern: /^\d{1,10}:[MSCX] (.{20,24})/,
    sample: "1:M 14 May 2024 09:30:07.123 * Ready",
  },
  {
    name: "Spark",
    pattern: /^(\d\d\/\d\d\/\d\d \S{8,12}) (?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL) /,
    time: ([, time]) => `20${time}`,
    sample: "24/05/14 09:30:07 INFO Executor: x",
  },
  {
    name: "HDFS",
    pattern: /^(\d{6}) (\d{6}) \d{1,10} [A-Z]{4,5} /,
    time: ([, date, time]) => `20${date}T${time}`,
    sample: "240514 093007 148 INFO dfs.DataNode: x",
  },
  {
    name: "logcat",
    pattern: /^(\d\d)-(\d\d) (\d\d:\d\d:\d\d\.\d{3}) /,
    // The date has no year, so it is rewritten in klog's notation: `I0514 09:30:07.123`.
    time: ([, month, day, time]) => `I${month}${day} ${time}`,
    sample: "05-14 09:30:07.123  12  34 E Shop: x",
  },
  {
    name: "auditd",
    pattern: /^(?:node=\S{1,253} )?type=\S{1,64} msg=audit\((\d{10}\.\d{3})/,
    sample: "type=LOGIN msg=audit(1715679007.123:45): pid=12",
  },
  {
    name: "MongoDB",
    pattern: /^\{"t":\{"\$date":"([^"]{19,40})"/,
    sample: '{"t":{"$date":"2024-05-14T09:30:07.123+00:00"},"s":"I"}',
  },
  {
    name: "log4j2 JSON",
    pattern: /^\{.*?"instant": ?\{"epochSecond": ?(\d{10}), ?"nanoOfSecond": ?(\d{1,9})/,
    time: ([, seconds, nanos]) => `${seconds}.${nanos!.padStart(9, "0")}`,
    sample: '{"instant":{"epochSecond":1715679007,"nanoOfSecond":5}}',
  },
  {
    name: "zap with an exponent",
    pattern: /^(?:\{.*?"(?:ts|time|timestamp)": ?)?(\d)\.(\d{1,18})[eE]\+?0?9\b/,
    // Padding to 19 digits in total gives Unix nanoseconds.
    time: ([, first, rest]) => first + rest!.padEnd(18, "0"),
    sample: '{"ts":1.7156790071234e+09}',
  },
];

/** A format that encodes the level in its own way, for example as a letter or a number. */
export interface LevelFormat {
  readonly name: string;
  /** The first group is the code. Anchored at the start, unless `isJson`. */
  readonly pattern: RegExp;
  readonly isJson?: true;
  /** A substring that the line must contain too. */
  readonly hint?: string;
  readonly level: (code: string) => string | undefined;
  readonly sample: readonly [line: string, level: string];
}

const LEVEL_BY_LETTER: Readonly<Record<string, string>> = {
  V: "trace",
  D: "debug",
  I: "info",
  W: "warn",
  E: "error",
  F: "fatal",
};
const LEVEL_BY_SYSLOG_SEVERITY = [
  "fatal",
  "critical",
  "critical",
  "error",
  "warn",
  "info",
  "info",
  "debug",
];
const SYSLOG_NAMES = ["emerg", "alert", "crit", "err", "warn", "notice", "info", "debug"];
const FACILITY = "(?:kern|user|mail|daemon|auth|authpriv|syslog|lpr|news|uucp|cron|ftp|local[0-7])";
const byPriorityName = (name: string) => LEVEL_BY_SYSLOG_SEVERITY[SYSLOG_NAMES.indexOf(name)];
/** Indexed by pino's numeric level divided by ten: 30 is "info". */
const PINO_LEVELS = [undefined, "trace", "debug", "info", "warn", "error", "fatal"];
const PHP_LEVELS: Readonly<Record<string, string>> = {
  "Fatal error": "fatal",
  "Parse error": "fatal",
  "Recoverable fatal error": "error",
  Warning: "warn",
  Deprecated: "warn",
  Notice: "info",
};
/** PostgreSQL's severities. The translations are those of its message catalogues. */
const POSTGRES_LEVELS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    debug: "DEBUG",
    info: "LOG INFO NOTICE DETAIL HINT QUERY CONTEXT LOCATION STATEMENT",
    warn: "WARNING WARNUNG ATTENTION ATTENZIONE VARNING ПРЕДУПРЕЖДЕНИЕ ПОПЕРЕДЖЕННЯ 警告 경고",
    error: "ERROR FEHLER ERREUR ERRORE FEL ОШИБКА ПОМИЛКА 错误 錯誤 오류",
    fatal:
      "FATAL FATALE FATALT ВАЖНО ФАТАЛЬНО 致命错误 致命錯誤 치명적오류 PANIC PANIK PANICO ПАНИКА ПАНІКА 灾难性错误 嚴重錯誤 손상",
  }).flatMap(([level, names]) => names.split(" ").map((name) => [name, level] as const)),
);
const JAVA_SEVERE = "SCHWERWIEGEND|GRAVE|ALLVARLIG|重大|严重|嚴重|심각";
const JAVA_WARNING = "WARNUNG|AVERTISSEMENT|ADVERTENCIA|ADVERTÊNCIA|AVVERTENZA|VARNING|警告|경고";
const byLetter = (code: string) => LEVEL_BY_LETTER[code];
/** A syslog priority is the facility times 8, plus the severity. */
const byPriority = (code: string) => LEVEL_BY_SYSLOG_SEVERITY[Number(code) % 8];

/** A regex for any level name in lower case, upper case or capitalized. */
const LEVEL_CELL = [...LEVEL_NAMES.keys()]
  .flatMap((name) => [name, name.toUpperCase(), name[0]!.toUpperCase() + name.slice(1)])
  .join("|");

/**
 * The formats with their own level codes. The words "no info" in the samples let tests check that
 * the level comes from the code, and not from the word "info".
 */
export const LEVEL_FORMATS: readonly LevelFormat[] = [
  {
    name: "pino, bunyan",
    isJson: true,
    pattern: /"level": ?"?([1-6])0"?[,}]/,
    level: (code) => PINO_LEVELS[Number(code)],
    sample: ['{"level":50,"msg":"no info"}', "error"],
  },
  {
    name: "journald",
    isJson: true,
    pattern: /"PRIORITY" ?: ?"([0-7])"/,
    level: byPriority,
    sample: ['{"PRIORITY":"4","MESSAGE":"x"}', "warn"],
  },
  {
    name: "MongoDB",
    isJson: true,
    pattern: /^\{"t":\{[^}]{1,60}\},"s":"([DIWEF])/,
    level: byLetter,
    sample: ['{"t":{"$date":"x"},"s":"W"}', "warn"],
  },
  {
    name: "GELF",
    isJson: true,
    hint: '"short_message"',
    pattern: /"level": ?([0-7])[,}]/,
    level: byPriority,
    sample: ['{"short_message":"no info","level":3}', "error"],
  },
  {
    name: "Nextcloud",
    isJson: true,
    pattern: /^\{"reqId":"[^"]*","level":([0-4]),/,
    // Nextcloud's levels run from 0 (debug) to 4 (fatal).
    level: (code) => PINO_LEVELS[Number(code) + 2],
    sample: ['{"reqId":"x","level":2,"message":"no info"}', "warn"],
  },
  {
    name: "Serilog's compact JSON, which omits the default level",
    isJson: true,
    pattern: /^\{"@t": ?"[^"]*", ?"(@mt?)":/,
    level: () => "info",
    sample: ['{"@t":"x","@m":"error"}', "info"],
  },
  {
    name: "AWS CloudTrail, a call that failed",
    isJson: true,
    hint: '"eventVersion"',
    pattern: /"errorCode": ?"(\w)/,
    level: () => "error",
    sample: ['{"eventVersion":"1.08","errorCode":"AccessDenied"}', "error"],
  },
  {
    name: "BusyBox, OpenWrt",
    pattern: new RegExp(
      String.raw`^[A-Z][a-z]{2} [\w :]{11,20} (?:\S{1,64} )?${FACILITY}\.(${SYSLOG_NAMES.join("|")})(?:ing)? `,
    ),
    level: byPriorityName,
    sample: ["May 14 09:30:07 router user.warn app: no info", "warn"],
  },
  {
    name: "dmesg -x",
    pattern: new RegExp(`^${FACILITY} {0,3}:(${SYSLOG_NAMES.join("|")}) {0,3}: `),
    level: byPriorityName,
    sample: ["kern  :crit  : [1.5] no info", "critical"],
  },
  {
    name: "CUPS",
    pattern: /^([XACEWNIDd]) \[\d\d\/[A-Z][a-z]{2}\/\d{4}:/,
    level: (code) => LEVEL_BY_SYSLOG_SEVERITY["XACEWNID".indexOf(code.toUpperCase())],
    sample: ["W [14/May/2024:09:30:07 +0000] no info", "warn"],
  },
  {
    name: "MongoDB before 4.4",
    pattern: /^([DIWEF])[1-5]? {1,2}(?:[A-Z_]{3,12}|-) {1,9}\[/,
    level: byLetter,
    sample: ["W  NETWORK  [conn1] no info", "warn"],
  },
  {
    name: ".NET console",
    pattern: /^(?:\d[\d :.+TZ-]{7,34})?(fail|crit): [\w.+`]{1,200}\[\d/,
    level: (code) => (code === "fail" ? "error" : "critical"),
    sample: ["fail: Microsoft.AspNetCore.Server.Kestrel[13]", "error"],
  },
  {
    name: "CSV that begins with the time: a cell that is only a level",
    // Matches the time, up to 20 other cells, and then the level. The lookahead excludes a comma
    // before milliseconds, as in `09:30:07,123`.
    pattern: new RegExp(
      String.raw`^"?\d[\d :./TZ+-]{9,34}"?[,;\t](?!\d{3}\W)(?:(?:"[^"]*(?:""[^"]*)*"|[^",;\t]*)[,;\t]){0,20}?"?(${LEVEL_CELL})"?(?:[,;\t]|$)`,
    ),
    level: (code) => LEVEL_NAMES.get(code.toLowerCase()),
    sample: ['2024-05-14 09:30:07,"no ""user"",info,here",Error', "error"],
  },
  {
    name: "Telegraf",
    pattern: /^([DIWE])! /,
    level: byLetter,
    sample: ["E! [agent] no info", "error"],
  },
  {
    name: "nginx alert",
    pattern: /^\S{10} \S{8} \[(alert)\]/,
    level: () => "critical",
    sample: ["2024/05/14 09:30:07 [alert] 1#1: worker process 7 exited", "critical"],
  },
  {
    name: "klog",
    pattern: /^([IWEF])\d{4,8} \d\d:/,
    level: byLetter,
    sample: ["E0514 09:30:07.123456 1 a.go:12] no info", "error"],
  },
  {
    name: "logcat",
    pattern: /^\d\d-\d\d \S{12,18}(?: {1,6}\w{2,16})??(?: {1,6}\d{1,7}){0,2} ([VDIWEF])[ /]/,
    level: byLetter,
    sample: ["05-14 09:30:07.123  12  34 W Shop: x", "warn"],
  },
  {
    name: "syslog priority",
    pattern: /^<(\d{1,3})>/,
    // The priority decides the level only for warnings (severity 4) and worse.
    level: (code) => (Number(code) % 8 <= 4 ? byPriority(code) : undefined),
    sample: ["<11>May 14 09:30:07 web1 x", "error"],
  },
  {
    name: "PostgreSQL",
    // The prefix is configurable, and usually starts with the time and its zone. DETAIL and the
    // like explain the message before them, which alone carries the severity.
    pattern: new RegExp(
      String.raw`^(?:\d{4}-\d\d-\d\d [\d:.]{8,12} (?!INFO|WARN|ERR|DEBUG|TRACE|FATAL|CRIT)[A-Z+-][A-Z\d]{1,4}(?:[ :].{0,160}?)?\W)?(${[...POSTGRES_LEVELS.keys()].join("|")}): {2}\S`,
    ),
    level: (code) => POSTGRES_LEVELS.get(code),
    sample: ["2024-05-14 09:30:07.123 UTC [27] a@b LOG:  statement: SELECT error", "info"],
  },
  {
    name: "java.util.logging in the system's language, also in Tomcat's format",
    pattern: new RegExp(
      String.raw`^(?:\d\d-\S{3,6}-\d{4} [\d:.]{12} )?(${JAVA_SEVERE}|${JAVA_WARNING})(?:: | \[)`,
    ),
    level: (code) => (JAVA_SEVERE.split("|").includes(code) ? "error" : "warn"),
    sample: ["14-May-2024 09:30:07.123 GRAVE [main] a.B.start no info", "error"],
  },
  {
    name: "Redis, Valkey",
    pattern: /^\d{1,10}:[MSCX] \d\d [A-Z][a-z]{2} [\d :.]{12,17} ([.*#-]) /,
    level: (code) => ({ "#": "warn", "*": "info" })[code] ?? "debug",
    sample: ["1:M 14 May 2024 09:30:07.123 # no info", "warn"],
  },
  {
    name: "PHP, also as relayed by PHP-FPM",
    pattern:
      /^(?:\[[^\]]{10,60}\] )?(?:WARNING: \[pool [^\]]{1,64}\] child \d+ said into std\w+: ")?(?:NOTICE: )?(?:PHP message: )?PHP (Fatal error|Parse error|Recoverable fatal error|Warning|Deprecated|Notice): /,
    level: (code) => PHP_LEVELS[code],
    sample: ["NOTICE: PHP message: PHP Fatal error:  no info", "fatal"],
  },
  {
    name: "a letter in brackets after the time, as in Gitea",
    pattern: /^\d{4}\/\d\d\/\d\d [\d:.]{8,15} (?:\S{1,200} )?\[([TDIWEF])\] /,
    level: (code) => byLetter(code) ?? "trace",
    sample: ["2024/05/14 09:30:07 ...web/view.go:12:Home() [E] no info", "error"],
  },
  {
    name: "Go's HTTP server, which recovers from a handler's panic",
    pattern: /^[\d/]{10} [\d:.]{8,15} http2?: (panic) serving /,
    level: () => "error",
    sample: ["2024/05/14 09:30:07 http: panic serving 10.0.0.1:4711: no info", "error"],
  },
  {
    name: "Go panic",
    pattern: /^(panic): /,
    level: () => "fatal",
    sample: ["panic: boom", "fatal"],
  },
];

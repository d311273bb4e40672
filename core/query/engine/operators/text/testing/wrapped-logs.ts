/**
 * Generates lines that wrap other lines, and pipelines that unwrap them. There are very few names,
 * so that fields collide with each other, with stream labels and with metadata.
 */
import { createLabels } from "../../../../../lib/labels/labels.ts";
import type { Labels } from "../../../../../model/labels.ts";
import { Random } from "../../../../../sim/random.ts";

const NAMES = ["a", "a", "a", "b", "b", "log", "a_b", "a_extracted"];
const ODD_KEYS = ["a.b", "a-b", "", " a", "é", "_entry", "@entry", "0", "~", "__error__"];
/** Tests replace `~` and `^` with invalid bytes. */
const VALUES = [
  "1",
  "2",
  "3",
  "-4.5",
  "ask",
  "2s",
  "",
  "x y",
  "é😀",
  "a=1",
  "\ufffd",
  "~",
  "b^",
  "10.0.0.1",
];
const ODD_JSON = [
  ...["null", "true", "false", "nope", "1x", "-", "1e+2", "[]", "{}", "[1,[2],{}]", '["a","}"]'],
  ...['[{"a":1},{"a":2}]', "[{]", "[1,]", String.raw`"\u0061sk"`, String.raw`"\q"`, '"\\ud83d"'],
  ...[String.raw`"\ud83d\ude00\u00e9\u20ac"`, String.raw`"\\"`, String.raw`"\/\b\f\r\t\n"`],
  ...[String.raw`["\u0061sk","a\"b"]`, String.raw`["\q"]`, '[{"a":x}]', '["1",null]', "[ 1 , 2 ]"],
  String.raw`"0123456789abcd\"\\\"e"`,
];
const ODD_LOGFMT = [
  "a",
  "b",
  "=x",
  "a==b",
  'a="open',
  'k"ey=1',
  'a="1"b=2',
  "\t",
  "a=x\\ny",
  "a=",
  'b="\\q"',
  `a="\\'"`,
];
const TEMPLATES = [
  '{{regexReplaceAll "^(.).*" .a "$1"}}',
  "{{$x := .b}}{{$x}}.{{$.a}}",
  "{{with .a}}{{.}}{{else}}0.5{{end}}",
  '{{with .a}}{{index $ "b"}}{{end}}',
  '{{with .a}}now{{else}}{{index . "b"}}{{end}}',
];
const COLOURS = [
  "\x1b[31m",
  "\x1b[0m",
  "\x1b[1;38;5m",
  "\u009b2K",
  "\x1b]0;t\x07",
  "\x1b",
  "\x1b[12345",
];

export type Wrapper = "json" | "logfmt" | "prefix" | "packed" | "colours";
export type Content = "json" | "logfmt" | "words";
/** The wrappers of a kind of line, outermost first. */
export interface Format {
  readonly wrappers: readonly Wrapper[];
  readonly content: Content;
}

export class WrappedLogs extends Random {
  arrayOf<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.int(min, max + 1) }, make);
  }

  format(): Format {
    const wrapper = () =>
      this.pick(["json", "json", "logfmt", "prefix", "packed", "colours"] as const);
    const content = this.pick(["json", "logfmt", "words"] as const);
    return { wrappers: this.arrayOf(0, this.pick([1, 1, 2]), wrapper), content };
  }

  labels(): Labels {
    const pairs = this.arrayOf(0, this.pick([0, 0, 2]), () => [
      this.name(),
      this.pick(VALUES.slice(0, 9)),
    ]);
    return createLabels(Object.fromEntries(pairs));
  }

  line(format: Format): string {
    const { wrappers, content } = this.chance(0.1) ? this.format() : format;
    const damage = (line: string) => {
      if (this.chance(0.95)) return line;
      return this.pick([` ${line}`, `${line}\n`, "", [...line].slice(0, -this.int(1, 4)).join("")]);
    };
    const inner = damage(this.#content(content));
    return wrappers.reduceRight((line, wrapper) => damage(this.#wrap(wrapper, line)), inner);
  }

  /** Returns a line with nearly all names, in any order. */
  shuffledLine(content: Content): string {
    const names = this.shuffle([...new Set(NAMES)].slice(0, this.int(3, 6)));
    const pairs = names.map((name) => [name, this.pick(["1", "2", "4", "ask", "", "10.0.0.1"])]);
    return content === "json"
      ? JSON.stringify(Object.fromEntries(pairs))
      : pairs.map((pair) => pair.join("=")).join(" ");
  }

  name(): string {
    return this.pick(NAMES);
  }

  /** Returns the stages that read a format, with a few others between them. */
  pipeline({ wrappers, content }: Format): string {
    const parts = [...wrappers.flatMap((wrapper) => this.#unwrap(wrapper)), this.#parser(content)];
    const stages = parts.flatMap((part) => (this.chance(0.12) ? [this.#stage(), part] : [part]));
    const errors = this.pick(['| __error__=""', "| drop __error__", ""]);
    return [...stages, ...this.arrayOf(0, 2, () => this.#stage()), errors].join(" ");
  }

  metric(log: string, range: string): string {
    const by = `by (${this.arrayOf(0, 2, () => this.name()).join()})`;
    const unwrapped = `${log} | unwrap ${this.name()} | __error__="" ${range}`;
    return this.pick([
      `sum ${by} (count_over_time(${log} ${range}))`,
      `sum ${by} (count_over_time(${log} ${range}))`,
      `topk(2, sum by (${this.name()}) (rate(${log} ${range})))`,
      `count(count ${by} (count_over_time(${log} ${range})))`,
      `sum ${by} (bytes_over_time(${log} ${range}))`,
      `sum ${by} (sum_over_time(${unwrapped}))`,
      `${this.pick(["avg", "sum", "min"])} ${by} (${this.pick(["avg_over_time(", "quantile_over_time(0.3, "])}${unwrapped}))`,
      `${this.pick(["count", "max"])} ${by} (count_over_time(${log} ${range}))`,
      `max ${by} (max_over_time(${unwrapped}))`,
      `${this.pick(["last_over_time(", "quantile_over_time(0.3, "])}${unwrapped}) ${by}`,
    ]);
  }

  #key(): string {
    return this.pick(this.chance(0.1) ? ODD_KEYS : NAMES);
  }

  #content(content: Content): string {
    if (content === "words") return this.arrayOf(1, 4, () => this.pick(VALUES)).join(" - ");
    if (content === "json") return this.#object([]);
    return this.#pairs([]);
  }

  #object(members: string[]): string {
    const value = () => {
      if (this.chance(0.15)) return this.#object([]);
      return this.chance(0.15) ? this.pick(ODD_JSON) : this.#jsonText(this.pick(VALUES));
    };
    const colon = this.pick([":", ":", ": ", " :\t"]);
    const others = this.arrayOf(0, 3, () => `"${this.#key()}"${colon}${value()}`);
    return `{${this.#mix(others, members).join(this.pick([",", ",", " ,\n"]))}}`;
  }

  #jsonText(text: string): string {
    return /^-?[\d.]+$/.test(text) && this.chance(0.5) ? text : JSON.stringify(text);
  }

  #pairs(members: string[]): string {
    const value = (text: string) => (this.chance(0.3) ? JSON.stringify(text) : text);
    const pair = () =>
      this.chance(0.1) ? this.pick(ODD_LOGFMT) : `${this.#key()}=${value(this.pick(VALUES))}`;
    return this.#mix(this.arrayOf(0, 3, pair), members).join(" ");
  }

  #mix(others: string[], members: string[]): string[] {
    return others.toSpliced(this.int(0, others.length + 1), 0, ...members);
  }

  #wrap(wrapper: Wrapper, line: string): string {
    const plain = JSON.stringify(line);
    const quoted = this.chance(0.9) ? plain : plain.replaceAll("\\\\", "\\u005c");
    switch (wrapper) {
      case "json":
        return this.#object([`"log":${quoted}`]);
      case "packed":
        return this.#object([`"_entry":${quoted}`]);
      case "logfmt":
        return this.#pairs([`log=${quoted}`]);
      case "prefix":
        return `${this.pick(VALUES)} F ${line}`;
      case "colours":
        return [...line]
          .map((char) => (this.chance(0.1) ? this.pick(COLOURS) + char : char))
          .join("");
    }
  }

  #unwrap(wrapper: Wrapper): string[] {
    if (wrapper === "packed") return ["| unpack"];
    if (wrapper === "colours") return ["| decolorize"];
    const label = this.pick(["log", "log", "body", "body", "a"]);
    const parsers = {
      json: [label === "log" ? "| json" : `| json ${label}="log", b`],
      logfmt: [label === "log" ? "| logfmt" : `| logfmt ${label}="log"`],
      prefix: [`| pattern "<b> F <${label}>"`, `| regexp "^(?P<b>.*?) F (?P<${label}>(?s:.*))"`],
    };
    const value = `{{ .${label} }}`;
    const template = this.pick([
      value,
      value,
      `{{ if .${label} }}${value}{{ else }}{{ __line__ }}{{ end }}`,
    ]);
    return [this.pick(parsers[wrapper]), `| line_format "${template}"`];
  }

  #parser(content: Content): string {
    const path = this.pick(["a", "b", "a.b", "a[0]", "a[1].a", "a[1][0]"]);
    const parsers = {
      json: [
        "| json",
        "| json",
        "| json --arrays",
        `| json ${this.name()}="${path}", ${this.name()}`,
      ],
      logfmt: [
        ...[
          "| logfmt",
          "| logfmt",
          "| logfmt --strict",
          "| logfmt --keep-empty",
          "| json | logfmt",
        ],
        `| logfmt ${this.name()}="${this.name()}", ${this.name()}`,
      ],
      words: [
        ...['| pattern "<a> - <b>"', '| pattern "<_> - <b> - <a> <_>"', '| pattern "1 <a>"'],
        ...["| regexp `(?P<a>\\d+)?.* - (?P<b>\\S*)$`", "| regexp `(?P<b>[^ ]+) -(?P<a> .)?`"],
      ],
    };
    return this.pick(parsers[content]);
  }

  #stage(): string {
    const value = JSON.stringify(this.pick(VALUES.slice(0, 11)));
    const test = this.pick([
      `=${value}`,
      `!=${value}`,
      ">1",
      '=ip("10.0.0.0/8")',
      '="ask"',
      "<=3",
      '=~"a.*|1"',
      '!~".*[2é].*"',
      '!=""',
      '=~".*"',
    ]);
    return this.pick([
      `| ${this.name()}${test}`,
      `| ${this.name()}${test} ${this.pick(["and", "or"])} ${this.name()}=""`,
      `| ${this.pick(["drop", "keep"])} ${this.name()}, log=${value}`,
      `| label_format ${this.name()}=${this.pick([this.name(), `"{{.${this.name()}}}"`])}`,
      `| label_format ${this.name()}=\`${this.pick(TEMPLATES)}\``,
      `|= "" ${this.pick(["|=", "!="])} ${value}`,
      `|= "" ${this.pick(["|~", "!~"])} "(?i)ASK|[13].*2"`,
      `| line_format "${this.pick(["{{.a}}", "b={{.a}}", "{{.__error__}}"])}"`,
      this.#parser(this.pick(["json", "logfmt", "words"] as const)),
    ]);
  }
}

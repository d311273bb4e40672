/**
 * Generates the random queries and log lines on which compare-with-reference.ts checks the engine
 * against the reference implementation. Many lines are malformed: they have truncated text,
 * repeated keys, broken escapes or control characters. An item that is repeated in a list is picked
 * more often.
 */
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import type { Entry } from "../../../model/block.ts";
import type { Random } from "../../../sim/random.ts";
import type { ReferenceStream } from "./reference-metrics.ts";

const KEYS = [
  "a",
  "b",
  "c",
  "p",
  "lvl",
  "n",
  "n",
  "a",
  "é",
  "",
  "a-b",
  "1x",
  "_entry",
  "@entry",
  "sm",
];
const VALUES = [
  ..."error info x 1 2 12 -3.5 1e3 NaN 250ms 1.5KB 10.0.0.7 ::1 서울 é a=b }] \\n \\\" \\q \\x41 \\' \\ud83d \\ud83d\\ude00 \\u0007".split(
    " ",
  ),
  "",
  "two words",
  "a\tb",
  "\u001b[31mred\u001b[0m",
  'a\tb \\"c\\"',
];
const UNQUOTED_JSON_VALUES = [
  "1",
  "2.5",
  "-0",
  "true",
  "null",
  "tru",
  "0x1",
  "[1,2]",
  "[x]",
  '{"a":"deep"}',
  '{"b":{"a":1}}',
  "{}",
];
const CORRUPTING_CHARS = ['"', "\\", "{", "}", ",", "=", " ", "\u0000", "\n", "\ud83d", "�", ":"];

/** Generates one to three streams, with lines in the first minute after `epoch`. */
export function generateStreams(random: Random, epoch: bigint): ReferenceStream[] {
  const all = [
    { app: "x", p: "s" },
    { app: "y", n: "7" },
    { app: "x", lvl: "Error", a: "0" },
  ];
  return all.slice(0, random.int(1, 4)).map((labelSet) => {
    const labels = createLabels(labelSet);
    const entries = Array.from({ length: random.int(1, 9) }, (): Entry => {
      const metadata = random.chance(0.15)
        ? createLabels({ sm: "m", a: random.pick(["1", "x"]) })
        : [];
      return {
        time: epoch + BigInt(random.int(0, 60)) * 1_000_000_000n,
        line: generateLine(random),
        metadata,
      };
    });
    entries.sort((a, b) => compareBigInts(a.time, b.time));
    return { labels, fingerprint: fingerprint(labels), entries };
  });
}

/** Generates a JSON, logfmt or plain line. Four in ten are corrupted. */
function generateLine(random: Random): string {
  const kind = random.fraction();
  const count = random.int(0, 5);
  const pairs = Array.from(
    { length: count },
    () => [random.pick(KEYS), random.pick(VALUES)] as const,
  );
  let line: string;
  if (kind < 0.45) {
    const member = ([key, value]: readonly [string, string]) =>
      `"${key}":${random.chance(0.3) ? random.pick(UNQUOTED_JSON_VALUES) : `"${value}"`}`;
    const entry = random.chance(0.3) ? [`"_entry":"a=1 ${random.pick(VALUES)}"`] : [];
    line = `{${[...entry, ...pairs.map(member)].join(random.pick([",", ", "]))}}`;
  } else if (kind < 0.9) {
    const pair = ([key, value]: readonly [string, string]) =>
      `${key}${random.pick(["=", "=", "=", ""])}${random.chance(0.5) ? `"${value}"` : value}`;
    line = pairs.map(pair).join(random.pick([" ", " ", "  ", ""]));
  } else line = random.pick(VALUES);
  // Lines are stored as UTF-8, which cannot hold a lone surrogate.
  return (random.chance(0.6) ? line : corruptLine(line, random)).toWellFormed();
}

/** Truncates the line, deletes or inserts a character, or repeats up to nine characters. */
function corruptLine(line: string, random: Random): string {
  const offset = random.int(0, line.length + 1);
  const head = line.slice(0, offset);
  const tail = line.slice(offset);
  const choice = random.fraction();
  if (choice < 0.4) return head;
  if (choice < 0.6) return head + tail.slice(1);
  if (choice < 0.8) return head + random.pick(CORRUPTING_CHARS) + tail;
  return head + head.slice(-9) + tail;
}

const PARSERS = [
  "| json",
  "| json",
  "| logfmt",
  "| logfmt",
  "| logfmt --strict",
  "| logfmt --keep-empty",
  "| unpack",
  '| json a="a",b="b.a",c="c[1]"',
  '| logfmt c="a",b',
  '| regexp "(?P<a>[a-z]+)=(?P<c>[0-9])?"',
  '| pattern "<a> <_>=<b>"',
];
const STAGES = [
  '|= "1"',
  '|= "info" or "é" or ""',
  '|~ "e.r|12"',
  '!~ "^a"',
  '|= ip("10.0.0.0/8") or ip("::1")',
  "| decolorize",
  '| lvl="error"',
  '| lvl=~"(?i)error"',
  '| a="1" or b="x"',
  '| a=~"x.*|1" and p="s"',
  '| c!=""',
  '| n=""',
  "| a > 1",
  "| n <= 250ms",
  "| b != 1.5KB",
  '| b=ip("10.0.0.0/8")',
  '| __error__=""',
  '| __error__=""',
  "| label_format lvl=`{{.lvl}}r`,z=a",
  '| label_format a="1"',
  "| label_format b=a",
  "| line_format `{{.a}} lvl={{.lvl}}`",
  "| drop a",
  '| drop __error__, b="x"',
  "| keep a, b, app, lvl",
];
const LABELS = ["a", "b", "c", "n", "lvl", "p", "app", "sm", "a_extracted", "z"];
const COUNTING_OPS = ["count_over_time", "rate", "bytes_over_time", "bytes_rate"];
const UNWRAP_OPS = [
  "sum_over_time",
  "rate_counter",
  "rate",
  "avg_over_time",
  "min_over_time",
  "max_over_time",
  "stddev_over_time",
  "first_over_time",
  "last_over_time",
];
const ALLOWS_GROUPING = /^(avg|min|max|stddev|first|last)_/;

export function generateQuery(random: Random): string {
  if (random.chance(0.4)) return generateLogQuery(random);
  const left = generateMetricQuery(random);
  const kind = random.fraction();
  if (kind < 0.75) return left;
  if (kind < 0.85) return `${left} ${random.pick(["> 1", "* 2", "+ 1"])}`;
  const names = generateLabelList(random);
  const matching = random.pick(["", "", `on (${names}) `, `ignoring (${names}) `]);
  return `${left} ${random.pick(["+", "*", ">", "and", "or", "unless"])} ${matching}${generateMetricQuery(random)}`;
}

function generateLogQuery(random: Random): string {
  const stages = Array.from({ length: random.int(0, 4) }, () =>
    random.pick(random.chance(0.25) ? PARSERS : STAGES),
  );
  return ['{app=~".+"}', random.pick(PARSERS), ...stages].join(" ");
}

function generateMetricQuery(random: Random): string {
  const grouping = () => `${random.pick(["by", "by", "without"])} (${generateLabelList(random)})`;
  const range = `[${random.pick([5, 10, 30, 60])}s]${random.chance(0.1) ? " offset 5s" : ""}`;
  let text: string;
  if (random.chance(0.6))
    text = `${random.pick(COUNTING_OPS)}(${generateLogQuery(random)} ${range})`;
  else {
    const op = random.pick(UNWRAP_OPS);
    const label = random.pick(["a", "n", "n", "b", "duration(n)", "bytes(b)"]);
    const filter = random.chance(0.6) ? ' | __error__=""' : "";
    const by = ALLOWS_GROUPING.test(op) && random.chance(0.6) ? ` ${grouping()}` : "";
    text = `${op}(${generateLogQuery(random)} | unwrap ${label}${filter} ${range})${by}`;
  }
  if (random.chance(0.4)) return text;
  const op = random.pick(["sum", "sum", "sum", "avg", "min", "max", "count"]);
  return `${op} ${random.chance(0.85) ? grouping() : ""} (${text})`;
}

function generateLabelList(random: Random): string {
  return Array.from({ length: random.int(1, 4) }, () => random.pick(LABELS)).join(", ");
}

/**
 * Generates random JSON log lines for tests that compare fast paths with full parsing. Some lines
 * have unusual keys or values, and some are deliberately corrupted.
 */
import { utf8 } from "../../../lib/bytes/text.ts";
import type { Random } from "../../../sim/random.ts";

const KEYS = ["status", "status", "a", "a", "b", "a_b", "a.b", "level", "msg", "stat", "status2"];
const ODD_KEYS = ["", " ", " status", "status ", "st\\u0061tus", "aéb", "\u00a0a", "a b", "\\q"];
const VALUES = ["200", "200", "404", "500", '"503"', '"info"', '"error"', '"2s"', '"3kB"', "-1.5"];
const ODD_VALUES = [
  "null",
  "true",
  "nope",
  "5e2",
  "5x",
  '""',
  '"\\u003500"',
  '"err\\u006fr"',
  '"a\\\\"',
  '"\\",\\"status\\":200"',
  '[{"status":500},"]"]',
  "[}]",
  "{}",
  '"took 1234ms or longer"',
];

export function generateJsonLine(random: Random): Uint8Array {
  return corruptSometimes(random, generateObject(random, 0));
}

function generateObject(random: Random, depth: number): string {
  const space = () => (random.chance(0.95) ? "" : random.pick([" ", " ", "  ", "\t"]));
  const members = Array.from({ length: random.int(1, 5) }, () => {
    const key = random.pick(random.chance(0.05) ? ODD_KEYS : KEYS);
    const value =
      depth < 2 && random.chance(0.2)
        ? generateObject(random, depth + 1)
        : random.pick(random.chance(0.15) ? ODD_VALUES : VALUES);
    return `${space()}"${key}":${space()}${value}`;
  });
  return `{${members.join(",")}${space()}}`;
}

const NOISE = [...utf8('"\\{}[],:. \t\r\x1b\x000139TZ+-^a'), 0xff];

/** Replaces, inserts or removes bytes in about a quarter of the lines. */
export function corruptSometimes(random: Random, line: string): Uint8Array {
  const bytes = [...utf8(line)];
  while (random.chance(0.25)) {
    const inserted = random.chance(0.7) ? [random.pick(NOISE)] : [];
    // A delete count of `bytes.length` cuts off the rest of the line.
    bytes.splice(random.int(0, bytes.length), random.pick([0, 1, 1, bytes.length]), ...inserted);
  }
  return Uint8Array.from(bytes);
}

/** Concatenates the lines, ending each with a newline. */
export function joinLines(lines: readonly Uint8Array[]): Uint8Array {
  const text = new Uint8Array(lines.reduce((sum, { length }) => sum + length + 1, 0)).fill(10);
  let offset = 0;
  for (const line of lines) {
    text.set(line, offset);
    offset += line.length + 1;
  }
  return text;
}

/**
 * LogQL pipelines to run on the generated lines. Some qualify for a fast path and others must not
 * use one.
 */
export const JSON_PIPELINES = [
  "| json | status >= 500",
  "| json | status != 200",
  '| json | level="error"',
  '| json | level!="error"',
  "| json | a_b > 300",
  "| json | a_a_b < 300",
  "| json | a > 1s and b > 1kB",
  "| json | status == 500 or a == 500",
  "| json | status_extracted >= 500",
  '|= "a" | json | __error__="" | status >= 500',
  '| json | __error__!="" | drop b | status >= 500',
  "| drop status | json | status >= 500",
  "| json | label_format status=a | status >= 500",
  '| json | logfmt | status="" or status >= 500',
  '| json | regexp "(?P<status>5..)" | status >= 500',
  '| json status="a" | status >= 500',
  '| json | status >= 500 | detected_level="error"',
  '|~ "took [0-9]{4}ms"',
  '|~ "status.:5" != "info"',
  '|~ "nope|true"',
];

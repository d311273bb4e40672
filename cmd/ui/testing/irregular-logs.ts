/**
 * Generates logs that mislead simple filters: mixed formats, repeated and colliding keys, values
 * that are parts of others, pairs inside messages, colour codes, mixed units, and stack traces
 * that were sent line by line.
 */
import type { Random } from "../../../core/sim/random.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";

/** A line, and the values that a reader would say it has. */
interface IrregularLog {
  readonly line: string;
  /** The stream's label. */
  readonly host: string;
  /** The field `host` in the text. */
  readonly innerHost?: string;
  readonly status?: string;
  readonly user?: string;
  readonly took?: string;
  readonly id?: string;
}

export const REQUEST_IDS = [
  "req-1001",
  "req-10012",
  "req-1001-b",
  "10.0.0.1",
  "110.0.0.1",
  "10.0.0.1.5",
  "12345",
  "123456",
  "0.12345",
];
const VALUES = {
  status: ["200", "500", "5000", "503"],
  user: ["ann", "anna", "ann lee", "", "bob"],
  took: ["120ms", "2s", "5000"],
  id: REQUEST_IDS,
  innerHost: ["db7", "db70"],
  level: ["info", "info", "WARN", "error", "fatal", "debug", "notice", "50", "loud"],
};
const MESSAGES = ["hello", "upstream answered status=500 will retry", "retry with user=ann now"];
const colour = (code: number, text: string) => `\x1b[${code}m${text}\x1b[0m`;
/** How zerolog, logrus and others print a pair. */
const PAIR_FORMATS: readonly ((name: string, value: string) => string)[] = [
  (name, value) => `${name}=${value}`,
  (name, value) => `${name}=${value}`,
  (name, value) => colour(36, `${name}=`) + value,
  (name, value) => `${colour(34, name)}=${value}`,
  (name, value) => `${name}=${colour(31, value)}`,
];

const SHORT_TRACES = RECORDED_TRACES.filter(({ lines }) => lines.length < 10);

/** The third quarter is an incident, with values and a message that the other lines lack. */
export function generateIrregularLogs(random: Random, count: number): IrregularLog[] {
  const traceLines: string[] = [];
  return Array.from({ length: count }, (_, index) => {
    if (traceLines.length === 0 && random.chance(0.02))
      traceLines.push(...random.pick(SHORT_TRACES).lines.filter(Boolean));
    if (traceLines.length > 0 && random.chance(0.8))
      return { host: "h1", line: traceLines.shift()! };
    const host = random.pick(["h1", "h2"]);
    if (Math.floor((4 * index) / count) === 2 && random.chance(0.7))
      return { host, ...generateFailure(random) };
    return { host, ...(random.chance(0.3) ? generateProse(random) : generateRecord(random)) };
  });
}

function generateFailure(random: Random): Omit<IrregularLog, "host"> {
  const format = random.pick(PAIR_FORMATS);
  const line = random.chance(0.7)
    ? '{"level":"error","msg":"no route","status":"50","host":"db9"}'
    : `ERROR no route ${format("status", "50")} ${format("host", "db9")}`;
  return { line, status: "50", innerHost: "db9" };
}

function generateProse(random: Random): { line: string } {
  const order = random.int(100, 999);
  return {
    line: random.pick([
      `Processing order ${order}`,
      `Processing order ${order} failed with error: card declined`,
      `Processing ${random.pick([`${order}`, "stopped"])}`,
      `${random.pick([colour(32, "INFO"), colour(31, "ERROR"), "INFO"])} job ${colour(1, `${order}`)} ended`,
      `worker ${random.pick(["red", "green", "error"])} has left the pool`,
      `dump ${"word ".repeat(random.int(110, 130))}`,
      `request ${order} was cancelled early${random.pick(["", "\n  by the client"])}`,
    ]),
  };
}

function generateRecord(random: Random): Omit<IrregularLog, "host"> {
  const values = Object.entries(VALUES).flatMap(([name, choices]) =>
    random.chance(0.5) ? [[name, random.pick(choices)] as const] : [],
  );
  const pairs = values.map(([name, value]) => [name === "innerHost" ? "host" : name, value]);
  pairs.unshift(["msg", random.pick(MESSAGES)]);
  // The first value of a repeated key counts.
  if (values.some(([name, value]) => name === "user" && value) && random.chance(0.2))
    pairs.push(["user", "carl"]);
  const format = random.pick(PAIR_FORMATS);
  const quote = (value: string) => (/^\S+$/.test(value) ? value : `"${value}"`);
  const line = random.chance(0.5)
    ? `{${pairs.map(([name, value]) => `"${name}":"${value}"`).join(",")}${random.pick(["}", "}", "}", ',"cut":"of'])}`
    : random.pick(["", "{main} ", "INFO "]) +
      pairs.map(([name, value]) => format(name!, quote(value!))).join(" ");
  return { ...Object.fromEntries(values), line };
}

/**
 * The functions available in alert templates: Go's built-ins, and those of
 * https://prometheus.io/docs/prometheus/latest/configuration/template_reference/.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { parsePromDuration } from "../../lib/go/duration.ts";
import { floatError, parseGoFloat } from "../../lib/go/float.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { UTC } from "../../lib/go/zone.ts";
import { BUILTINS } from "../../lib/template/builtins.ts";
import { escapeQuery } from "../../lib/template/escape.ts";
import { replaceMatches } from "../../lib/template/funcs-regex.ts";
import { TEXT_FUNCTIONS } from "../../lib/template/funcs-text.ts";
import { define, defineVariadic, type FunctionTable } from "../../lib/template/functions.ts";
import {
  Int,
  isArray,
  isObject,
  LabelMap,
  printValue,
  Time,
  typeName,
  type Value,
} from "../../lib/template/values.ts";
import type { Labels } from "../../model/labels.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { Sample } from "../evaluation/queries.ts";
import { formatDigits, humanize, humanize1024, humanizeDuration } from "./humanize.ts";

export const FUNCTIONS: FunctionTable = {
  ...BUILTINS,
  first: define(["any"], ([samples]) => {
    const [first] = asSamples(samples);
    if (first === undefined) throw new GoError("first() called on vector with no elements");
    return first;
  }),
  label: define(["string", "any"], ([name, sample]) => getLabel(sample, name)),
  value: define(["any"], ([sample]) => asSample(sample).Value),
  strvalue: define(["any"], ([sample]) => getLabel(sample, "__value__")),
  sortByLabel: define(["string", "any"], ([name, samples]) =>
    asSamples(samples).toSorted((a, b) => compareText(getLabel(a, name), getLabel(b, name))),
  ),
  args: defineVariadic([], "any", (_, all) =>
    Object.fromEntries(all.map((arg, index) => [`arg${index}`, arg])),
  ),
  humanize: defineNumeric(humanize),
  humanize1024: defineNumeric(humanize1024),
  humanizeDuration: defineNumeric(humanizeDuration),
  humanizePercentage: defineNumeric((ratio) => `${formatDigits(ratio * 100)}%`),
  humanizeTimestamp: defineNumeric((seconds) =>
    Number.isFinite(seconds) ? printValue(toTime(seconds)) : formatDigits(seconds),
  ),
  toTime: defineNumeric(toTime),
  toDuration: defineNumeric((seconds) => new Int(toNanoseconds(seconds), "time.Duration")),
  now: define([], (_, context) => nsToMs(context.now()) / 1000),
  parseDuration: define(["string"], ([text]) => nsToMs(parsePromDuration(text)) / 1000),
  title: TEXT_FUNCTIONS["title"]!,
  toUpper: TEXT_FUNCTIONS["upper"]!,
  toLower: TEXT_FUNCTIONS["lower"]!,
  safeHtml: define(["string"], ([text]) => text),
  urlQueryEscape: define(["string"], ([text]) => escapeQuery(text)),
  match: define(["string", "string"], ([pattern, text], context) =>
    context.regex(pattern).test(text),
  ),
  reReplaceAll: define(["string", "string", "string"], ([pattern, replacement, text], context) =>
    replaceMatches(context.regex(pattern), text, replacement, context),
  ),
  // Turns `host:80` into `host`, and `[::1]:80` into `::1`.
  stripPort: define(["string"], ([text]) =>
    text.replace(/^(?:\[([^\]]*)\]|([^:]*)):[^:]*$/, "$1$2"),
  ),
  // Turns `host.example.com:80` into `host:80`. An IPv4 address is left unchanged.
  stripDomain: define(["string"], ([text]) =>
    /^\d+(\.\d+){3}(:|$)/.test(text) ? text : text.replace(/^([^.:]*)\.[^:]*/, "$1"),
  ),
  graphLink: define(["string"], ([expr]) => `/graph?g0.expr=${escapeQuery(expr)}&g0.tab=0`),
  tableLink: define(["string"], ([expr]) => `/graph?g0.expr=${escapeQuery(expr)}&g0.tab=1`),
};

/** Converts a sample to the object that templates read as `.Labels` and `.Value`. */
export function sampleValue({ labels, value }: Sample): { Labels: LabelMap; Value: number } {
  return { Labels: labelMap(labels), Value: value };
}

/** Converts labels to the map that templates read, as in `$labels.app`. */
export function labelMap(labels: Labels): LabelMap {
  const all = new Map(labels);
  return new LabelMap({ get: (name) => all.get(name), all: () => all });
}

function asSamples(value: Value): readonly Value[] {
  if (isArray(value)) return value;
  throw new GoError(`wrong type for value; expected template.queryResult; got ${typeName(value)}`);
}

function asSample(value: Value): ReturnType<typeof sampleValue> {
  if (isObject(value) && value["Labels"] instanceof LabelMap)
    return value as ReturnType<typeof sampleValue>;
  throw new GoError(`wrong type for value; expected *template.sample; got ${typeName(value)}`);
}

function getLabel(sample: Value, name: string): string {
  return asSample(sample).Labels.data.get(name) ?? "";
}

/** Defines a numeric function that also accepts a numeric string, such as a label value. */
function defineNumeric(run: (value: number) => Value) {
  return define(["any"], ([value]) => {
    if (typeof value === "number") return run(value);
    if (value instanceof Int)
      return run(Number(value.value) / (value.type === "time.Duration" ? 1e9 : 1));
    if (typeof value !== "string") throw new GoError(`can't convert ${typeName(value)} to float`);
    const number = parseGoFloat(value);
    if (number === undefined) throw new GoError(floatError(value));
    return run(number);
  });
}

function toTime(seconds: number): Time {
  return new Time(msToNs(nsToMs(toNanoseconds(seconds))), UTC);
}

function toNanoseconds(seconds: number): bigint {
  if (!Number.isFinite(seconds)) throw new GoError("value is NaN or Inf");
  if (Math.abs(seconds * 1e9) < 2 ** 63) return BigInt(Math.trunc(seconds * 1e9));
  throw new GoError(
    `${printValue(seconds)} cannot be represented as a nanoseconds timestamp since it overflows int64`,
  );
}

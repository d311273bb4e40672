/**
 * The functions of Sprig (Go's template function library) for defaults, type inspection, JSON and
 * number conversion.
 */
import { GoError } from "../../go/go-error.ts";
import { escapeHtmlInJson, quoteJson } from "../../go/json-text.ts";
import { formatTime, RFC3339_NANO } from "../../go/time-layout.ts";
import { toFloat64, toInt64 } from "../cast.ts";
import { define, defineVariadic, type FunctionTable } from "../functions.ts";
import { Int, isArray, isObject, isTrue, LabelMap, Time, typeName, type Value } from "../values.ts";
import { equalityKey } from "./lists.ts";

const toJson = define(["any"], ([value]) => encodeJson(value));

export const SPRIG_VALUES: FunctionTable = {
  empty: define(["any"], ([value]) => !isTrue(value)),
  coalesce: defineVariadic([], "any", (_, values) => values.find(isTrue)),
  all: defineVariadic([], "any", (_, values) => values.every(isTrue)),
  any: defineVariadic([], "any", (_, values) => values.some(isTrue)),
  ternary: define(["any", "any", "any"], ([yes, no, condition]) => {
    if (typeof condition === "boolean") return condition ? yes : no;
    throw new GoError(`wrong type for value; expected bool; got ${typeName(condition)}`);
  }),
  fail: define(["string"], ([message]) => {
    throw new GoError(message);
  }),
  typeOf: define(["any"], ([value]) => typeOf(value)),
  typeIs: define(["string", "any"], ([name, value]) => typeOf(value) === name),
  typeIsLike: define(["string", "any"], ([name, value]) =>
    [name, `*${name}`].includes(typeOf(value)),
  ),
  kindOf: define(["any"], ([value]) => kindOf(value)),
  kindIs: define(["string", "any"], ([name, value]) => kindOf(value) === name),
  deepEqual: define(["any", "any"], ([a, b]) => equalityKey(a) === equalityKey(b)),
  deepCopy: define(["any"], ([value]) => deepCopy(value)),
  toJson,
  mustToJson: toJson,
  toRawJson: define(["any"], ([value]) => JSON.stringify(toJsonValue(value))),
  toPrettyJson: define(["any"], ([value]) =>
    escapeHtmlInJson(JSON.stringify(toJsonValue(value), undefined, 2)),
  ),
  int64: define(["any"], ([value]) => new Int(toInt64(value), "int64")),
  toDecimal: define(["any"], ([value]) => new Int(parseOctal(value), "int64")),
  add1: define(["any"], ([value]) => new Int(BigInt.asIntN(64, toInt64(value) + 1n), "int64")),
  add1f: define(["any"], ([value]) => toFloat64(value) + 1),
};

function parseOctal(value: Value): bigint {
  const text = String(value instanceof Int ? value.value : (value ?? ""));
  return /^[0-7]+$/.test(text) ? BigInt(`0o${text}`) : 0n;
}

function typeOf(value: Value): string {
  return value === undefined || value === null ? "<nil>" : typeName(value);
}

function kindOf(value: Value): string {
  if (value === undefined || value === null) return "invalid";
  if (isArray(value)) return "slice";
  if (value instanceof Time) return "struct";
  if (isObject(value) || value instanceof LabelMap) return "map";
  return typeName(value);
}

function deepCopy(value: Value): Value {
  if (isArray(value)) return value.map(deepCopy);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, deepCopy(item)]));
}

function encodeJson(value: Value): string {
  return typeof value === "string"
    ? quoteJson(value)
    : escapeHtmlInJson(JSON.stringify(toJsonValue(value)));
}

/** Converts a value so that JSON.stringify matches encoding/json, with sorted keys. */
function toJsonValue(value: Value): unknown {
  if (value === undefined || value === null) return null;
  if (value instanceof Int) return Number(value.value);
  if (value instanceof Time) return formatTime(value.ns, RFC3339_NANO, value.zone);
  if (isArray(value)) return value.map(toJsonValue);
  if (value instanceof LabelMap) return Object.fromEntries(value.entries());
  if (!isObject(value)) return value;
  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, toJsonValue(value[key])]));
}

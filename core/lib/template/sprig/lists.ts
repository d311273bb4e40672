/** Sprig's functions over lists and maps. A map that `set` changes is changed for all who have it, as in Go. */
import { compareText } from "../../bytes/text.ts";
import { GoError } from "../../go/go-error.ts";
import { toInt64 } from "../cast.ts";
import { define, defineVariadic, type FunctionTable } from "../functions.ts";
import { checkSize } from "../limits.ts";
import {
  Int,
  isArray,
  isObject,
  isTrue,
  type JsonObject,
  typeName,
  type Value,
} from "../values.ts";
import { textOf } from "./text.ts";

const list = defineVariadic([], "any", (_, values) => [...values]);
const append = define(["any", "any"], ([items, item]) => [...arrayOf(items, "push"), item]);

export const SPRIG_LISTS: FunctionTable = {
  list,
  tuple: list,
  append,
  push: append,
  prepend: define(["any", "any"], ([items, item]) => [item, ...arrayOf(items, "prepend")]),
  first: define(["any"], ([items]) => arrayOf(items, "find first")[0]),
  last: define(["any"], ([items]) => arrayOf(items, "find last").at(-1)),
  rest: define(["any"], ([items]) => arrayOf(items, "find rest").slice(1)),
  initial: define(["any"], ([items]) => arrayOf(items, "find initial").slice(0, -1)),
  reverse: define(["any"], ([items]) => [...arrayOf(items, "find reverse")].reverse()),
  compact: define(["any"], ([items]) => arrayOf(items, "compact").filter(isTrue)),
  uniq: define(["any"], ([items]) => {
    const seen = new Set<string>();
    return arrayOf(items, "find uniq").filter((item) => seen.size < seen.add(keyOf(item)).size);
  }),
  without: defineVariadic(["any"], "any", ([items], gone) => {
    const keys = new Set(gone.map(keyOf));
    return arrayOf(items, "find without").filter((item) => !keys.has(keyOf(item)));
  }),
  has: define(["any", "any"], ([wanted, items]) => {
    if (items === undefined || items === null) return false;
    return arrayOf(items, "find has").some((item) => keyOf(item) === keyOf(wanted));
  }),
  slice: defineVariadic(["any"], "any", ([items], [start, end]) => {
    const all = arrayOf(items, "slice");
    const bound = (value: Value, other: number) =>
      value === undefined ? other : Number(toInt64(value));
    const from = bound(start, 0);
    const to = bound(end, all.length);
    if (from < 0 || to > all.length || from > to) {
      throw new GoError(`reflect.Value.Slice: slice index out of bounds`);
    }
    return all.slice(from, to);
  }),
  concat: defineVariadic([], "any", (_, lists) =>
    lists.flatMap((items) => arrayOf(items, "concat")),
  ),
  chunk: define(["int", "any"], ([{ value }, items]) => {
    const all = arrayOf(items, "chunk");
    const size = Math.max(1, Number(value));
    return Array.from({ length: Math.ceil(all.length / size) }, (_, index) =>
      all.slice(index * size, (index + 1) * size),
    );
  }),
  until: define(["int"], ([{ value }]) => steps(0, Number(value), value < 0n ? -1 : 1)),
  untilStep: define(["int", "int", "int"], ([from, to, step]) =>
    steps(Number(from.value), Number(to.value), Number(step.value)),
  ),
  seq: defineVariadic([], "int", (_, numbers) => {
    const [a = 0, b = a, c = b] = numbers.map(({ value }) => Number(value));
    const [from, step, to] =
      numbers.length < 2
        ? [1, a < 1 ? -1 : 1, a]
        : numbers.length < 3
          ? [a, b < a ? -1 : 1, b]
          : [a, b, c];
    return steps(from, to + Math.sign(step), step)
      .map(textOf)
      .join(" ");
  }),

  dict: defineVariadic([], "any", (_, pairs) => {
    const out: Record<string, Value> = {};
    for (let at = 0; at < pairs.length; at += 2) out[textOf(pairs[at])] = pairs[at + 1] ?? "";
    return out;
  }),
  get: define(["any", "string"], ([map, key]) =>
    Object.hasOwn(mapOf(map), key) ? mapOf(map)[key] : "",
  ),
  set: define(["any", "string", "any"], ([map, key, value]) => {
    (mapOf(map) as Record<string, Value>)[key] = value;
    return map;
  }),
  unset: define(["any", "string"], ([map, key]) => {
    delete (mapOf(map) as Record<string, Value>)[key];
    return map;
  }),
  hasKey: define(["any", "string"], ([map, key]) => Object.hasOwn(mapOf(map), key)),
  pluck: defineVariadic(["string"], "any", ([key], maps) =>
    maps.filter((map) => Object.hasOwn(mapOf(map), key)).map((map) => mapOf(map)[key]),
  ),
  keys: defineVariadic([], "any", (_, maps) => maps.flatMap((map) => Object.keys(mapOf(map)))),
  values: define(["any"], ([map]) => Object.values(mapOf(map))),
  pick: defineVariadic(["any"], "string", ([map], keys) =>
    Object.fromEntries(Object.entries(mapOf(map)).filter(([key]) => keys.includes(key))),
  ),
  omit: defineVariadic(["any"], "string", ([map], keys) =>
    Object.fromEntries(Object.entries(mapOf(map)).filter(([key]) => !keys.includes(key))),
  ),
  merge: defineVariadic(["any"], "any", ([map], others) => {
    const target = mapOf(map) as Record<string, Value>;
    for (const other of others)
      for (const [key, value] of Object.entries(mapOf(other))) {
        if (!isTrue(target[key])) target[key] = value;
      }
    return target;
  }),
  mergeOverwrite: defineVariadic(["any"], "any", ([map], others) =>
    Object.assign(mapOf(map) as Record<string, Value>, ...others.map(mapOf)),
  ),
  dig: defineVariadic([], "any", (_, args) => {
    if (args.length < 3) throw new GoError("dig needs at least three arguments");
    const [fallback, map] = args.slice(-2);
    let value: Value = map;
    for (const key of args.slice(0, -2).map(textOf)) {
      if (!isObject(value) || !Object.hasOwn(value, key)) return fallback;
      value = value[key];
    }
    return value;
  }),
};

function arrayOf(value: Value, what: string): readonly Value[] {
  if (isArray(value)) return value;
  throw new GoError(`Cannot ${what} on type ${kindName(value)}`);
}

function kindName(value: Value): string {
  return value === undefined || value === null ? "invalid" : typeName(value).replace(/\[.*/, "");
}

function mapOf(value: Value): JsonObject {
  if (isObject(value)) return value;
  throw new GoError(
    `wrong type for value; expected map[string]interface {}; got ${typeName(value)}`,
  );
}

/** Equal for values that are deeply equal and of one type. */
export function keyOf(value: Value): string {
  if (isArray(value)) return `[${value.map(keyOf).join()}]`;
  if (isObject(value)) {
    const keys = Object.keys(value).sort(compareText);
    return `{${keys.map((key) => `${JSON.stringify(key)}:${keyOf(value[key])}`).join()}}`;
  }
  return `${typeName(value)} ${JSON.stringify(textOf(value))}`;
}

function steps(from: number, to: number, step: number): Int[] {
  const out: Int[] = [];
  if (step === 0) return out;
  checkSize(Math.max(0, (to - from) / step));
  for (let at = from; step > 0 ? at < to : at > to; at += step) out.push(new Int(at));
  return out;
}

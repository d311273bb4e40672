/**
 * The list and map functions of Sprig, Go's template function library. As in Go, `set` modifies the
 * map in place.
 */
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
  printValue,
  typeName,
  type Value,
} from "../values.ts";

const list = defineVariadic([], "any", (_, values) => [...values]);
const append = define(["any", "any"], ([items, item]) => [...requireList(items, "push"), item]);

export const SPRIG_LISTS: FunctionTable = {
  list,
  tuple: list,
  append,
  push: append,
  prepend: define(["any", "any"], ([items, item]) => [item, ...requireList(items, "prepend")]),
  first: define(["any"], ([items]) => requireList(items, "find first")[0]),
  last: define(["any"], ([items]) => requireList(items, "find last").at(-1)),
  rest: define(["any"], ([items]) => requireList(items, "find rest").slice(1)),
  initial: define(["any"], ([items]) => requireList(items, "find initial").slice(0, -1)),
  reverse: define(["any"], ([items]) => [...requireList(items, "find reverse")].reverse()),
  compact: define(["any"], ([items]) => requireList(items, "compact").filter(isTrue)),
  uniq: define(["any"], ([items]) => {
    const seen = new Set<string>();
    return requireList(items, "find uniq").filter((item) => {
      const key = equalityKey(item);
      const isNew = !seen.has(key);
      seen.add(key);
      return isNew;
    });
  }),
  without: defineVariadic(["any"], "any", ([items], excluded) => {
    const keys = new Set(excluded.map(equalityKey));
    return requireList(items, "find without").filter((item) => !keys.has(equalityKey(item)));
  }),
  has: define(["any", "any"], ([target, items]) => {
    if (items === undefined || items === null) return false;
    return requireList(items, "find has").some((item) => equalityKey(item) === equalityKey(target));
  }),
  slice: defineVariadic(["any"], "any", ([items], [start, end]) => {
    const all = requireList(items, "slice");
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
    lists.flatMap((items) => requireList(items, "concat")),
  ),
  chunk: define(["int", "any"], ([{ value }, items]) => {
    const all = requireList(items, "chunk");
    const size = Math.max(1, Number(value));
    return Array.from({ length: Math.ceil(all.length / size) }, (_, index) =>
      all.slice(index * size, (index + 1) * size),
    );
  }),
  until: define(["int"], ([{ value }]) => intRange(0, Number(value), value < 0n ? -1 : 1)),
  untilStep: define(["int", "int", "int"], ([from, to, step]) =>
    intRange(Number(from.value), Number(to.value), Number(step.value)),
  ),
  seq: defineVariadic([], "int", (_, numbers) => {
    const { from, step, to } = parseSeqArguments(numbers.map(({ value }) => Number(value)));
    // `seq` includes its end, whereas `intRange` excludes it.
    return intRange(from, to + Math.sign(step), step)
      .map(printValue)
      .join(" ");
  }),

  dict: defineVariadic([], "any", (_, pairs) => {
    const out: Record<string, Value> = {};
    for (let index = 0; index < pairs.length; index += 2)
      setKey(out, printValue(pairs[index]), pairs[index + 1] ?? "");
    return out;
  }),
  get: define(["any", "string"], ([map, key]) =>
    Object.hasOwn(requireMap(map), key) ? requireMap(map)[key] : "",
  ),
  set: define(["any", "string", "any"], ([map, key, value]) => {
    setKey(requireMap(map), key, value);
    return map;
  }),
  unset: define(["any", "string"], ([map, key]) => {
    delete (requireMap(map) as Record<string, Value>)[key];
    return map;
  }),
  hasKey: define(["any", "string"], ([map, key]) => Object.hasOwn(requireMap(map), key)),
  pluck: defineVariadic(["string"], "any", ([key], maps) =>
    maps.filter((map) => Object.hasOwn(requireMap(map), key)).map((map) => requireMap(map)[key]),
  ),
  keys: defineVariadic([], "any", (_, maps) => maps.flatMap((map) => Object.keys(requireMap(map)))),
  values: define(["any"], ([map]) => Object.values(requireMap(map))),
  pick: defineVariadic(["any"], "string", ([map], keys) =>
    Object.fromEntries(Object.entries(requireMap(map)).filter(([key]) => keys.includes(key))),
  ),
  omit: defineVariadic(["any"], "string", ([map], keys) =>
    Object.fromEntries(Object.entries(requireMap(map)).filter(([key]) => !keys.includes(key))),
  ),
  merge: defineVariadic(["any"], "any", ([map], others) => {
    const target = requireMap(map) as Record<string, Value>;
    for (const other of others)
      for (const [key, value] of Object.entries(requireMap(other))) {
        if (!Object.hasOwn(target, key) || !isTrue(target[key])) setKey(target, key, value);
      }
    return target;
  }),
  mergeOverwrite: defineVariadic(["any"], "any", ([map], others) => {
    const target = requireMap(map);
    for (const other of others)
      for (const [key, value] of Object.entries(requireMap(other))) setKey(target, key, value);
    return target;
  }),
  // Looks up a nested value. The arguments are the keys of the path, a fallback, and the map.
  dig: defineVariadic([], "any", (_, args) => {
    if (args.length < 3) throw new GoError("dig needs at least three arguments");
    const [fallback, map] = args.slice(-2);
    let value: Value = map;
    for (const key of args.slice(0, -2).map(printValue)) {
      if (!isObject(value) || !Object.hasOwn(value, key)) return fallback;
      value = value[key];
    }
    return value;
  }),
};

function requireList(value: Value, operation: string): readonly Value[] {
  if (isArray(value)) return value;
  throw new GoError(`Cannot ${operation} on type ${kindName(value)}`);
}

function kindName(value: Value): string {
  // Cut the type name at its first bracket, so that `map[string]string` becomes `map`.
  return value === undefined || value === null ? "invalid" : typeName(value).replace(/\[.*/, "");
}

function requireMap(value: Value): JsonObject {
  if (isObject(value)) return value;
  throw new GoError(
    `wrong type for value; expected map[string]interface {}; got ${typeName(value)}`,
  );
}

/**
 * Returns a key for comparing values. Two values have the same key only if they are deeply equal
 * and of the same type.
 */
export function equalityKey(value: Value): string {
  if (isArray(value)) return `[${value.map(equalityKey).join()}]`;
  if (isObject(value)) {
    const keys = Object.keys(value).sort(compareText);
    return `{${keys.map((key) => `${JSON.stringify(key)}:${equalityKey(value[key])}`).join()}}`;
  }
  return `${typeName(value)} ${JSON.stringify(printValue(value))}`;
}

/** Like the shell's `seq`, accepts `to`, `from to` or `from step to`. */
function parseSeqArguments([first = 0, second, third]: readonly number[]) {
  if (second === undefined) return { from: 1, step: first < 1 ? -1 : 1, to: first };
  if (third === undefined) return { from: first, step: second < first ? -1 : 1, to: second };
  return { from: first, step: second, to: third };
}

function intRange(from: number, to: number, step: number): Int[] {
  const out: Int[] = [];
  if (step === 0) return out;
  checkSize(Math.max(0, (to - from) / step));
  for (let value = from; step > 0 ? value < to : value > to; value += step)
    out.push(new Int(value));
  return out;
}

/** Plain assignment to the key `__proto__` would change the prototype instead. */
function setKey(map: object, key: string, value: Value): void {
  Object.defineProperty(map, key, { value, writable: true, enumerable: true, configurable: true });
}

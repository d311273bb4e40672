/** The types of parsed configuration values. */

/** Durations are nanoseconds as bigint, sizes are bytes. */
export type Value =
  string | number | boolean | bigint | readonly Value[] | { readonly [key: string]: Value };

/** The values that one source sets, by path, such as `ingester.wal.dir`. */
export type Layer = ReadonlyMap<string, Value>;

/**
 * A block in a list or under a user-chosen name. Keys are relative paths, such as `index.prefix`.
 */
export type Item = { readonly [path: string]: Value };

export function sameValue(left: Value | undefined, right: Value | undefined): boolean {
  if (left === right) return true;
  if (typeof left !== "object" || typeof right !== "object") return false;
  const names = Object.keys(left);
  const others = Object.keys(right);
  if (Array.isArray(left) !== Array.isArray(right) || names.length !== others.length) return false;
  return names.every((name) => sameValue((left as Item)[name], (right as Item)[name]));
}

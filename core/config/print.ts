/** Prints a configuration as YAML, in definition order and with secrets masked. */
import type { Config } from "./config.ts";
import { buildKeyTree, isScalar, KEYS, type Key, keysIn } from "./keys.ts";
import { HEADERS, maskFreeForm } from "./mask.ts";
import { SCALARS } from "./scalars.ts";
import type { Item, Value } from "./value.ts";

/**
 * Selects what to print: all effective values, only those that differ from the defaults, or the
 * defaults themselves.
 */
export type PrintMode = "all" | "diff" | "defaults";

/** Returns the configuration as YAML. Unset keys without a default are omitted. */
export async function printConfig(config: Config, mode: PrintMode): Promise<string> {
  const { writeYaml } = await import("./write-yaml.ts");
  return writeYaml(configTree(config, mode));
}

/** Returns the same content as nested objects. */
export function configTree(config: Config, mode: PrintMode): Tree {
  const root: Tree = {};
  for (const key of KEYS.values()) {
    if (mode === "diff" && config.isDefault(key.path)) continue;
    const value = mode === "defaults" ? key.defaultValue : config.value(key.path);
    if (value !== undefined) setPath(root, key.path, toPrintable(key, value));
  }
  return root;
}

export type Tree = { [name: string]: Value };

function setPath(root: Tree, path: string, value: Value): void {
  const names = path.split(".");
  let block = root;
  for (const name of names.slice(0, -1)) block = (block[name] ??= {}) as Tree;
  block[names.at(-1)!] = value;
}

function toPrintable({ path, type }: Pick<Key, "path" | "type">, value: Value): Value {
  if (type === "free") return maskFreeForm(value, HEADERS.test(path));
  if (type === "strings") return maskFreeForm(value);
  if (isScalar(type)) return SCALARS[type].print(value);
  const definitions = "list" in type ? type.list : type.map;
  const keys = [...keysIn(buildKeyTree(definitions))];
  if ("list" in type) return (value as Item[]).map((item) => toPrintableItem(keys, item));
  return Object.fromEntries(
    Object.entries(value as Item).map(([name, item]) => [
      name,
      toPrintableItem(keys, item as Item),
    ]),
  );
}

export function toPrintableItem(keys: readonly Key[], item: Item): Value {
  const root: Tree = {};
  for (const { path, type } of keys) {
    const value = item[path];
    if (value !== undefined) setPath(root, path, toPrintable({ path, type }, value));
  }
  return root;
}

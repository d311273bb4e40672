/**
 * Helpers for reading the agent's configuration. The `as…` functions narrow a parsed setting to its
 * type, and return an empty value if it is unset. The others read the YAML tree itself, which is
 * needed for maps with user-defined keys, such as labels.
 */
import type { Item, Value } from "../../config/value.ts";
import type { YamlNode } from "../../config/yaml.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { quote } from "../../lib/go/quote.ts";
import type { Label } from "../../model/labels.ts";

/** Returns a list of blocks, such as `clients`. Each item maps setting paths to values. */
export function asItems(value: Value | undefined): readonly Item[] {
  return Array.isArray(value) ? (value as readonly Item[]) : [];
}

/** Converts a duration setting, which is stored in nanoseconds. */
export function asMillis(value: Value | undefined): number {
  return typeof value === "bigint" ? Number(value) / 1e6 : 0;
}

export function asString(value: Value | undefined): string {
  return typeof value === "string" ? value : "";
}

export function asStrings(value: Value | undefined): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

/** Returns the node at a path of map keys and list indexes, or undefined. */
export function nodeAt(
  root: YamlNode | undefined,
  ...path: readonly (string | number)[]
): YamlNode | undefined {
  let node = root;
  for (const step of path) {
    if (node?.kind === "map") node = node.entries.find(({ key }) => key === step)?.value;
    else if (node?.kind === "list") node = node.items[Number(step)];
    else return undefined;
  }
  return node;
}

const LABEL = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

/** Reads labels verbatim, so `port: 0x10` has the value "0x10". Empty values are omitted. */
export function readLabels(node: YamlNode | undefined): Label[] {
  if (node?.kind !== "map") return [];
  return node.entries.flatMap(({ key, value }): Label[] => {
    if (!LABEL.test(key)) throw new GoError(`${quote(key)} is not a valid label name`);
    return value.kind === "scalar" && value.text !== "" ? [[key, value.text]] : [];
  });
}

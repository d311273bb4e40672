/**
 * Indexes all configuration keys in three ways: by path, by flag name, and as a tree that mirrors
 * the YAML structure.
 */

import { Bug } from "../model/errors.ts";
import { ROOT } from "./blocks/root.ts";
import type {
  DefaultText,
  KeyDefinition,
  KeyMetadata,
  KeyType,
  ScalarType,
} from "./key-definition.ts";
import { SCALARS } from "./scalars.ts";
import type { Value } from "./value.ts";

export interface Key {
  readonly kind: "key";
  readonly path: string;
  readonly type: KeyType;
  /** The default value, if there is one. */
  readonly defaultValue: Value | undefined;
  /** The default in Loki 3.7.6, if it differs. */
  readonly loki3Default: Value | undefined;
  readonly flag: string;
  readonly metadata: KeyMetadata;
}

export interface BlockKeys {
  readonly kind: "block";
  readonly path: string;
  readonly children: ReadonlyMap<string, Key | BlockKeys>;
}

/** Builds a tree from key definitions: `wal.dir` is the key `dir` in the block `wal`. */
export function buildKeyTree(definitions: readonly KeyDefinition[], path = ""): BlockKeys {
  const root = { kind: "block" as const, path, children: new Map<string, Key | BlockKeys>() };
  for (const definition of definitions) {
    const [relativePath] = definition;
    const names = relativePath.split(".");
    let block: BlockKeys = root;
    for (const name of names.slice(0, -1)) {
      let child = block.children.get(name);
      if (child === undefined) {
        child = { kind: "block", path: joinPath(block.path, name), children: new Map() };
        (block.children as Map<string, Key | BlockKeys>).set(name, child);
      }
      if (child.kind === "key")
        throw new Bug(`${relativePath} is nested under the key ${child.path}`);
      block = child;
    }
    const name = names.at(-1)!;
    const key = createKey(definition, joinPath(block.path, name));
    if (block.children.has(name)) throw new Bug(`${key.path} is defined twice`);
    (block.children as Map<string, Key | BlockKeys>).set(name, key);
  }
  return root;
}

function joinPath(path: string, name: string): string {
  return path === "" ? name : `${path}.${name}`;
}

function createKey([, type, defaultValue, flag, metadata = {}]: KeyDefinition, path: string): Key {
  const loki3Default =
    type === "strings" ? metadata.loki3Default?.split(" ") : metadata.loki3Default;
  return {
    kind: "key",
    path,
    type,
    flag,
    metadata,
    defaultValue: parseDefault(type, defaultValue),
    loki3Default: parseDefault(type, loki3Default),
  };
}

function parseDefault(type: KeyType, defaultValue: DefaultText): Value | undefined {
  if (defaultValue === undefined) return undefined;
  if (typeof defaultValue !== "string") return defaultValue;
  if (isScalar(type)) return parseScalarDefault(type, defaultValue);
  throw new Bug(`the default ${defaultValue} belongs to a non-scalar key`);
}

/** Caches parsed defaults, because hundreds of keys share the same default text. */
const PARSED_DEFAULTS = new Map<string, Value>();

function parseScalarDefault(type: keyof typeof SCALARS, text: string): Value {
  return PARSED_DEFAULTS.getOrInsertComputed(`${type} ${text}`, () =>
    SCALARS[type].parseFlag(text),
  );
}

export function isScalar(type: KeyType): type is Exclude<ScalarType, "strings" | "free"> {
  return typeof type === "string" && type !== "strings" && type !== "free";
}

export function* keysIn(block: BlockKeys): Generator<Key> {
  for (const child of block.children.values()) {
    if (child.kind === "key") yield child;
    else yield* keysIn(child);
  }
}

export const TREE: BlockKeys = buildKeyTree(ROOT);

/**
 * Returns the key at a path, or all keys in the block at that path. The result is empty for an
 * unknown path.
 */
export function keysBelow(path: string): readonly Key[] {
  let node: Key | BlockKeys | undefined = TREE;
  for (const name of path.split(".")) {
    node = node?.kind === "block" ? node.children.get(name) : undefined;
  }
  if (node === undefined) return [];
  return node.kind === "key" ? [node] : [...keysIn(node)];
}

/** Every key by its path, in definition order. */
export const KEYS: ReadonlyMap<string, Key> = new Map(
  [...keysIn(TREE)].map((key) => [key.path, key]),
);

/** Every key that has a flag, by the flag's name. */
export const FLAGS: ReadonlyMap<string, Key> = new Map(
  [...KEYS.values()].filter(({ flag }) => flag !== "").map((key) => [key.flag, key]),
);

/**
 * Parses a YAML configuration file into a layer, which is a map from key paths to values. Every key
 * is checked against the key definitions, and all errors are reported together with their lines.
 */
import { quote } from "../lib/go/quote.ts";
import { nearest } from "../lib/text/nearest.ts";
import type { SourcePosition } from "../model/source-position.ts";
import { type BlockKeys, buildKeyTree, isScalar, KEYS, type Key, keysIn, TREE } from "./keys.ts";
import { mismatch, SCALARS, toFreeFormScalar } from "./scalars.ts";
import type { Item, Layer, Value } from "./value.ts";
import {
  findDuplicateKeys,
  readYaml,
  UNICODE_SPACE,
  UNICODE_SPACE_MESSAGE,
  type YamlEntry,
  type YamlNode,
} from "./yaml.ts";

export interface Problem extends SourcePosition {
  /** The message, without a line prefix. */
  readonly text: string;
}

export interface FileLayer {
  readonly layer: Layer;
  readonly problems: readonly Problem[];
  /** True for a YAML syntax error, as opposed to a wrong key or value. */
  readonly hasSyntaxError: boolean;
  /** The source position of each key that the file sets. */
  readonly positions: ReadonlyMap<string, SourcePosition>;
  /** Where a second document begins, which is not read. */
  readonly secondDocument?: SourcePosition | undefined;
}

/**
 * Parsing stops after this many problems. So many suggest that it is the wrong file, and computing
 * spelling suggestions is slow.
 */
const MAX_PROBLEMS = 100;

export function readFileLayer(text: string, tree: BlockKeys = TREE): FileLayer {
  const { root, problems, secondDocument } = readYaml(text);
  const hasSyntaxError = problems.length > 0;
  const parser = new BlockParser(problems);
  if (root !== undefined) parser.parseBlock(root, tree);
  return {
    layer: parser.layer,
    problems: parser.problems,
    hasSyntaxError,
    positions: parser.positions,
    secondDocument,
  };
}

/** Reads one node as a block, for files that nest such blocks under their own keys. */
export function readBlock(
  node: YamlNode,
  tree: BlockKeys,
): { layer: Layer; problems: readonly Problem[] } {
  const parser = new BlockParser([]);
  parser.parseBlock(node, tree);
  return { layer: parser.layer, problems: parser.problems };
}

class BlockParser {
  readonly layer = new Map<string, Value>();
  readonly positions = new Map<string, SourcePosition>();
  readonly problems: Problem[];

  constructor(problems: Problem[]) {
    this.problems = problems;
  }

  parseBlock(node: YamlNode, block: BlockKeys): void {
    // `ingester:` with nothing below it sets nothing.
    if (node.kind === "scalar" && node.tag === "null") return;
    if (node.kind !== "map") {
      this.#addProblem(node, typeMismatchMessage(node, goTypeName(block)));
      return;
    }
    const seen = new Set<string>();
    for (const { key, position, value } of node.entries) {
      if (this.problems.length > MAX_PROBLEMS) return;
      const child = block.children.get(key);
      if (child === undefined) this.#addProblem(position, unknownFieldMessage(key, block));
      else if (seen.has(key))
        this.#addProblem(position, `field ${key} already set in type ${goTypeName(block)}`);
      else if (child.kind === "block") this.parseBlock(value, child);
      else this.#parseKey(value, child, position);
      seen.add(key);
    }
  }

  #parseKey(node: YamlNode, key: Key, position: SourcePosition): void {
    if (node.kind === "scalar" && node.tag === "null") return;
    const value = this.#parseValue(node, key);
    if (value === undefined) return;
    this.layer.set(key.path, value);
    this.positions.set(key.path, position);
  }

  #parseValue(node: YamlNode, key: Key): Value | undefined {
    const { type } = key;
    if (type === "free") {
      this.#rejectNestedDuplicates(node);
      return toFreeFormValue(node);
    }
    if (key.metadata.acceptsCommas && node.kind === "scalar")
      return node.text.split(/[\s,]+/).filter((item) => item !== "");
    if (type === "strings") return this.#parseStrings(node);
    if (isScalar(type)) {
      const scalar = SCALARS[type];
      if (node.kind !== "scalar")
        return this.#addProblem(node, typeMismatchMessage(node, scalar.goTypeName));
      try {
        return scalar.parseYaml(node);
      } catch (error) {
        return this.#addProblem(node, error instanceof Error ? error.message : String(error));
      }
    }
    if ("list" in type) {
      const tree = buildKeyTree(type.list, key.path);
      if (node.kind !== "list")
        return this.#addProblem(node, typeMismatchMessage(node, `[]${goTypeName(tree)}`));
      return node.items.map((item) => this.#parseItem(item, tree));
    }
    const tree = buildKeyTree(type.map, key.path);
    if (node.kind !== "map")
      return this.#addProblem(node, typeMismatchMessage(node, `map[string]${goTypeName(tree)}`));
    this.#rejectDuplicates(node.entries);
    return Object.fromEntries(
      node.entries.map(({ key: name, value }) => [name, this.#parseItem(value, tree)]),
    );
  }

  /** Checks a free-form block for duplicate keys at any depth. */
  #rejectNestedDuplicates(node: YamlNode): void {
    if (node.kind === "list") for (const item of node.items) this.#rejectNestedDuplicates(item);
    if (node.kind !== "map") return;
    this.#rejectDuplicates(node.entries);
    for (const { value } of node.entries) this.#rejectNestedDuplicates(value);
  }

  #rejectDuplicates(entries: readonly YamlEntry[]): void {
    for (const { key, position } of findDuplicateKeys({ entries })) {
      this.#addProblem(position, `key ${quote(key)} already set in map`);
    }
  }

  #parseStrings(node: YamlNode): Value | undefined {
    // Loki prints an empty list as an empty string.
    if (node.kind === "scalar" && node.text === "") return [];
    if (node.kind !== "list") return this.#addProblem(node, typeMismatchMessage(node, "[]string"));
    return node.items.flatMap((item) => {
      if (item.kind === "scalar") return [item.text];
      this.#addProblem(item, typeMismatchMessage(item, "string"));
      return [];
    });
  }

  /**
   * Parses one block of a list or map. Returns its values by relative path, with defaults for the
   * unset keys.
   */
  #parseItem(node: YamlNode, tree: BlockKeys): Item {
    const parser = new BlockParser(this.problems);
    parser.parseBlock(node, tree);
    const prefix = tree.path.length + 1;
    const item: Record<string, Value> = {};
    for (const key of keysIn(tree)) {
      const value = parser.layer.get(key.path) ?? key.defaultValue;
      if (value !== undefined) item[key.path.slice(prefix)] = value;
    }
    return item;
  }

  #addProblem({ line, column }: SourcePosition, text: string): undefined {
    const count = this.problems.length;
    if (count > MAX_PROBLEMS) return;
    const last = count === MAX_PROBLEMS;
    this.problems.push({
      line,
      column,
      text: last ? "too many problems, the rest is not read" : text,
    });
  }
}

function unknownFieldMessage(name: string, block: BlockKeys): string {
  if (UNICODE_SPACE.test(name)) return UNICODE_SPACE_MESSAGE;
  const text = `field ${name} not found in type ${goTypeName(block)}`;
  const suggestion = nearest(name, block.children.keys());
  if (suggestion !== undefined) return `${text}, did you mean \`${suggestion}\`?`;
  const elsewhere = [...KEYS.keys()].filter((path) => path.endsWith(`.${name}`));
  // A name that occurs in many blocks gives no useful suggestion.
  if (elsewhere.length === 0 || elsewhere.length > 3) return text;
  return `${text}, did you mean \`${elsewhere[0]}\`?`;
}

/** Returns a stand-in for the Go type name in messages. */
function goTypeName({ path }: BlockKeys): string {
  return `${path === "" ? "loki" : path}.Config`;
}

function typeMismatchMessage(node: YamlNode, goType: string): string {
  if (node.kind === "scalar")
    return UNICODE_SPACE.test(node.text) ? UNICODE_SPACE_MESSAGE : mismatch(node, goType).message;
  return `cannot unmarshal ${node.kind === "list" ? "!!seq" : "!!map"} into ${goType}`;
}

/** Converts free-form YAML, which has no key definitions, to plain values. */
export function toFreeFormValue(node: YamlNode): Value {
  if (node.kind === "scalar") return toFreeFormScalar(node);
  if (node.kind === "list") return node.items.map(toFreeFormValue);
  return Object.fromEntries(node.entries.map(({ key, value }) => [key, toFreeFormValue(value)]));
}

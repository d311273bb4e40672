/**
 * Implements the `json` stage with path expressions, as in `| json a="b.c[0]"`. Each `name="path"`
 * argument is an extraction, and the paths of all extractions are merged into a trie. The stage
 * makes one lenient pass over the line and descends only along the trie, so malformed JSON
 * elsewhere is ignored.
 */
import type { Extraction } from "../syntax/ast-stages.ts";
import { decodeSanitized, sanitizeText } from "./decode-text.ts";
import {
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  findContainerEnd,
  JSON_ERROR,
  JSON_ERROR_DETAILS,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  quoteOffset,
  skipSpace,
  stringEnd,
  TOKEN_NULL,
  TOKEN_UNKNOWN,
  tokenEnd,
  tokenKind,
  UNTERMINATED,
} from "./json-scan.ts";
import { unescapeText } from "./json-unescape.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";
import { type PathStep, parseJsonPath } from "./path-parser.ts";
import type { Row, RowStage } from "./row.ts";

/** A node in the trie of requested paths. */
interface PathNode {
  readonly fields: Map<string, PathNode>;
  readonly elements: Map<number, PathNode>;
  /** The indexes of the extractions whose path ends at this node. */
  readonly targets: number[];
}

export class JsonExpressionStage implements RowStage {
  readonly labelsOnly = false;
  /** The label name ID of each extraction. */
  readonly #ids: readonly number[];
  readonly #root: PathNode = createNode();
  /** The value of each extraction in the current line. */
  readonly #values: (string | undefined)[];
  #missingValueCount = 0;
  #labels!: LabelBuilder;
  #text: Uint8Array = new Uint8Array(0);
  #end = 0;

  constructor(extractions: readonly Extraction[], names: NameTable) {
    this.#ids = extractions.map(({ name }) => names.id(name));
    this.#values = extractions.map(() => undefined);
    for (const [target, { path }] of extractions.entries()) {
      insertPath(this.#root, parseJsonPath(path)).targets.push(target);
    }
  }

  run(row: Row): boolean {
    row.load();
    const { text, start, end, labels } = row;
    if (start === end) return true;
    const first = text[start];
    if (first !== QUOTE && first !== OPEN_OBJECT && first !== OPEN_ARRAY) {
      labels.fail(JSON_ERROR, "");
      return true;
    }
    this.#values.fill(undefined);
    this.#missingValueCount = this.#values.length;
    this.#labels = labels;
    this.#text = text;
    this.#end = end;
    if (first === OPEN_OBJECT) this.#walkObject(this.#root, start + 1);
    else if (first === OPEN_ARRAY) this.#walkArray(this.#root, start + 1);
    this.#setLabels(labels);
    return true;
  }

  #setLabels(labels: LabelBuilder): void {
    for (const [target, id] of this.#ids.entries()) {
      const value = this.#values[target];
      if (value !== undefined) labels.set(labels.resolveName(id), value);
      // A missing path gives an empty label, but does not overwrite an existing one.
      else if (labels.get(id) === undefined) labels.set(id, "");
    }
  }

  /** Starts after the opening brace and returns the offset past the object. */
  #walkObject(node: PathNode, start: number): number {
    const text = this.#text;
    const end = this.#end;
    let offset = start;
    while (offset < end && this.#missingValueCount > 0) {
      const byte = text[offset]!;
      if (byte === CLOSE_OBJECT) return offset + 1;
      // Skip everything before the next key, including commas and unquoted values.
      if (byte !== QUOTE) {
        offset = byte === OPEN_OBJECT || byte === OPEN_ARRAY ? this.#skipValue(offset) : offset + 1;
        continue;
      }
      const closingQuote = stringEnd(text, offset + 1, end);
      if (closingQuote === UNTERMINATED) return end;
      const keyEnd = quoteOffset(closingQuote);
      const key = node.fields.size === 0 ? undefined : unescapeText(text, offset + 1, keyEnd);
      offset = skipSpace(text, keyEnd + 1, end);
      if (offset >= end || text[offset] !== COLON) continue;
      offset = skipSpace(text, offset + 1, end);
      const child = key === undefined ? undefined : node.fields.get(key);
      offset = child === undefined ? this.#skipValue(offset) : this.#visitValue(child, offset);
    }
    return offset;
  }

  /** Starts after the opening bracket and returns the offset past the array. */
  #walkArray(node: PathNode, start: number): number {
    const text = this.#text;
    const end = this.#end;
    let offset = skipSpace(text, start, end);
    for (let index = 0; offset < end && this.#missingValueCount > 0; index++) {
      if (text[offset] === CLOSE_ARRAY) return offset + 1;
      const child = node.elements.get(index);
      // A malformed element is not an error, but the rest of the array is skipped.
      if (child !== undefined && child.targets.length > 0 && !this.#isValue(offset)) {
        return this.#skipValue(start - 1);
      }
      const next = child === undefined ? this.#skipValue(offset) : this.#visitValue(child, offset);
      // An unchanged offset means an unquoted token, which has not been skipped yet.
      offset = skipSpace(text, next === offset ? tokenEnd(text, offset, end) : next, end);
      if (text[offset] === CLOSE_ARRAY) return offset + 1;
      if (text[offset] !== COMMA) return end;
      offset = skipSpace(text, offset + 1, end);
    }
    return offset;
  }

  /** Returns the offset past the value, or `offset` if it is not a string, object or array. */
  #visitValue(node: PathNode, offset: number): number {
    const isWanted = node.targets.some((target) => this.#values[target] === undefined);
    if (offset >= this.#end) {
      if (isWanted) this.#fail(JSON_ERROR_DETAILS.malformed);
      return offset;
    }
    if (isWanted) this.#capture(node.targets, offset);
    const first = this.#text[offset];
    if (first === OPEN_OBJECT && node.fields.size > 0) return this.#walkObject(node, offset + 1);
    if (first === OPEN_ARRAY && node.elements.size > 0) return this.#walkArray(node, offset + 1);
    return this.#skipValue(offset);
  }

  #isValue(offset: number): boolean {
    const first = this.#text[offset];
    if (first === QUOTE) return stringEnd(this.#text, offset + 1, this.#end) !== UNTERMINATED;
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      return findContainerEnd(this.#text, offset, this.#end) >= 0;
    }
    return tokenKind(this.#text, offset, tokenEnd(this.#text, offset, this.#end)) !== TOKEN_UNKNOWN;
  }

  /**
   * Returns the offset past a string, object or array. For other values it returns `offset`, and the
   * caller skips them.
   */
  #skipValue(offset: number): number {
    if (offset >= this.#end) return offset;
    const first = this.#text[offset];
    if (first === QUOTE) {
      const closingQuote = stringEnd(this.#text, offset + 1, this.#end);
      if (closingQuote === UNTERMINATED) return this.#end;
      return quoteOffset(closingQuote) + 1;
    }
    if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) return offset;
    const valueEnd = findContainerEnd(this.#text, offset, this.#end);
    return valueEnd < 0 ? this.#end : valueEnd;
  }

  #capture(targets: readonly number[], offset: number): void {
    const value = this.#readValue(offset);
    for (const target of targets) {
      if (this.#values[target] !== undefined) continue;
      // A malformed value counts as found, so later values at the same path are ignored.
      this.#values[target] = value;
      this.#missingValueCount--;
    }
  }

  /** Decodes a label value. A malformed value is empty and sets the row's error. */
  #readValue(offset: number): string {
    const text = this.#text;
    const end = this.#end;
    const first = text[offset];
    if (first === QUOTE) {
      const closingQuote = stringEnd(text, offset + 1, end);
      if (closingQuote === UNTERMINATED) return this.#fail(JSON_ERROR_DETAILS.string);
      const hasEscapes = closingQuote < 0;
      if (!hasEscapes) return decodeSanitized(text, offset + 1, closingQuote);
      return sanitizeText(unescapeText(text, offset + 1, quoteOffset(closingQuote)) ?? "");
    }
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      const valueEnd = findContainerEnd(text, offset, end);
      const isObject = first === OPEN_OBJECT;
      if (valueEnd < 0)
        return this.#fail(isObject ? JSON_ERROR_DETAILS.object : JSON_ERROR_DETAILS.array);
      // Both keep their JSON text, but escapes are decoded only in an array.
      return isObject
        ? decodeSanitized(text, offset, valueEnd)
        : sanitizeText(unescapeText(text, offset, valueEnd) ?? "");
    }
    const valueEnd = tokenEnd(text, offset, end);
    const kind = tokenKind(text, offset, valueEnd);
    if (kind === TOKEN_UNKNOWN) return this.#fail(JSON_ERROR_DETAILS.unknown);
    return kind === TOKEN_NULL ? "" : decodeSanitized(text, offset, valueEnd);
  }

  #fail(details: string): string {
    this.#labels.fail(JSON_ERROR, details);
    return "";
  }
}

function createNode(): PathNode {
  return { fields: new Map(), elements: new Map(), targets: [] };
}

function insertPath(root: PathNode, path: readonly PathStep[]): PathNode {
  let node = root;
  for (const step of path) {
    const existing = typeof step === "number" ? node.elements.get(step) : node.fields.get(step);
    const next = existing ?? createNode();
    if (typeof step === "number") node.elements.set(step, next);
    else node.fields.set(step, next);
    node = next;
  }
  return node;
}

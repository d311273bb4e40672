/**
 * Records what the JSON scanner finds in indexed lines: each line's values and its "shape" (its
 * paths, their types and any parse error). A line that cannot be described exactly gets no shape, and
 * queries parse it themselves.
 */

import {
  ACTION,
  ADDRESS_MASK,
  createCallerId,
  HAS_ESCAPES,
  ID_SHIFT,
  IRREGULAR,
  IS_IRREGULAR,
  type KeySelector,
  MEMBER,
  MEMBER_WORDS,
  TYPE_MASK,
} from "../../lib/bytes/field-scanner.ts";
import { JSON_OUTCOMES } from "../../logql/stages/json-scan.ts";
import { unescapeText } from "../../logql/stages/json-unescape.ts";
import type { JsonShape } from "../../ports/chunk-index.ts";
import { JSON_ESCAPES, UNESCAPED, VERBATIM } from "./column-builder.ts";
import { LIST_ITEMS, LIST_TAG, type LineKernel } from "./line-kernel.ts";
import type { RowCopier } from "./row-lists.ts";
import {
  type FieldColumns,
  MAX_KEY_BYTES,
  MAX_KEYS,
  NO_SHAPE,
  type ParsedFields,
  ShapesBuilder,
} from "./shapes.ts";

/** By the type of a member. */
const TYPES = ["scalar", "scalar", "null", "object", "array"] as const;

/** A sequence of nested keys that has occurred in some line. */
interface Path {
  readonly keys: readonly string[];
  /** The field number for each of TYPES, or -1. */
  readonly fields: number[];
  /** The last row that contained this path, used to detect duplicate keys. */
  lastRow: number;
}

/**
 * Takes the lines of one row group. For example, `{"a":{"b":1}}` has the shape "object `a`, scalar
 * `a.b`", and its value 1 goes into the column `a_b`.
 */
export class JsonShapes implements KeySelector {
  readonly callerId = createCallerId();
  readonly shapes: ShapesBuilder<JsonShape>;
  readonly #columns: FieldColumns;
  readonly #paths: Path[] = [];
  /** Path IDs by decoded path, since differently escaped keys can denote the same path. */
  readonly #pathIds = new Map<string, number>();

  constructor(columns: FieldColumns) {
    this.#columns = columns;
    this.shapes = new ShapesBuilder<JsonShape>(columns, JSON_OUTCOMES);
  }

  get isFull(): boolean {
    return this.#paths.length === MAX_KEYS || this.shapes.isFull;
  }

  selectKey(bytes: Uint8Array, parent: number | undefined): number {
    const key = unescapeText(bytes, 0, bytes.length)!;
    const outerKeys = parent === undefined ? [] : this.#paths[parent]!.keys;
    // U+FFFD may stand for any invalid byte, so such a key has no exact path.
    const id = key.includes("\ufffd") ? -1 : this.#internPath([...outerKeys, key]);
    return id < 0 ? ACTION.reject : (id << ID_SHIFT) | ACTION.reportAll | ACTION.enterObject;
  }

  /** Records the kernel's list of a line's members as the next row. */
  addRow({ words, view }: LineKernel, list: number): void {
    const outcome = words[list + LIST_TAG]!;
    const hasShape = outcome !== IRREGULAR && this.#addMembers(words, list);
    this.shapes.endRow(hasShape ? outcome : NO_SHAPE, view);
  }

  createCopier(source: ParsedFields<JsonShape>): RowCopier {
    return this.shapes.createCopier(source, ({ path, type }) => {
      const id = this.#internPath(path);
      return id < 0 ? -1 : this.#internField(this.#paths[id]!, type);
    });
  }

  #addMembers(words: Int32Array, list: number): boolean {
    const { shapes } = this;
    const { row } = shapes;
    for (let member = list + LIST_ITEMS; member < words[list]!; member += MEMBER_WORDS) {
      const path = this.#paths[words[member]! >> ID_SHIFT]!;
      if (path.lastRow === row) return false;
      path.lastRow = row;
      const type = words[member]! & TYPE_MASK;
      if (path.fields[type]! < 0) path.fields[type] = this.#internField(path, TYPES[type]!);
      const start = words[member + 1]!;
      const flaggedEnd = words[member + 2]!;
      // A string with an invalid escape parses as empty, and the column must know its empty values.
      const end = flaggedEnd & IS_IRREGULAR ? start : flaggedEnd & ADDRESS_MASK;
      const plainForm = type === MEMBER.array ? VERBATIM : UNESCAPED;
      const form = flaggedEnd & HAS_ESCAPES ? JSON_ESCAPES : plainForm;
      if (!shapes.addField(path.fields[type]!, start, end, form)) return false;
    }
    return true;
  }

  #internField({ keys, fields }: Path, type: (typeof TYPES)[number]): number {
    const index = TYPES.indexOf(type);
    if (fields[index]! < 0) {
      const column =
        type === "scalar" || type === "array" ? this.#columns.create(keys.join("_")) : -1;
      fields[index] = this.shapes.defineField({ path: keys, type, column });
    }
    return fields[index]!;
  }

  #internPath(keys: readonly string[]): number {
    const name = JSON.stringify(keys);
    const existing = this.#pathIds.get(name);
    if (existing !== undefined) return existing;
    // Limiting a path's length also limits its depth, so no path reaches the nesting limit of the
    // `json` stage.
    if (this.#paths.length === MAX_KEYS || name.length > MAX_KEY_BYTES) return -1;
    this.#pathIds.set(name, this.#paths.length);
    this.#paths.push({ keys, fields: TYPES.map(() => -1), lastRow: -1 });
    return this.#paths.length - 1;
  }
}

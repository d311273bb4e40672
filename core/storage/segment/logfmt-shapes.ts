/**
 * Records what the logfmt scanner finds in indexed lines: each line's values and its "shape" (its
 * keys). A line that cannot be described exactly gets no shape, and queries parse it themselves.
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
  MEMBER_WORDS,
} from "../../lib/bytes/field-scanner.ts";
import { decodeLogfmtKey } from "../../logql/stages/logfmt.ts";
import { LOGFMT_OUTCOMES } from "../../logql/stages/logfmt-scan.ts";
import type { LogfmtShape } from "../../ports/chunk-index.ts";
import { LOGFMT_ESCAPES, UNESCAPED } from "./column-builder.ts";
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

export class LogfmtShapes implements KeySelector {
  readonly callerId = createCallerId();
  readonly shapes: ShapesBuilder<LogfmtShape>;
  readonly #columns: FieldColumns;
  readonly #fieldsByName = new Map<string, number>();
  /** For each field, the last row that contained it, which detects duplicate keys. */
  readonly #lastRows: number[] = [];

  constructor(columns: FieldColumns) {
    this.#columns = columns;
    this.shapes = new ShapesBuilder<LogfmtShape>(columns, LOGFMT_OUTCOMES);
  }

  get isFull(): boolean {
    return this.#fieldsByName.size === MAX_KEYS || this.shapes.isFull;
  }

  selectKey(bytes: Uint8Array): number {
    const { name, isInvalid } = decodeLogfmtKey(bytes);
    const field =
      isInvalid || name === "" || name.length > MAX_KEY_BYTES ? -1 : this.#internField(name);
    return field < 0 ? ACTION.reject : (field << ID_SHIFT) | ACTION.reportAll;
  }

  /** Records the kernel's list of a line's pairs as the next row. */
  addRow({ words, view }: LineKernel, list: number): void {
    const outcome = words[list + LIST_TAG]!;
    const hasShape = outcome !== IRREGULAR && this.#addPairs(words, list);
    this.shapes.endRow(hasShape ? outcome : NO_SHAPE, view);
  }

  createCopier(source: ParsedFields<LogfmtShape>): RowCopier {
    return this.shapes.createCopier(source, ({ name }) => this.#internField(name));
  }

  #addPairs(words: Int32Array, list: number): boolean {
    const { shapes } = this;
    const { row } = shapes;
    for (let member = list + LIST_ITEMS; member < words[list]!; member += MEMBER_WORDS) {
      const field = words[member]! >> ID_SHIFT;
      const flaggedEnd = words[member + 2]!;
      if (this.#lastRows[field] === row || flaggedEnd & IS_IRREGULAR) return false;
      this.#lastRows[field] = row;
      const form = flaggedEnd & HAS_ESCAPES ? LOGFMT_ESCAPES : UNESCAPED;
      if (!shapes.addField(field, words[member + 1]!, flaggedEnd & ADDRESS_MASK, form))
        return false;
    }
    return true;
  }

  #internField(name: string): number {
    const existing = this.#fieldsByName.get(name);
    if (existing !== undefined || this.#fieldsByName.size === MAX_KEYS) return existing ?? -1;
    this.#fieldsByName.set(name, this.#lastRows.push(-1) - 1);
    return this.shapes.defineField({ name, column: this.#columns.create(name) });
  }
}

/**
 * Records the fields that one parser (JSON or logfmt) finds in indexed log lines, so that queries
 * need not parse the lines again.
 *
 * A line's "shape" is its list of fields plus its "variant": the outcome of parsing, such as an
 * error. For example, `a=1 b=2` and `a=3 b=4` have the same shape. There are few distinct shapes,
 * so a line stores only the number (code) of its shape, and its values go into one column per
 * field. A line without a shape is left for queries to parse.
 */

import { IntList } from "../../lib/bytes/int-list.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { Codes, Shapes } from "../../ports/chunk-index.ts";
import { joinPlanes, splitPlanes } from "./byte-planes.ts";
import { unknownColumn } from "./column.ts";
import { ColumnBuilder, ValueCopier, type ValueDictionary } from "./column-builder.ts";
import type { RowCopier, RowLists } from "./row-lists.ts";
import { NO_SHAPE_CODE, ShapeTable } from "./shape-table.ts";

/** Limits per row group and parser. A line that would exceed one has no shape. */
export const MAX_KEYS = 4096;
export const MAX_KEY_BYTES = 256;
const MAX_LINE_FIELDS = 1024;

/** What a parser passes to `endRow` in place of a variant if the line has no shape. */
export const NO_SHAPE = -1;

export interface AnyShape {
  readonly fields: readonly { readonly column: number }[];
}

/** The field columns of a row group, numbered across both parsers. */
export class FieldColumns {
  readonly names: string[] = [];
  readonly builders: ColumnBuilder[] = [];

  /**
   * Creates a column and returns its number. The name is used only to order the segment's sections.
   */
  create(name: string): number {
    this.names.push(name);
    return this.builders.push(new ColumnBuilder()) - 1;
  }
}

/**
 * The JSON form of the shapes. Each shape combines a variant (its properties other than `fields`,
 * such as a parse error) with a list of fields.
 */
interface StoredShapes {
  readonly variants: readonly object[];
  readonly fields: readonly object[];
  /**
   * Entry i describes shape code i + 1: an index into `variants`, followed by indexes into
   * `fields`.
   */
  readonly shapes: readonly (readonly number[])[];
  /** The shapes whose rows have the fields in any order. */
  readonly unorderedCodes?: readonly number[];
  /** An optional hint; see FORMAT.md. */
  readonly columnsWithEmptyValues?: readonly number[];
}

/** The shapes and values of a row group that is being copied. */
export interface ParsedFields<Shape extends AnyShape> extends StoredShapes {
  readonly fields: readonly Shape["fields"][number][];
  /** The shape code of each row. */
  readonly codes: Codes;
  /** For each row, one column code for each field of its shape. */
  readonly values: RowLists;
  /** The values of each field that has a column. */
  readonly dictionaries: readonly (ValueDictionary | undefined)[];
}

/** How the rows with one shape are copied: their new shape code, and a copier for each field. */
interface ShapeCopier {
  readonly code: number;
  readonly values: readonly (ValueCopier | undefined)[];
}

const NO_SHAPE_COPIER: ShapeCopier = { code: NO_SHAPE_CODE, values: [] };

/**
 * A parser calls `defineField` once for each distinct field. For each line it calls `addField` per
 * value, and then `endRow`. The result comes from `encode`.
 */
export class ShapesBuilder<Shape extends AnyShape> {
  readonly #columns: FieldColumns;
  readonly #variants: readonly Omit<Shape, "fields">[];
  readonly #fields: Shape["fields"][number][] = [];
  readonly #fieldColumns: (ColumnBuilder | undefined)[] = [];
  readonly #table = new ShapeTable();
  readonly #codes = new IntList();
  /**
   * The current line. `#currentShape` holds its variant in slot 0, followed by its field numbers.
   * For the field in slot i, `#values` holds the value's start, end and escape form from `3 * i`.
   */
  readonly #currentShape = new Uint16Array(1 + MAX_LINE_FIELDS);
  readonly #values = new Int32Array(3 * (1 + MAX_LINE_FIELDS));
  #currentShapeLength = 1;

  constructor(columns: FieldColumns, variants: readonly Omit<Shape, "fields">[]) {
    this.#columns = columns;
    this.#variants = variants;
  }

  /** The number of the current row. */
  get row(): number {
    return this.#codes.length;
  }

  get isFull(): boolean {
    return this.#table.isFull;
  }

  defineField(field: Shape["fields"][number]): number {
    this.#fieldColumns.push(this.#columns.builders[field.column]);
    return this.#fields.push(field) - 1;
  }

  /**
   * Adds a field whose value is at [start, end) to the current line. `form` says how the value is
   * escaped. Returns false if the line has too many fields.
   */
  addField(field: number, start: number, end: number, form: number): boolean {
    const slot = this.#currentShapeLength++;
    if (slot > MAX_LINE_FIELDS) return false;
    this.#currentShape[slot] = field;
    this.#values[3 * slot] = start;
    this.#values[3 * slot + 1] = end;
    this.#values[3 * slot + 2] = form;
    return true;
  }

  /** Finishes the current line and stores its values. */
  endRow(variant: number, text: DataView): void {
    const { row } = this;
    const shape = this.#currentShape;
    const length = this.#currentShapeLength;
    const values = this.#values;
    this.#currentShapeLength = 1;
    shape[0] = variant;
    const code = variant === NO_SHAPE ? NO_SHAPE_CODE : this.#table.intern(shape, length, false, 1);
    this.#codes.push(code);
    if (code === NO_SHAPE_CODE) return;
    for (let slot = 1, index = 3; slot < length; slot++, index += 3) {
      const column = this.#fieldColumns[shape[slot]!];
      column?.add(row, column.intern(text, values[index]!, values[index + 1]!, values[index + 2]!));
    }
  }

  /**
   * Prepares to append rows of `source`. `internField` returns this builder's number for a field of
   * the source, or -1 if there is no room for it.
   */
  createCopier(
    source: ParsedFields<Shape>,
    internField: (field: Shape["fields"][number]) => number,
  ): RowCopier {
    const valueCopiers = new Map<number, ValueCopier>();
    // In a stored segment, an array may lack a column.
    const getValueCopier = (sourceField: number, column: ColumnBuilder) =>
      valueCopiers.getOrInsertComputed(
        sourceField,
        () => new ValueCopier(source.dictionaries[sourceField] ?? unknownColumn(0), column),
      );
    const unordered = new Set(source.unorderedCodes);
    const ownFields: (number | undefined)[] = source.fields.map(() => undefined);
    let rowsByCode: Int32Array | undefined;
    const createShapeCopier = (sourceCode: number): ShapeCopier => {
      const [variant, ...sourceFields] = source.shapes[sourceCode - 1]!;
      for (const field of sourceFields) ownFields[field] ??= internField(source.fields[field]!);
      const fields = sourceFields.map((field) => ownFields[field]!);
      if (fields.includes(-1)) return NO_SHAPE_COPIER;
      if (this.isFull) rowsByCode ??= countCodes(source);
      this.#currentShape.set([variant!, ...fields]);
      const code = this.#table.intern(
        this.#currentShape,
        1 + fields.length,
        unordered.has(sourceCode),
        rowsByCode?.[sourceCode] ?? 1,
      );
      if (code === NO_SHAPE_CODE) return NO_SHAPE_COPIER;
      const values = fields.map((field, slot) => {
        const column = this.#fieldColumns[field];
        return column && getValueCopier(sourceFields[slot]!, column);
      });
      return { code, values };
    };
    const shapeCopiers = [NO_SHAPE_COPIER, ...source.shapes.map(() => undefined)];
    return (first, end) => {
      const { items, ends } = source.values;
      for (let row = first; row < end; row++) {
        const sourceCode = source.codes[row]!;
        shapeCopiers[sourceCode] ??= createShapeCopier(sourceCode);
        this.#copyRow(shapeCopiers[sourceCode], items, ends[row - 1] ?? 0);
      }
    };
  }

  #copyRow({ code, values }: ShapeCopier, valueCodes: Codes, start: number): void {
    const { row } = this;
    for (let slot = 0; slot < values.length; slot++)
      values[slot]?.add(row, valueCodes[start + slot]!);
    this.#codes.push(code);
  }

  #listColumnsWithEmptyValues(): number[] {
    return this.#fields
      .filter((_, field) => this.#fieldColumns[field]?.hasEmptyValue)
      .map(({ column }) => column);
  }

  encode(): Uint8Array[] {
    const stored: StoredShapes = {
      variants: this.#variants,
      fields: this.#fields,
      shapes: this.#table.shapes,
      columnsWithEmptyValues: this.#listColumnsWithEmptyValues(),
    };
    const codes = this.#codes.view();
    const { unorderedCodes } = this.#table;
    if (unorderedCodes.length === 0) return [utf8(JSON.stringify(stored)), ...splitPlanes(codes)];
    // The format reserves the first planes of such a section.
    return [
      utf8(JSON.stringify({ ...stored, unorderedCodes })),
      ...splitPlanes(new Int32Array(0)),
      ...splitPlanes(codes),
    ];
  }
}

function countCodes({ shapes, codes }: ParsedFields<AnyShape>): Int32Array {
  const counts = new Int32Array(1 + shapes.length);
  for (const code of codes) counts[code]!++;
  return counts;
}

/** The inverse of `ShapesBuilder.encode`. */
export function decodeShapes<Shape>(parts: readonly Uint8Array[], rows: number): Shapes<Shape> {
  return expandShapes(parseStoredShapes(parts, rows));
}

export function parseStoredShapes(
  parts: readonly Uint8Array[],
  rows: number,
): StoredShapes & { readonly codes: Codes } {
  const stored: StoredShapes = JSON.parse(fromUtf8(parts[0]!));
  return { ...stored, codes: joinPlanes(parts, stored.unorderedCodes === undefined ? 1 : 5, rows) };
}

/** Turns the numeric descriptions of shapes into objects, indexed by shape code. */
function expandShapes<Shape>(stored: StoredShapes & { readonly codes: Codes }): Shapes<Shape> {
  const { variants, fields, shapes, codes, columnsWithEmptyValues } = stored;
  const decoded = shapes.map(
    (list) =>
      ({ ...variants[list[0]!], fields: list.slice(1).map((field) => fields[field]) }) as Shape,
  );
  for (const code of stored.unorderedCodes ?? [])
    decoded[code - 1] = { ...decoded[code - 1]!, isUnordered: true };
  return { codes, shapes: [undefined, ...decoded], columnsWithEmptyValues };
}

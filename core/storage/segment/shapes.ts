/**
 * Records what one parser (JSON or logfmt) finds in each log line of an index segment's row group.
 * A line's "shape" is its list of fields, without their values, plus a "variant": the outcome of
 * parsing, such as an error. Lines share few shapes, so each row stores only a shape code, and the
 * values go into one column per field. Code 0 means that queries must parse the line themselves.
 *
 * A parser calls `defineField` once for each distinct field. For each line it calls `addField` per
 * value, and then `endRow`.
 */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { Shapes } from "../../ports/chunk-index.ts";
import { joinPlanes, splitPlanes } from "./byte-planes.ts";
import { ColumnBuilder } from "./column-builder.ts";
import { IntList } from "./int-list.ts";
import { Interner } from "./interner.ts";

/** Limits per row group and parser. A line that would exceed one has no shape. */
export const MAX_KEYS = 4096;
export const MAX_KEY_BYTES = 256;
const MAX_LINE_FIELDS = 1024;
const MAX_TOTAL_FIELDS = 1 << 17;

const NO_SHAPE = 0;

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
}

export class ShapesBuilder<
  Shape extends { readonly fields: readonly { readonly column: number }[] },
> {
  readonly #columns: FieldColumns;
  readonly #variants: readonly Omit<Shape, "fields">[];
  readonly #fields: Shape["fields"][number][] = [];
  readonly #fieldColumns: (ColumnBuilder | undefined)[] = [];
  readonly #shapes: number[][] = [];
  readonly #interner = new Interner();
  readonly #codes = new IntList();
  #totalFields = 0;
  /**
   * The current line. `#currentShape` holds its variant in slot 0, followed by its field numbers.
   * For the field in slot i, `#values` holds the value's start, end and escape form from `3 * i`.
   */
  readonly #currentShape = new Uint16Array(1 + MAX_LINE_FIELDS);
  readonly #currentShapeView = new DataView(this.#currentShape.buffer);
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
    return this.#totalFields >= MAX_TOTAL_FIELDS;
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
    const at = this.#currentShapeLength++;
    if (at > MAX_LINE_FIELDS) return false;
    this.#currentShape[at] = field;
    this.#values[3 * at] = start;
    this.#values[3 * at + 1] = end;
    this.#values[3 * at + 2] = form;
    return true;
  }

  /**
   * Finishes the current line and stores its values. A negative variant means that the line has no
   * shape.
   */
  endRow(variant: number, text: DataView): void {
    const { row } = this;
    const code = variant < 0 ? NO_SHAPE : this.#internShape(variant);
    const values = this.#values;
    for (let at = 1; code !== NO_SHAPE && at < this.#currentShapeLength; at++) {
      const column = this.#fieldColumns[this.#currentShape[at]!];
      column?.add(
        row,
        column.intern(text, values[3 * at]!, values[3 * at + 1]!, values[3 * at + 2]!),
      );
    }
    this.#codes.push(code);
    this.#currentShapeLength = 1;
  }

  #internShape(variant: number): number {
    this.#currentShape[0] = variant;
    const id = this.#interner.intern(this.#currentShapeView, 0, 2 * this.#currentShapeLength, 0);
    if (id < this.#shapes.length) return id + 1;
    if (this.isFull) return NO_SHAPE;
    this.#totalFields += this.#currentShapeLength;
    return this.#shapes.push(Array.from(this.#currentShape.subarray(0, this.#currentShapeLength)));
  }

  encode(): Uint8Array[] {
    const stored: StoredShapes = {
      variants: this.#variants,
      fields: this.#fields,
      shapes: this.#shapes,
    };
    return [utf8(JSON.stringify(stored)), ...splitPlanes(this.#codes.view())];
  }
}

export function decodeShapes<Shape>(parts: readonly Uint8Array[], rows: number): Shapes<Shape> {
  const { variants, fields, shapes } = JSON.parse(fromUtf8(parts[0]!)) as StoredShapes;
  const decoded = shapes.map(
    (list) =>
      ({ ...variants[list[0]!], fields: list.slice(1).map((field) => fields[field]) }) as Shape,
  );
  return { codes: joinPlanes(parts, 1, rows), shapes: [undefined, ...decoded] };
}

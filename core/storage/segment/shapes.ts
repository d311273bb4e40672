/**
 * Collects, encodes and decodes a row group's shapes for one parser. A shape is the list of fields
 * that the parser finds in a line.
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
  /** The current line: its variant and fields, and the start, end and form of each value. */
  readonly #line = new Uint16Array(1 + MAX_LINE_FIELDS);
  readonly #lineView = new DataView(this.#line.buffer);
  readonly #values = new Int32Array(3 * (1 + MAX_LINE_FIELDS));
  #size = 1;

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

  /** Adds a field to the current line. False if it has too many. */
  addField(field: number, start: number, end: number, form: number): boolean {
    const at = this.#size++;
    if (at > MAX_LINE_FIELDS) return false;
    this.#line[at] = field;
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
    const code = variant < 0 ? NO_SHAPE : this.#shapeCode(variant);
    const values = this.#values;
    for (let at = 1; code !== NO_SHAPE && at < this.#size; at++) {
      const column = this.#fieldColumns[this.#line[at]!];
      column?.add(
        row,
        column.intern(text, values[3 * at]!, values[3 * at + 1]!, values[3 * at + 2]!),
      );
    }
    this.#codes.push(code);
    this.#size = 1;
  }

  #shapeCode(variant: number): number {
    this.#line[0] = variant;
    const id = this.#interner.intern(this.#lineView, 0, 2 * this.#size, 0);
    if (id < this.#shapes.length) return id + 1;
    if (this.isFull) return NO_SHAPE;
    this.#totalFields += this.#size;
    return this.#shapes.push(Array.from(this.#line.subarray(0, this.#size)));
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

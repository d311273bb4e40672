/** Splits CSV text into records and copies their cells, with the SIMD kernels of kernels/csv.as. */
import { CSV_WASM } from "./kernels.gen.ts";
import { utf8 } from "./text.ts";
import { startKernel } from "./wasm-kernel.ts";

interface Exports {
  readonly memory: WebAssembly.Memory;
  readonly ENDS: { readonly value: number };
  readonly ENDS_MAX: { readonly value: number };
  readonly STARTS: { readonly value: number };
  readonly firstQuotedNewline: { readonly value: number };
  readonly TEXT: { readonly value: number };
  findEnds(start: number, end: number, separator: number): number;
  toBounds(start: number, count: number): void;
  copyRecords(first: number, count: number, output: number, size: number, capacity: number): number;
}

/** Which cells of a record become a JSON line. */
interface CellOptions {
  readonly separator: number;
  /** Whether tabs separate the cells of a record that has any. */
  readonly prefersTabs: boolean;
  readonly fields: readonly (readonly [name: string, column: number])[];
  /** The column of a JSON object whose members follow the fields, or -1. */
  readonly messageColumn: number;
  /** A record of such a size is irregular. */
  readonly headerSizes: readonly number[];
}

export interface CellPlan {
  readonly bytes: Uint8Array;
  /** A line takes at most `fixedBytes` more than so many copies of its record. */
  readonly copies: number;
  readonly fixedBytes: number;
}

/** The size of `Plan` in kernels/csv.as. */
const PLAN_BYTES = 36;

export function encodeCellPlan({
  separator,
  prefersTabs,
  fields,
  messageColumn,
  headerSizes,
}: CellOptions): CellPlan {
  const keys = fields.map(([name]) => utf8(`${JSON.stringify(name)}:"`));
  const keyBytes = keys.reduce((sum, key) => sum + key.length, 0);
  const copies = fields.length + 1;
  const fixedBytes = keyBytes + 3 * copies;
  const fieldList = PLAN_BYTES + 4 * headerSizes.length;
  const cellStarts = fieldList + 12 * fields.length;
  let size =
    cellStarts + 4 * (1 + Math.max(0, messageColumn, ...fields.map(([, column]) => column)));
  const bytes = new Uint8Array(size + keyBytes);
  const words = [separator, Number(prefersTabs), messageColumn, fixedBytes, copies];
  words.push(PLAN_BYTES, fieldList, cellStarts, size, ...headerSizes);
  for (const [index, key] of keys.entries()) {
    words.push(fields[index]![1], size, key.length);
    bytes.set(key, size);
    size += key.length;
  }
  bytes.set(new Uint8Array(Int32Array.from(words).buffer));
  return { bytes, copies, fixedBytes };
}

const PAGE_BYTES = 1 << 16;
/** The kernels read and write whole blocks, and so may pass the end of the text or the output. */
const PADDING_BYTES = 64;
const NEWLINE = 0x0a;

/** Null if the runtime does not compile WebAssembly. */
let instance: Exports | null | undefined;

/** A copy of a text in the kernels' memory. It is valid until the next one is loaded. */
export class CsvText {
  /** The bounds of some records. `reserveOutput` replaces the views. */
  starts: Uint32Array = new Uint32Array(0);
  ends: Uint32Array = new Uint32Array(0);
  readonly #kernel: Exports;
  readonly #size: number;
  readonly #outputAddress: number;
  #output: Uint8Array = new Uint8Array(0);

  /** Returns undefined if there is no kernel. */
  static load(text: Uint8Array): CsvText | undefined {
    if (instance === undefined)
      instance = (startKernel(CSV_WASM) as unknown as Exports | undefined) ?? null;
    return instance === null ? undefined : new CsvText(instance, text);
  }

  private constructor(kernel: Exports, text: Uint8Array) {
    this.#kernel = kernel;
    this.#size = text.length;
    this.#outputAddress = kernel.TEXT.value + text.length + PADDING_BYTES;
    const copy = new Uint8Array(
      this.reserveOutput(0).buffer,
      kernel.TEXT.value,
      text.length + PADDING_BYTES,
    );
    copy.fill(NEWLINE, text.length).set(text);
  }

  /**
   * Returns some records from `start` on, and the offset after them. Returns undefined if the first is
   * incomplete or irregular.
   */
  findRecords(start: number, separator: number) {
    const { findEnds, toBounds, firstQuotedNewline } = this.#kernel;
    const { starts, ends } = this;
    const count = findEnds(start, this.#size, separator);
    if (count === 0) return undefined;
    const next = ends[count - 1]! + 1;
    toBounds(start, count);
    return { starts, ends, count, next, areSingleLines: firstQuotedNewline.value >= next };
  }

  /** Returns the output of `copyRecords`, which keeps its content. Earlier views become invalid. */
  reserveOutput(bytes: number): Uint8Array {
    if (bytes + PADDING_BYTES <= this.#output.length) return this.#output;
    const { memory, STARTS, ENDS, ENDS_MAX } = this.#kernel;
    const missing = this.#outputAddress + bytes + PADDING_BYTES - memory.buffer.byteLength;
    if (missing > 0) memory.grow(Math.ceil((missing + bytes) / PAGE_BYTES));
    this.starts = new Uint32Array(memory.buffer, STARTS.value, ENDS_MAX.value);
    this.ends = new Uint32Array(memory.buffer, ENDS.value, ENDS_MAX.value);
    this.#output = new Uint8Array(memory.buffer, this.#outputAddress);
    return this.#output;
  }

  /**
   * Appends a JSON line for each record in `starts` and `ends`, which then hold the line's bounds. The
   * output has `size` bytes, and starts with the plan. Returns the row at which it stopped, which is
   * `first` only if that record is irregular.
   */
  copyRecords(
    { copies, fixedBytes }: CellPlan,
    first: number,
    count: number,
    size: number,
  ): number {
    const maxBytes = fixedBytes + copies * (this.ends[first]! - this.starts[first]!);
    const capacity = this.reserveOutput(size + maxBytes).length - PADDING_BYTES;
    return this.#kernel.copyRecords(first, count, this.#outputAddress, size, capacity);
  }
}

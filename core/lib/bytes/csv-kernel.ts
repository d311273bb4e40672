/** Follows the quotes of CSV text with the SIMD kernels of kernels/csv.as. */
import { CSV_WASM } from "./kernels.gen.ts";
import { startKernel } from "./wasm-kernel.ts";

interface Exports {
  readonly memory: WebAssembly.Memory;
  readonly ENDS: { readonly value: number };
  readonly TEXT: { readonly value: number };
  findEnds(start: number, end: number, separator: number): number;
  unquote(start: number, end: number, separator: number, to: number): number;
}

const PAGE_BYTES = 1 << 16;
/** The kernels read and write whole blocks, and so may pass the end of the text or the output. */
const PADDING_BYTES = 32;
const NEWLINE = 0x0a;

/** Null if the runtime does not compile WebAssembly. */
let instance: Exports | null | undefined;

/** A copy of a text in the kernels' memory. It is valid until the next one is loaded. */
export class CsvText {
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

  /** Returns the ends of some records from `start` on: none if the first is incomplete or irregular. */
  findEnds(start: number, separator: number): Int32Array {
    const { memory, ENDS, findEnds } = this.#kernel;
    return new Int32Array(memory.buffer, ENDS.value, findEnds(start, this.#size, separator));
  }

  /** Returns the output of `unquote`, which keeps its content. Earlier views become invalid. */
  reserveOutput(bytes: number): Uint8Array {
    if (bytes + PADDING_BYTES <= this.#output.length) return this.#output;
    const { memory } = this.#kernel;
    const missing = this.#outputAddress + bytes + PADDING_BYTES - memory.buffer.byteLength;
    if (missing > 0) memory.grow(Math.ceil((missing + bytes) / PAGE_BYTES));
    this.#output = new Uint8Array(memory.buffer, this.#outputAddress);
    return this.#output;
  }

  /**
   * Writes the rest of a quoted cell to the output at `to`, and returns its size. Returns -1 unless
   * the cell is closed properly within the record that ends at `end`.
   */
  unquote(start: number, end: number, separator: number, to: number): number {
    return this.#kernel.unquote(start, end, separator, this.#outputAddress + to);
  }
}

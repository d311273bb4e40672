/** A block of a chunk in memory that takes no more rows. It has its payload until that is compressed, which may take a while. */
import { isTaken, returnBuffer } from "../bytes/spare.ts";
import type { Block } from "../model/block.ts";
import { assert } from "../model/errors.ts";
import type { Loan } from "../model/loan.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../ports/codecs.ts";
import type { BlockHandle, PackedRows } from "../ports/log-source.ts";
import { decodeBlock } from "./decode.ts";
import type { PackedBlock } from "./encode.ts";
import type { HeadBlock } from "./head.ts";
import type { WrittenFormat } from "./layout.ts";

/** What all blocks of a chunk have in common. */
export interface BlockForm {
  readonly format: WrittenFormat;
  readonly encoding: Encoding;
  readonly codecs: Codecs;
}

type Bounds = Omit<PackedBlock, "packed">;

/** A payload that waits to be compressed. */
interface Unpacked {
  /** Whose memory it is, unless a reader was given it. */
  head: HeadBlock | undefined;
  /** Told the size that it has come to. */
  readonly done: (size: number) => void;
  packing?: Promise<void> | undefined;
}

export class CutBlock {
  readonly rows: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly uncompressedSize: number;
  readonly #form: BlockForm;
  #bytes: Uint8Array;
  #unpacked: Unpacked | undefined;
  /** Whose the packed bytes are: a reader without a loan may have them for good. */
  #keeping: "own" | "given away" | "returned" = "own";

  /** The bytes are compressed already, unless `unpacked` is given. */
  constructor(bounds: Bounds, bytes: Uint8Array, form: BlockForm, unpacked?: Unpacked) {
    this.rows = bounds.rows;
    this.minTime = bounds.minTime;
    this.maxTime = bounds.maxTime;
    this.uncompressedSize = bounds.uncompressedSize;
    this.#form = form;
    this.#bytes = bytes;
    this.#unpacked = unpacked;
  }

  get isPacked(): boolean {
    return this.#unpacked === undefined;
  }

  /** Compresses the payload, again after a failure. A promise while that is under way. */
  pack(): Promise<void> | undefined {
    const unpacked = this.#unpacked;
    if (unpacked === undefined || unpacked.packing !== undefined) return unpacked?.packing;
    const done = (packed: Uint8Array) => {
      // What is stored as it is would keep the whole buffer of the head alive.
      this.#bytes = packed.buffer === this.#bytes.buffer ? packed.slice() : packed;
      this.#unpacked = undefined;
      unpacked.done(this.#bytes.length);
      unpacked.head?.release();
    };
    const packed = this.#form.codecs.compress(this.#form.encoding, this.#bytes);
    if (!(packed instanceof Promise)) return void done(packed);
    unpacked.packing = packed.then(done).finally(() => {
      unpacked.packing = undefined;
    });
    // A failure is seen by whoever settles or closes; until then the payload is still here.
    unpacked.packing.catch(() => {});
    return unpacked.packing;
  }

  packed(): PackedBlock {
    assert(this.isPacked, "a block is still being compressed");
    assert(this.#keeping !== "returned", "a block has left memory");
    const { rows, minTime, maxTime, uncompressedSize } = this;
    return { rows, minTime, maxTime, uncompressedSize, packed: this.#bytes };
  }

  /**
   * It can be read while the loan lasts, or for good. `symbols` are those that it was written with: a chunk that is put in order
   * numbers them anew.
   */
  handle(symbols: readonly string[], loan?: Loan): BlockHandle {
    assert(this.#keeping !== "returned", "a block has left memory");
    // Bytes that are yet to come cannot be lent.
    if (!this.isPacked || !loan?.add(this.#bytes)) this.#keeping = "given away";
    const { minTime, maxTime, rows, uncompressedSize: bytes } = this;
    return {
      minTime,
      maxTime,
      rows,
      bytes,
      read: () => this.read(symbols),
      content: () => this.#content(symbols),
    };
  }

  read(symbols: readonly string[]): Block | Promise<Block> {
    const { packed, ...rest } = this.#content(symbols);
    return decodeBlock(packed, this, { ...rest, codecs: this.#form.codecs });
  }

  /** Its buffer is for another block from now on, or when the last loan ends. Nobody may ask for a handle afterwards. */
  release(): void {
    // Until it is packed its bytes are the head's, which returns them itself.
    if (this.#keeping === "own" && this.isPacked && isTaken(this.#bytes)) returnBuffer(this.#bytes);
    this.#keeping = "returned";
  }

  #content(symbols: readonly string[]): PackedRows {
    const { format, encoding } = this.#form;
    if (this.#unpacked !== undefined) this.#unpacked.head = undefined;
    return {
      packed: this.#bytes,
      format,
      encoding: this.isPacked ? encoding : ENCODINGS.none,
      symbols,
    };
  }
}

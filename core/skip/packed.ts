/** A section of a skip file: compressed by itself, so that a query unpacks what it needs and no more. */
import type { ByteCursor } from "../bytes/cursor.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import { Corrupt, Unavailable } from "../model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../ports/codecs.ts";

const UNPACKED_MAX = 256 << 20;
/** Fewer bytes gain nothing. */
const PACKED_MIN = 128;

/** Size unpacked, size packed, encoding, bytes; a single 0 for none. */
export async function writePacked(
  out: ByteWriter,
  bytes: Uint8Array | undefined,
  codecs: Codecs,
): Promise<void> {
  out.uvarint(bytes?.length ?? 0);
  if (bytes === undefined) return;
  const packed = await pack(bytes, codecs);
  out.uvarint(packed.bytes.length);
  out.u8(packed.encoding);
  out.raw(packed.bytes);
}

/** zstd where the runtime writes it, deflate elsewhere. */
async function pack(
  bytes: Uint8Array,
  codecs: Codecs,
): Promise<{ encoding: Encoding; bytes: Uint8Array }> {
  if (bytes.length < PACKED_MIN) return { encoding: ENCODINGS.none, bytes };
  try {
    return { encoding: ENCODINGS.zstd, bytes: await codecs.compress(ENCODINGS.zstd, bytes) };
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
    return { encoding: ENCODINGS.flate, bytes: await codecs.compress(ENCODINGS.flate, bytes) };
  }
}

export class Section {
  /** Unpacked; 0 for a section that is not there. */
  readonly size: number;
  readonly #encoding: Encoding = ENCODINGS.none;
  /** The file, and where the section lies in it. A file has dozens, and the collector stops the thread for each view that is kept. */
  readonly #file: Uint8Array;
  readonly #start: number = 0;
  readonly #end: number = 0;

  /** Throws Corrupt. */
  constructor(cursor: ByteCursor) {
    this.size = cursor.uvarint();
    this.#file = cursor.bytes;
    if (this.size > UNPACKED_MAX) throw new Corrupt(`skip file claims ${this.size} bytes`);
    if (this.size === 0) return;
    const size = cursor.uvarint();
    this.#encoding = cursor.u8() as Encoding;
    this.#start = cursor.at;
    cursor.skip(size);
    this.#end = cursor.at;
  }

  /** Anew each time, and no view of the file. Rejects with Corrupt, also when that has been released. */
  async unpack(codecs: Codecs): Promise<Uint8Array> {
    const options = { sizeMax: this.size, sizeHint: this.size };
    if (this.#file.length === 0) throw new Corrupt("skip file has left memory");
    // A copy: the file may be released meanwhile, and a section that is not compressed comes back as these very bytes.
    const bytes = new Uint8Array(this.#file.subarray(this.#start, this.#end));
    return await codecs.decompress(this.#encoding, bytes, options);
  }
}

/** A section that is decoded as a whole, and once. */
export class Packed<T> {
  readonly #section: Section;
  readonly #decode: (bytes: Uint8Array) => T;
  #value: Promise<T> | undefined;

  constructor(cursor: ByteCursor, decode: (bytes: Uint8Array) => T) {
    this.#section = new Section(cursor);
    this.#decode = decode;
  }

  get size(): number {
    return this.#section.size;
  }

  /** Bytes that `value` has yet to decode. */
  get unread(): number {
    return this.#value === undefined ? this.size : 0;
  }

  /** Rejects with Corrupt. */
  value(codecs: Codecs): Promise<T> {
    this.#value ??= this.#section.unpack(codecs).then(this.#decode);
    return this.#value;
  }
}

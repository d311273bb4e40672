/** A section of a row group that holds one byte string for each of the group's chunks. */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { splitPlanes, sumPlanes } from "./byte-planes.ts";

export class ChunkRecordsWriter {
  readonly #bytes = new ByteWriter();
  /** The leading 0 makes the running sums of these sizes the offsets of the records. */
  readonly #sizes = [0];

  get isEmpty(): boolean {
    return this.#bytes.size === 0;
  }

  add(record: Uint8Array): void {
    this.#bytes.raw(record);
    this.#sizes.push(record.length);
  }

  toParts(): Uint8Array[] {
    return [this.#bytes.view(), ...splitPlanes(Int32Array.from(this.#sizes))];
  }
}

export class ChunkRecords {
  readonly #bytes: Uint8Array;
  readonly #offsets: Uint32Array;

  constructor(parts: readonly Uint8Array[]) {
    this.#bytes = parts[0]!;
    this.#offsets = sumPlanes(parts, 1);
  }

  get memoryBytes(): number {
    return this.#bytes.length + this.#offsets.byteLength;
  }

  /** `ordinal` is the chunk's position in its row group. */
  get(ordinal: number): Uint8Array {
    return this.#bytes.subarray(this.#offsets[ordinal], this.#offsets[ordinal + 1]);
  }
}

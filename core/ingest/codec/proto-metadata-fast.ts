/**
 * Structured metadata as nearly all senders write it, with sizes of one byte:
 *
 *     1a size | 0a size name | 12 size value
 *
 * Most pairs repeat the pair at the same position in the entry before, or at least its name. A
 * comparison of bytes then replaces decoding the text and looking up its symbol.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import type { TextCache } from "../../lib/bytes/text-cache.ts";
import type { RowsBuilder } from "./rows-builder.ts";

const PAIR = 0x1a;
const NAME = 0x0a;
const VALUE = 0x12;
const POSITIONS = 128;

export class FastMetadataReader {
  readonly #body: Uint8Array;
  readonly #view: DataView;
  readonly #rows: RowsBuilder;
  readonly #texts: TextCache;
  /** Three numbers for each position: the offset of its last pair, and that pair's two symbols. */
  readonly #last: number[] = [];
  #cachedSlots = 0;

  constructor(body: Uint8Array, rows: RowsBuilder, texts: TextCache) {
    this.#body = body;
    this.#view = toDataView(body);
    this.#rows = rows;
    this.#texts = texts;
  }

  /** Symbols are numbered by stream. */
  startStream(): void {
    this.#cachedSlots = 0;
  }

  /**
   * Adds pairs to the next row while they have this layout. Returns the offset of the first other
   * field.
   */
  read(at: number, end: number): number {
    const body = this.#body;
    const last = this.#last;
    for (let slot = 0; slot < 3 * POSITIONS && end - at >= 8 && body[at] === PAIR; slot += 3) {
      const size = body[at + 1]!;
      const stop = at + 2 + size;
      if (size >= 0x80 || size < 6 || stop > end) break;
      const isRepeat = slot < this.#cachedSlots && this.#equals(last[slot]!, at, 2 + size);
      if (!isRepeat && !this.#decode(slot, at, stop)) break;
      this.#rows.symbolPair(last[slot + 1]!, last[slot + 2]!);
      at = stop;
    }
    return at;
  }

  /** Returns false if the pair has another layout or an empty value. */
  #decode(slot: number, at: number, stop: number): boolean {
    const body = this.#body;
    const last = this.#last;
    const nameEnd = at + 4 + body[at + 3]!;
    if (body[at + 2] !== NAME || nameEnd + 2 >= stop) return false;
    if (body[nameEnd] !== VALUE || nameEnd + 2 + body[nameEnd + 1]! !== stop) return false;
    // With its tag and size, and the value's tag.
    const nameSize = nameEnd - at - 1;
    const isSameName =
      slot < this.#cachedSlots && nameSize >= 4 && this.#equals(last[slot]! + 2, at + 2, nameSize);
    last[slot] = at;
    if (!isSameName)
      last[slot + 1] = this.#rows.nameSymbol(this.#texts.read(body, at + 4, nameEnd));
    last[slot + 2] = this.#rows.symbol(this.#texts.read(body, nameEnd + 2, stop));
    if (slot === this.#cachedSlots) this.#cachedSlots += 3;
    return true;
  }

  /** `size` is at least 4. */
  #equals(earlier: number, at: number, size: number): boolean {
    const view = this.#view;
    for (let offset = 0; offset < size - 4; offset += 4)
      if (view.getInt32(earlier + offset, true) !== view.getInt32(at + offset, true)) return false;
    return view.getInt32(earlier + size - 4, true) === view.getInt32(at + size - 4, true);
  }
}

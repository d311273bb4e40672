/**
 * The open block of a chunk. Rows are kept as the bytes of a block from the start, in the order they
 * came; so a block in time order, the usual case, is cut without touching a line again, and queries
 * see the head through views.
 *
 * Lines may come in any order. An entry that is here already is a duplicate and is left out; in format 3
 * no entry has metadata.
 */
import { copyBytes, grown, viewOf } from "../bytes/copy.ts";
import { compareTimes, lanesOf } from "../bytes/lanes.ts";
import { returnBuffer, takeBuffer } from "../bytes/spare.ts";
import { uvarintSize, writeUvarint, writeVarint64 } from "../bytes/varint.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import type { Loan } from "../model/loan.ts";
import { PAIR_SIZE, type WrittenFormat } from "./layout.ts";
import { Repeats } from "./repeats.ts";
import { NO_PAIRS, type Pairs } from "./same-entry.ts";
import { sortedByTime } from "./sort.ts";
import type { SymbolTable } from "./symbols.ts";

/** What the first row takes of memory, for a head that is known to fill. */
interface Room {
  readonly textSize: number;
  readonly rows: number;
  readonly pairs: number;
}

const ROOM_MIN: Room = { textSize: 256, rows: 4, pairs: 32 };

const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_TIMES: BigInt64Array = new BigInt64Array(0);
const NO_NUMBERS: Uint32Array = new Uint32Array(0);

/** Small buffers grow faster: allocating one costs more than the bytes that it may waste. */
function nextCapacity(length: number, itemBytes: number): number {
  return (length * itemBytes <= 1024 ? 4 : 2) * length;
}

export class HeadBlock {
  readonly #format: WrittenFormat;
  readonly #symbols: SymbolTable;
  readonly room: Room;

  #rows = 0;
  /** Bytes of lines, and eight a pair of metadata. */
  #size = 0;
  readonly #text: HeadText;
  #times = NO_TIMES;
  #lanes = NO_NUMBERS;
  #starts = NO_NUMBERS;
  #ends = NO_NUMBERS;
  /** Undefined until a row has metadata. */
  #pairs: HeadPairs | undefined;

  /** Rows of the first and the last time. */
  #earliest = 0;
  #latest = 0;
  #ascending = true;
  #repeats: Repeats | undefined;
  /** The last answer of block(), good until a row is appended. */
  #snapshot: Block | undefined;

  constructor(format: WrittenFormat, symbols: SymbolTable, room = ROOM_MIN) {
    this.#format = format;
    this.#symbols = symbols;
    this.room = room;
    this.#text = new HeadText(room.textSize);
  }

  get rows(): number {
    return this.#rows;
  }

  /** What a block of these rows is said to weigh: bytes of lines, and eight a pair of metadata. */
  get size(): number {
    return this.#size;
  }

  /** Bytes of the buffers. */
  get memoryBytes(): number {
    const columns = this.#starts.byteLength + this.#ends.byteLength + this.#times.byteLength;
    return this.#text.bytes.length + columns + (this.#pairs?.memoryBytes ?? 0);
  }

  /** A stream that filled one block most often fills the next with about as much. */
  get nextRoom(): Room {
    const more = (count: number) => Math.ceil(1.1 * count);
    return {
      textSize: more(this.#text.size),
      rows: more(this.#rows),
      pairs: more(this.#pairs?.count ?? 0),
    };
  }

  /** First time, Unix nanoseconds. Only of a head with rows. */
  get minTime(): bigint {
    return this.#times[this.#earliest]!;
  }

  get maxTime(): bigint {
    return this.#times[this.#latest]!;
  }

  /** Takes a copy of a row. Format 3 leaves its metadata out. */
  append(rows: Block, row: number): "appended" | "duplicate" {
    const here = this.#rows;
    if (here === this.#times.length) this.#growRows();
    const source = columnsOf(rows);
    const low = source.lanes[2 * row]!;
    const high = source.lanes[2 * row + 1]!;
    const lanes = this.#lanes;
    lanes[2 * here] = low;
    lanes[2 * here + 1] = high;
    const text = this.#text;
    const textSize = text.size;
    // Even a duplicate may move the text to a larger buffer.
    this.#snapshot = undefined;
    this.#starts[here] = text.writeRow(source.text, rows.starts[row]!, rows.ends[row]!, low, high);
    this.#ends[here] = text.size;
    const pairs =
      rows.metadata === undefined || this.#format < 4
        ? NO_PAIRS.pairs
        : this.#symbols.internRow(rows.metadata, row);

    // What is later than all cannot be a repetition.
    const order = here === 0 ? 1 : compareTimes(lanes, here, lanes, this.#latest);
    if (order <= 0 && this.#isDuplicate(here, order, pairs)) {
      text.size = textSize;
      return "duplicate";
    }
    this.#keep(here, order, pairs, this.#ends[here]! - this.#starts[here]!);
    return "appended";
  }

  /** The rows in time order. Text is shared, and stays as it is while more is appended: for good, or while the loan lasts. */
  block(loan?: Loan): Block {
    this.#text.show(loan);
    this.#snapshot ??= sortedByTime(this.#arrived());
    return this.#snapshot;
  }

  /** The bytes of a block of these rows, before compression. A view, unless rows came out of order. */
  payload(): Uint8Array {
    if (this.#ascending) return this.#text.written();
    const room = {
      textSize: this.#text.bytes.length,
      rows: this.#rows,
      pairs: this.#pairs?.count ?? 0,
    };
    const sorted = new HeadBlock(this.#format, this.#symbols, room);
    // Not `block`, which would keep the text from being released.
    const block = sortedByTime(this.#arrived());
    for (let row = 0; row < block.rows; row++) sorted.append(block, row);
    return sorted.payload();
  }

  /** Gives the memory of the text back, unless `block` has shown it to somebody for good. Its payload is void afterwards. */
  release(): void {
    this.#text.release();
  }

  /** The row is written; makes it count. */
  #keep(row: number, order: number, pairs: Uint32Array, lineSize: number): void {
    if (this.#format >= 4) this.#writePairs(row, pairs);
    if (order >= 0) this.#latest = row;
    else {
      this.#ascending = false;
      if (compareTimes(this.#lanes, row, this.#lanes, this.#earliest) < 0) this.#earliest = row;
    }
    this.#rows = row + 1;
    this.#size += lineSize + (PAIR_SIZE * pairs.length) / 2;
    if (this.#repeats?.isIndexing) this.#repeats.add(this.#columns(), row, this.#pairsOf(row));
  }

  #isDuplicate(row: number, order: number, interned: Uint32Array): boolean {
    const rows = { columns: this.#columns(), pairsOf: (other: number) => this.#pairsOf(other) };
    this.#repeats ??= new Repeats();
    const own = { symbols: this.#symbols.list, pairs: interned, start: 0, end: interned.length };
    return this.#repeats.has(rows, row, own, order === 0);
  }

  #pairsOf(row: number): Pairs {
    return this.#pairs?.of(row) ?? NO_PAIRS;
  }

  #columns() {
    return { lanes: this.#lanes, text: this.#text.bytes, starts: this.#starts, ends: this.#ends };
  }

  /** The rows as they came. */
  #arrived(): Block {
    const rows = this.#rows;
    const metadata = this.#pairs?.column(rows);
    return {
      rows,
      times: this.#times.subarray(0, rows),
      text: this.#text.written(),
      starts: this.#starts.subarray(0, rows),
      ends: this.#ends.subarray(0, rows),
      ...(metadata && { metadata }),
    };
  }

  #writePairs(row: number, pairs: Uint32Array): void {
    this.#text.writePairs(pairs);
    if (pairs.length > 0)
      this.#pairs ??= new HeadPairs(this.#symbols, { ...this.room, rows: this.#times.length });
    this.#pairs?.add(row, pairs);
  }

  #growRows(): void {
    const rows = Math.max(this.room.rows, nextCapacity(this.#times.length, 16));
    // One buffer for all: a collection of garbage stops the thread for a moment for each.
    const all = new Uint32Array(4 * rows);
    all.set(this.#lanes);
    all.set(this.#starts, 2 * rows);
    all.set(this.#ends, 3 * rows);
    this.#times = new BigInt64Array(all.buffer, 0, rows);
    this.#lanes = all.subarray(0, 2 * rows);
    this.#starts = all.subarray(2 * rows, 3 * rows);
    this.#ends = all.subarray(3 * rows);
  }
}

/** Views of the block that rows were appended from last: they come by the hundred, and a view costs more than a row. */
let last = { times: NO_TIMES, bytes: NO_BYTES, lanes: NO_NUMBERS, text: viewOf(NO_BYTES) };

function columnsOf({ times, text }: Block): { lanes: Uint32Array; text: DataView } {
  if (times !== last.times || text !== last.bytes) {
    const view = text === last.bytes ? last.text : viewOf(text);
    last = { times, bytes: text, lanes: lanesOf(times), text: view };
  }
  return last;
}

// The bytes of an open block, as FORMAT.md has them, and who may still look at their buffer.

const NO_VIEW = viewOf(NO_BYTES);
/** Of a row's time and length together. */
const VARINTS_MAX = 16;

class HeadText {
  /** The whole buffer. After it has grown it is another one, and views of the one before are void unless `show` keeps them. */
  bytes = NO_BYTES;
  /** Bytes written. Whoever sets it back takes back what came since. */
  size = 0;
  readonly #room: number;
  #view = NO_VIEW;
  /** Whether the buffer is not ours to return: somebody may have a view of it for good, or it is returned already. */
  #isGivenAway = false;

  /** `room` is taken with the first row. */
  constructor(room: number) {
    this.#room = room;
  }

  /** Time, length and line. Gives where the line starts. */
  writeRow(
    source: DataView,
    start: number,
    end: number,
    lowLane: number,
    highLane: number,
  ): number {
    const size = end - start;
    this.#reserve(size + VARINTS_MAX);
    const { bytes } = this;
    const at = writeUvarint(
      bytes,
      writeVarint64(bytes, this.size, lowLane | 0, highLane | 0),
      size,
    );
    copyBytes(source, start, end, this.#view, at);
    this.size = at + size;
    return at;
  }

  writePairs(pairs: Uint32Array): void {
    this.#reserve(pairsBytesMax(pairs));
    this.size = writePairs(this.bytes, this.size, pairs);
  }

  written(): Uint8Array {
    return this.bytes.subarray(0, this.size);
  }

  /** What is written stays as it is: while the loan lasts, or for good. */
  show(loan: Loan | undefined): void {
    if (!loan?.add(this.bytes)) this.#isGivenAway = true;
  }

  release(): void {
    if (!this.#isGivenAway) returnBuffer(this.bytes);
    // A second call would end a loan in its place.
    this.#isGivenAway = true;
  }

  #reserve(more: number): void {
    const end = this.size + more;
    if (end <= this.bytes.length) return;
    const bytes = takeBuffer(Math.max(end, nextCapacity(this.bytes.length, 1), this.#room));
    bytes.set(this.written());
    this.release();
    this.bytes = bytes;
    this.#view = viewOf(bytes);
    this.#isGivenAway = false;
  }
}

// Structured metadata of an open block in format 4: as a column for queries, and as the bytes behind each line.

/** Made for the first row that has metadata, and told of every row from then on. */
class HeadPairs {
  count = 0;
  readonly #symbols: SymbolTable;
  /** Both as in MetadataColumn. */
  #firsts: Uint32Array;
  #pairs: Uint32Array;

  constructor(symbols: SymbolTable, room: { rows: number; pairs: number }) {
    this.#symbols = symbols;
    this.#firsts = new Uint32Array(room.rows + 1);
    this.#pairs = new Uint32Array(2 * room.pairs);
  }

  get memoryBytes(): number {
    return this.#firsts.byteLength + this.#pairs.byteLength;
  }

  add(row: number, pairs: Uint32Array): void {
    const at = 2 * this.count;
    if (at + pairs.length > this.#pairs.length)
      this.#pairs = grown(
        this.#pairs,
        Math.max(at + pairs.length, nextCapacity(this.#pairs.length, 4)),
      );
    for (let index = 0; index < pairs.length; index++) this.#pairs[at + index] = pairs[index]!;
    this.count += pairs.length >> 1;
    if (row + 1 === this.#firsts.length)
      this.#firsts = grown(this.#firsts, nextCapacity(row + 1, 4));
    this.#firsts[row + 1] = this.count;
  }

  of(row: number): Pairs {
    const start = 2 * this.#firsts[row]!;
    const end = 2 * this.#firsts[row + 1]!;
    return { symbols: this.#symbols.list, pairs: this.#pairs, start, end };
  }

  /** Views, which stay as they are while more is added. */
  column(rows: number): MetadataColumn {
    return {
      symbols: this.#symbols.list,
      firsts: this.#firsts.subarray(0, rows + 1),
      pairs: this.#pairs.subarray(0, 2 * this.count),
    };
  }
}

/** Bytes that `writePairs` takes at most. */
function pairsBytesMax(pairs: Uint32Array): number {
  return 16 + 5 * pairs.length;
}

/** Size, count and symbols, as FORMAT.md has them. Gives where they end. */
function writePairs(text: Uint8Array, start: number, pairs: Uint32Array): number {
  const count = pairs.length >> 1;
  let size = uvarintSize(count);
  for (let index = 0; index < pairs.length; index++) size += uvarintSize(pairs[index]!);
  let at = writeUvarint(text, writeUvarint(text, start, size), count);
  for (let index = 0; index < pairs.length; index++) at = writeUvarint(text, at, pairs[index]!);
  return at;
}

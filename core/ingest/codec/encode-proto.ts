/**
 * Encodes streams as the protobuf message `logproto.PushRequest`, the body that Loki's push API and
 * its ingesters accept. It is the inverse of `decode-proto.ts`.
 *
 * A message starts with its size, so each stream is measured first. Its bytes are then written once.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import { uvarintSize } from "../../lib/bytes/varint.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { MetadataColumn } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes, type RowRange, rangeOf } from "../../model/row-range.ts";
import { TAG } from "./decode-proto.ts";

/**
 * The typical overhead of an entry. The buffer is presized because growing it dominates the cost.
 */
const ENTRY_OVERHEAD_BYTES = 24;
const PAIR_BYTES = 40;

/** Returns the encoded request, without Snappy compression. */
export function encodePush(streams: readonly PushStream[]): Uint8Array<ArrayBuffer> {
  let capacity = 0;
  for (const stream of streams) {
    const range = rangeOf(stream);
    capacity += stream.labelText.length + countLineBytes(stream) + PAIR_BYTES * countPairs(range);
    capacity += ENTRY_OVERHEAD_BYTES * (range.end - range.first + 1);
  }
  const out = new ByteWriter(capacity);
  const entries = new EntryWriter(out);
  for (const stream of streams) {
    const { labels, labelText } = stream;
    const rows = rangeOf(stream);
    const hash = getFingerprint(labels);
    out.u8(TAG.stream);
    out.uvarint(fieldSize(utf8Size(labelText)) + entries.measure(rows) + hashFieldSize(hash));
    out.u8(TAG.labels);
    out.string(labelText);
    entries.write(rows);
    if (hash === 0n) continue;
    out.u8(TAG.hash);
    out.uvarint64(hash);
  }
  return out.view();
}

function countPairs({ batch: { metadata }, first, end }: RowRange): number {
  return metadata === undefined ? 0 : metadata.pairStarts[end]! - metadata.pairStarts[first]!;
}

/** The size of a length-delimited field, including its tag. */
function fieldSize(contentSize: number): number {
  return 1 + uvarintSize(contentSize) + contentSize;
}

/** The pushes of a stream share one array of labels, which the label cache keeps. */
const HASHES = new WeakMap<Labels, bigint>();

function getFingerprint(labels: Labels): bigint {
  let hash = HASHES.get(labels);
  if (hash === undefined) HASHES.set(labels, (hash = fingerprint(labels)));
  return hash;
}

function hashFieldSize(hash: bigint): number {
  if (hash === 0n) return 0;
  let size = 10;
  while (hash < 1n << BigInt(7 * (size - 1))) size--;
  return 1 + size;
}

const SECOND = 1_000_000_000;

/** Writes the entries of one stream after another. Call `measure` and then `write` for each. */
class EntryWriter {
  readonly #out: ByteWriter;
  readonly #pairs: PairWriter;
  /** Three numbers for each row: the seconds and nanoseconds of its time, and its entry's size. */
  readonly #measured: number[] = [];

  constructor(out: ByteWriter) {
    this.#out = out;
    this.#pairs = new PairWriter(out);
  }

  /** Returns the size of all entries, including their tags. */
  measure({ batch, first, end }: RowRange): number {
    const { starts, ends, metadata } = batch;
    const measured = this.#measured;
    const halves = getViews(batch).lanes;
    if (metadata !== undefined) this.#pairs.useSymbols(metadata.symbols);
    let total = 0;
    for (let row = first, slot = 0; row < end; row++, slot += 3) {
      // This is long division in steps that stay below 2^53. `upper` is the time without its low 20
      // bits, which are then appended to the remainder. The high half is signed.
      const low = halves[2 * row]!;
      const upper = (halves[2 * row + 1]! | 0) * 4096 + (low >>> 20);
      const upperSeconds = Math.floor(upper / SECOND);
      const rest = (upper - upperSeconds * SECOND) * 0x100000 + (low & 0xfffff);
      const restSeconds = Math.floor(rest / SECOND);
      const seconds = upperSeconds * 0x100000 + restSeconds;
      const nanos = rest - restSeconds * SECOND;
      const lineSize = ends[row]! - starts[row]!;
      let size = 2 + timeSize(seconds, nanos) + (lineSize > 0 ? fieldSize(lineSize) : 0);
      if (metadata !== undefined) size += this.#pairs.measure(metadata, row);
      measured[slot] = seconds;
      measured[slot + 1] = nanos;
      measured[slot + 2] = size;
      total += fieldSize(size);
    }
    return total;
  }

  write({ batch, first, end }: RowRange): void {
    const { starts, ends, metadata } = batch;
    const { text } = getViews(batch);
    const out = this.#out;
    const measured = this.#measured;
    for (let row = first, slot = 0; row < end; row++, slot += 3) {
      out.u8(TAG.entry);
      out.uvarint(measured[slot + 2]!);
      writeTime(out, measured[slot]!, measured[slot + 1]!);
      if (ends[row]! > starts[row]!) {
        out.u8(TAG.line);
        out.uvarint(ends[row]! - starts[row]!);
        out.copy(text, starts[row]!, ends[row]!);
      }
      if (metadata !== undefined) this.#pairs.write(metadata, row);
    }
  }
}

function timeSize(seconds: number, nanos: number): number {
  const nanosSize = nanos === 0 ? 0 : 1 + uvarintSize(nanos);
  if (seconds === 0) return nanosSize;
  // A negative number takes ten bytes. The largest time has less than 2^35 seconds.
  return 1 + (seconds < 0 ? 10 : seconds >= 2 ** 28 ? 5 : uvarintSize(seconds)) + nanosSize;
}

function writeTime(out: ByteWriter, seconds: number, nanos: number): void {
  out.u8(TAG.timestamp);
  out.u8(timeSize(seconds, nanos));
  if (seconds !== 0) {
    out.u8(TAG.seconds);
    if (seconds > 0) out.uvarint(seconds);
    else out.uvarint64(BigInt(seconds));
  }
  if (nanos !== 0) {
    out.u8(TAG.nanos);
    out.uvarint(nanos);
  }
}

/** The numbers that `PairWriter` keeps for each symbol. */
const SLOT = { fieldSize: 0, name: 1, start: 2, end: 3, count: 4 } as const;

/**
 * Writes structured metadata. Protobuf repeats each pair in every entry, so a pair that has been
 * written is copied from earlier in the output, together with the pairs that follow it there too.
 */
class PairWriter {
  readonly #out: ByteWriter;
  /**
   * For each symbol, the size of its field, or 0 until that is known. For a value, also the name
   * with which it was last written, and where. Indexes past the table share the last slots.
   */
  #slots: Int32Array = new Int32Array(0);
  /** Streams of one batch may alternate with others, and its table may be large. */
  readonly #slotsBySymbols = new Map<readonly string[], Int32Array>();

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  useSymbols(symbols: readonly string[]): void {
    const create = () => new Int32Array(SLOT.count * (symbols.length + 1));
    this.#slots = this.#slotsBySymbols.getOrInsertComputed(symbols, create);
  }

  measure({ symbols, pairStarts, pairs }: MetadataColumn, row: number): number {
    let size = 0;
    for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
      const nameSize = this.#sizeOf(symbols, pairs[2 * pair]!);
      size += fieldSize(nameSize + this.#sizeOf(symbols, pairs[2 * pair + 1]!));
    }
    return size;
  }

  write({ symbols, pairStarts, pairs }: MetadataColumn, row: number): void {
    const out = this.#out;
    const slots = this.#slots;
    let copyStart = 0;
    let copyEnd = 0;
    for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
      const name = Math.min(pairs[2 * pair]!, symbols.length);
      const value = Math.min(pairs[2 * pair + 1]!, symbols.length);
      const slot = SLOT.count * value;
      const isWritten = slots[slot + SLOT.end] !== 0 && slots[slot + SLOT.name] === name;
      if (!isWritten || slots[slot + SLOT.start] !== copyEnd) {
        if (copyEnd > copyStart) out.append(out, copyStart, copyEnd);
        copyStart = isWritten ? slots[slot + SLOT.start]! : 0;
      }
      copyEnd = isWritten ? slots[slot + SLOT.end]! : 0;
      if (!isWritten) this.#writeNew(symbols, name, value);
    }
    if (copyEnd > copyStart) out.append(out, copyStart, copyEnd);
  }

  #writeNew(symbols: readonly string[], name: number, value: number): void {
    const out = this.#out;
    const nameSize = this.#sizeOf(symbols, name);
    const valueSize = this.#sizeOf(symbols, value);
    const slot = SLOT.count * value;
    this.#slots[slot + SLOT.name] = name;
    this.#slots[slot + SLOT.start] = out.size;
    out.u8(TAG.metadata);
    out.uvarint(nameSize + valueSize);
    if (nameSize > 0) {
      out.u8(TAG.name);
      out.string(symbols[name]!);
    }
    if (valueSize > 0) {
      out.u8(TAG.value);
      out.string(symbols[value]!);
    }
    this.#slots[slot + SLOT.end] = out.size;
  }

  /** Returns the size of a symbol's field, or 0 for an empty string, which is omitted. */
  #sizeOf(symbols: readonly string[], symbol: number): number {
    if (symbol >= symbols.length) return 0;
    const slot = SLOT.count * symbol + SLOT.fieldSize;
    if (this.#slots[slot] === 0 && symbols[symbol] !== "")
      this.#slots[slot] = fieldSize(utf8Size(symbols[symbol]!));
    return this.#slots[slot]!;
  }
}

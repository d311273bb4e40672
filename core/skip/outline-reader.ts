/**
 * Reads the outline of a skip file (FORMAT.md), and keeps what was asked for. Most counts want times alone: with sizes and all
 * metadata, the last minutes of a busy server would not fit into memory, and each query would read them again.
 */
import { ByteCursor } from "../bytes/cursor.ts";
import { Corrupt } from "../model/errors.ts";
import type { Outline, OutlineNeed, OutlineTimes } from "../model/outline.ts";
import { msCeilOf } from "../model/time.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { Section } from "./packed.ts";
import { counted, memoryOfColumn, passColumn, readColumn } from "./value-column.ts";

type Need = Pick<OutlineNeed, "metadata" | "bytes">;

/** What everybody needs, and where the rest lies. */
interface Head {
  readonly times: OutlineTimes;
  readonly sizesAt: number;
  readonly columns: readonly ColumnPlace[];
}

interface ColumnPlace {
  readonly name: string;
  readonly at: number;
  column: ValueColumn | undefined;
}

export class OutlineReader {
  readonly section: Section;
  readonly #grown: Outline["grown"];
  #head: Head | undefined;
  #bytes: Uint32Array | undefined;
  #unpacking: Promise<Uint8Array> | undefined;

  constructor(section: Section, grown: Outline["grown"]) {
    this.section = section;
    this.#grown = grown;
  }

  /** Bytes that `read` has yet to unpack. */
  unread(need: Need): number {
    const isRead =
      this.#head?.columns.every((place) => place.column !== undefined || !isNeeded(place, need)) &&
      (!need.bytes || this.#bytes !== undefined);
    return isRead ? 0 : this.section.size;
  }

  /** Rejects with Corrupt when the section is no outline. */
  async read(need: Need, codecs: Codecs): Promise<Outline> {
    if (this.#head === undefined || this.unread(need) > 0)
      this.#decode(await this.#unpacked(codecs), need);
    const { times, columns } = this.#head!;
    const metadata = columns.filter((place) => isNeeded(place, need)).map(({ column }) => column!);
    return { ...times, bytes: this.#bytes, metadata, grown: this.#grown };
  }

  /** Once for all who wait meanwhile, as the panels of a dashboard do. */
  #unpacked(codecs: Codecs): Promise<Uint8Array> {
    this.#unpacking ??= this.section.unpack(codecs).finally(() => {
      this.#unpacking = undefined;
    });
    return this.#unpacking;
  }

  /** What another query has decoded meanwhile stays: kinds of rows are kept by the very columns. */
  #decode(encoded: Uint8Array, need: Need): void {
    const cursor = new ByteCursor(encoded);
    if (this.#head === undefined) {
      this.#head = readHead(cursor);
      const { times, firsts } = this.#head.times;
      this.#grown(times.byteLength + (firsts?.byteLength ?? 0));
    }
    const { times, sizesAt, columns } = this.#head;
    if (need.bytes && this.#bytes === undefined) {
      cursor.at = sizesAt;
      this.#bytes = readSums(cursor, new Uint32Array(times.rows + 1), 1);
      this.#grown(this.#bytes.byteLength);
    }
    for (const place of columns) {
      if (place.column !== undefined || !isNeeded(place, need)) continue;
      cursor.at = place.at;
      place.column = readColumn(cursor, place.name, times.rows);
      this.#grown(memoryOfColumn(cursor.at - place.at, times.rows));
    }
  }
}

function isNeeded({ name }: ColumnPlace, { metadata }: Need): boolean {
  return metadata === "all" || metadata.has(name);
}

function readHead(cursor: ByteCursor): Head {
  const rows = cursor.uvarint();
  // A row takes two bytes at least.
  if (2 * rows > cursor.left) throw new Corrupt(`outline claims ${rows} rows`);
  const minTime = rows === 0 ? 0n : cursor.varint64();
  const maxTime = rows === 0 ? 0n : cursor.varint64();
  const times = { rows, startMs: msCeilOf(minTime), minTime, maxTime, ...readTimes(cursor, rows) };
  const sizesAt = cursor.at;
  passNumbers(cursor, rows);
  const columns = Array.from({ length: counted(cursor) }, () => {
    const place = { name: cursor.string(), at: cursor.at, column: undefined };
    passColumn(cursor, rows);
    return place;
  });
  if (cursor.left > 0) throw new Corrupt(`${cursor.left} bytes after the outline`);
  return { times, sizesAt, columns };
}

function readTimes(cursor: ByteCursor, rows: number): Pick<OutlineTimes, "times" | "firsts"> {
  const { at, bytes } = cursor;
  // A row of the same millisecond as the one before has a zero. So has the first.
  const count = rows - passNumbers(cursor, rows) + 1;
  cursor.at = at;
  if (2 * count >= rows || bytes[at] !== 0)
    return { times: readSums(cursor, new Uint32Array(rows), 0), firsts: undefined };
  const [times, firsts] = [new Uint32Array(count), new Uint32Array(count + 1)];
  let moment = 0;
  for (let row = 0; row < rows; row++) {
    const since = cursor.uvarint();
    if (since === 0) continue;
    firsts[++moment] = row;
    times[moment] = times[moment - 1]! + since;
  }
  if (moment + 1 !== count) throw new Corrupt("a time of the outline has bytes to spare");
  firsts[count] = rows;
  return { times, firsts };
}

/** Fills `sums` from `first` on, each with the numbers up to its own. */
function readSums(cursor: ByteCursor, sums: Uint32Array, first: number): Uint32Array {
  for (let at = first, sum = 0; at < sums.length; at++) sums[at] = sum += cursor.uvarint();
  return sums;
}

/** Passes over so many varints; gives how many are zero. Without a branch, as their sizes cannot be foreseen. */
function passNumbers(cursor: ByteCursor, count: number): number {
  const { bytes } = cursor;
  let { at } = cursor;
  let left = count;
  let zeros = 0;
  for (; left > 0 && at < bytes.length; at++) {
    left -= 1 - (bytes[at]! >> 7);
    zeros += (bytes[at]! - 1) >>> 31;
  }
  if (left > 0) throw new Corrupt(`outline lacks ${left} of ${count} numbers`);
  cursor.at = at;
  return zeros;
}

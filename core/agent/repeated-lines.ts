/**
 * Keeps equal lines that carry their own timestamp. A server drops an entry whose time and text equal
 * those of another in its stream, so each repeat takes the next free nanosecond. For example, the
 * lines a, b, a, c, all at time 5, get the times 5, 5, 6, 6: `c` moves too, to preserve the order.
 *
 * The result depends only on the input, so reading a source again from its start adds nothing.
 * Older times are only summarized, also across a restart. A line that may repeat one of them moves
 * further than any of them did.
 */
import { evictOldest } from "../model/maps.ts";
import type { Entry } from "./entry.ts";
import { type Position, parseRotatedSource, type UsedTimes } from "./positions.ts";

const MAX_STREAMS = 10_000;
const MAX_SOURCES = 100_000;
/** How many ranges of used times each stream remembers. */
const MAX_RANGES = 64;
const MAX_LINES_PER_TIME = 1024;

export class RepeatedLines {
  readonly #streams = new Map<string, StreamTimes>();
  /** What each source had used when this run began, and what it has used since. */
  readonly #saved = new Map<string, UsedTimes>();
  readonly #used = new Map<string, UsedTimes>();

  constructor(savedPositions: ReadonlyMap<string, Position> = new Map()) {
    for (const [source, { usedTimes }] of savedPositions) {
      if (usedTimes === undefined) continue;
      const name = getLogName(source);
      this.#saved.set(name, merge(this.#saved.get(name), usedTimes));
    }
  }

  /** Advances the entry's time if it may repeat an earlier entry. */
  separate(entry: Entry): void {
    const { time, labels, line, origin } = entry;
    const name = origin && getLogName(origin.reader.source);
    const saved = name === undefined ? undefined : this.#saved.get(name);
    const stream = this.#streams.getOrInsertComputed(labels.text, () => new StreamTimes());
    evictOldest(this.#streams, MAX_STREAMS);
    entry.time = stream.assign(skipUsed(saved, time), line);
    if (name === undefined) return;
    const used = { latestNs: entry.time, maxShiftNs: entry.time - time };
    this.#used.set(name, merge(this.#used.get(name) ?? saved, used));
    evictOldest(this.#used, MAX_SOURCES);
  }

  /** Returns the summary to save with a source's position. */
  getUsedTimes(source: string): UsedTimes | undefined {
    const name = getLogName(source);
    return this.#used.get(name) ?? this.#saved.get(name);
  }
}

class StreamTimes {
  /** The ranges of used nanoseconds, sorted by time. */
  readonly #ranges: { readonly startNs: bigint; endNs: bigint }[] = [];
  #forgotten: UsedTimes | undefined;
  #maxShiftNs = 0n;
  /** The last time that was assigned, its first line, and the hashes of its further lines. */
  #lastNs: bigint | undefined;
  #firstLine = "";
  #hashes: Set<number> | undefined;

  assign(writtenNs: bigint, line: string): bigint {
    const ranges = this.#ranges;
    if (ranges.length >= MAX_RANGES) {
      const latestNs = ranges.splice(0, MAX_RANGES / 2).at(-1)!.endNs;
      this.#forgotten = merge(this.#forgotten, { latestNs, maxShiftNs: this.#maxShiftNs });
    }
    let time = skipUsed(this.#forgotten, writtenNs);
    const index = ranges.findLastIndex(({ startNs }) => startNs <= time);
    const range = index < 0 ? undefined : ranges[index];
    if (range === undefined || time > range.endNs)
      ranges.splice(index + 1, 0, { startNs: time, endNs: time });
    else if (range.endNs === this.#lastNs && this.#addIfNew(line)) time = range.endNs;
    else {
      while (ranges[index + 1]?.startNs === range.endNs + 1n)
        range.endNs = ranges.splice(index + 1, 1)[0]!.endNs;
      time = ++range.endNs;
    }
    if (time !== this.#lastNs) {
      this.#lastNs = time;
      this.#firstLine = line;
      this.#hashes = undefined;
    }
    if (time - writtenNs > this.#maxShiftNs) this.#maxShiftNs = time - writtenNs;
    return time;
  }

  /** A hash collision moves a line needlessly, but never loses one. */
  #addIfNew(line: string): boolean {
    const hashes = (this.#hashes ??= new Set());
    if (line === this.#firstLine || hashes.size >= MAX_LINES_PER_TIME) return false;
    const { size } = hashes;
    return hashes.add(hashLine(line)).size > size;
  }
}

function skipUsed(used: UsedTimes | undefined, time: bigint): bigint {
  return used === undefined || time > used.latestNs ? time : time + used.maxShiftNs + 1n;
}

function merge(a: UsedTimes | undefined, b: UsedTimes): UsedTimes {
  if (a === undefined) return b;
  return {
    latestNs: a.latestNs > b.latestNs ? a.latestNs : b.latestNs,
    maxShiftNs: a.maxShiftNs > b.maxShiftNs ? a.maxShiftNs : b.maxShiftNs,
  };
}

/** A log and its rotated files are one source of lines. */
function getLogName(source: string): string {
  return (source.startsWith("rotated:") && parseRotatedSource(source)) || source;
}

/** FNV-1a. */
function hashLine(line: string): number {
  let hash = 0x811c9dc5 | 0;
  for (let index = 0; index < line.length; index++)
    hash = Math.imul(hash ^ line.charCodeAt(index), 0x01000193);
  return hash;
}

/**
 * Reads one tenant's rows from the parts and buffers that existed when the view was opened. A frame
 * has rows of many chunks, so requests are served together: each frame is decoded once for all of them.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { release } from "../../lib/bytes/release.ts";
import type { CacheRegion } from "../../lib/cache/cache.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { IndexedGroup, InMemoryBlock, SelectedRun } from "../../ports/log-source.ts";
import {
  computeTimeBounds,
  groupOverlappingBlocks,
  mergeBlocks,
} from "../../storage/chunk/merge.ts";
import { createScratchAllocator, decodeSection } from "../../storage/part/section.ts";
import { decodeEncodedBlock } from "../../storage/store/open-span.ts";
import { RunCursor } from "../../storage/wal/runs.ts";
import type { Part } from "./part.ts";
import type { PlannedChunk } from "./planned-chunk.ts";
import type { RowBuffer } from "./row-buffer.ts";
import { RowCollector } from "./row-collector.ts";

/** Adjacent frames are read together up to this size, below which a disk may read without a thread. */
const MAX_READ_BYTES = 256 << 10;
/** A frame's address is its part's number times this, plus its own number. */
const FRAMES_PER_PART = 2 ** 20;

/**
 * Marks a frame in the cache that has been read once. Most are not read again, and keeping a frame
 * costs as much as decoding it.
 */
const READ_ONCE = new Uint8Array(0);
const MARK_BYTES = 200;
/** A read of more frames of one part is a scan, which would only push the others out of the cache. */
const MAX_CACHED_FRAMES = 16;

export interface RowRequest {
  readonly chunk: PlannedChunk;
  /** Asks for the rows in this inclusive range that the index lacks. */
  readonly text?: TextRange | undefined;
  /** Asks for rows of indexed runs. */
  readonly selected?: readonly SelectedRun[] | undefined;
  readonly expectedBytes: number;
}

export interface TextRange {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  /** Earlier parts are read even if they have an index. Infinity asks for all rows. */
  readonly firstIndexedPart: number;
  /** So are the frames of these groups. */
  readonly groups?: readonly IndexedGroup[] | undefined;
}

export interface ViewDeps {
  readonly tenant: Tenant;
  readonly parts: readonly Part[];
  readonly buffers: readonly RowBuffer[];
  /** The parts whose index the reader of the view uses. */
  readonly indexed: ReadonlySet<Part>;
  readonly frameCache: CacheRegion<Uint8Array> | undefined;
  /** The read goes on without the frame once this resolves. */
  readonly onDamage: (part: Part, frame: number, error: Corrupt) => Promise<void>;
}

interface Reading extends RowRequest {
  readonly collector: RowCollector;
  /** The bounds of `text`. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** The selected rows by the address of their frame. */
  readonly rowsByFrame: Map<number, SelectedRun["rows"]> | undefined;
}

export async function readRows(
  view: ViewDeps,
  requests: readonly RowRequest[],
  pacer: Pacer,
): Promise<InMemoryBlock[][]> {
  const batch = new BatchReader(view, requests, pacer);
  for (const part of view.parts) if (batch.needs(part)) await batch.readPart(part);
  for (const buffer of view.buffers) batch.readBuffer(buffer);
  return batch.readings.map(({ chunk, collector }) =>
    chunk.isDamaged ? deduplicate(collector.finish()) : collector.finish(),
  );
}

function deduplicate(blocks: InMemoryBlock[]): InMemoryBlock[] {
  return groupOverlappingBlocks(blocks).map((group) => {
    const decoded = group.map(decodeEncodedBlock);
    // A single block would be returned as it is.
    const content = mergeBlocks([...decoded, decoded[0]!]).block;
    const bounds = computeTimeBounds(group, undefined);
    return { ...bounds, rows: content.rows, bytes: content.text.length, content };
  });
}

/** Asks for all rows of a chunk in a time range, by default its whole one. */
export function requestAll(
  chunk: PlannedChunk,
  { minTime, maxTime }: Pick<TextRange, "minTime" | "maxTime"> = chunk,
): RowRequest {
  const expectedBytes = chunk.estimateBytes(nsToMsCeil(minTime), nsToMsCeil(maxTime));
  return { chunk, text: { minTime, maxTime, firstIndexedPart: Infinity }, expectedBytes };
}

/**
 * Calls `visit` with each frame of a tenant that may have one of the ascending keys, and with the
 * position of the first such key.
 */
export function findFrames(
  { directory: { frames, tenants } }: Part,
  tenant: Tenant,
  keys: Float64Array,
  visit: (frame: number, position: number) => void,
): void {
  const { firstFrame = 0, endFrame = 0 } = tenants.get(tenant) ?? {};
  for (let frame = firstFrame, position = 0; position < keys.length;) {
    frame = lowerBound(frames.lastKeys, keys[position]!, frame, endFrame);
    if (frame === endFrame) return;
    position = lowerBound(keys, frames.firstKeys[frame]!, position, keys.length);
    if (keys[position]! <= frames.lastKeys[frame]!) visit(frame++, position);
  }
}

const allocateScratch = createScratchAllocator();

class BatchReader {
  readonly readings: Reading[];
  readonly #view: ViewDeps;
  readonly #pacer: Pacer;
  readonly #byKey = new Map<number, Reading[]>();
  readonly #selectedFrames = new Map<number, Set<number>>();
  /** The requests for text, ascending by key, and the union of their parts. */
  readonly #textReadings: Reading[];
  readonly #textKeys: Float64Array;
  #firstPart = Number.POSITIVE_INFINITY;
  #lastPart = Number.NEGATIVE_INFINITY;
  #firstIndexedPart = 0;

  constructor(view: ViewDeps, requests: readonly RowRequest[], pacer: Pacer) {
    this.#view = view;
    this.#pacer = pacer;
    this.readings = requests.map((request) => this.#begin(request));
    this.#textReadings = this.readings.filter(({ text }) => text !== undefined);
    this.#textReadings.sort((a, b) => a.chunk.key - b.chunk.key);
    this.#textKeys = Float64Array.from(this.#textReadings, ({ chunk }) => chunk.key);
  }

  #begin({ chunk, text, selected, expectedBytes }: RowRequest): Reading {
    const rowsByFrame = selected && new Map<number, SelectedRun["rows"]>();
    for (const { run, rows } of selected ?? []) {
      rowsByFrame!.set(FRAMES_PER_PART * run.part + run.frame, rows);
      this.#selectedFrames.getOrInsertComputed(run.part, () => new Set()).add(run.frame);
    }
    if (text !== undefined) {
      this.#firstPart = Math.min(this.#firstPart, chunk.firstPart);
      this.#lastPart = Math.max(this.#lastPart, chunk.lastPart);
      this.#firstIndexedPart = Math.max(this.#firstIndexedPart, text.firstIndexedPart);
      for (const { part } of text.groups ?? [])
        this.#firstIndexedPart = Math.max(this.#firstIndexedPart, part + 1);
    }
    // The encoded rows also have timestamps and the names of their metadata.
    const collector = new RowCollector(256 + Math.ceil(1.25 * expectedBytes));
    const firstMs = text ? nsToMsCeil(text.minTime) : 0;
    const lastMs = text ? nsToMsCeil(text.maxTime) : 0;
    const reading = { chunk, text, expectedBytes, collector, rowsByFrame, firstMs, lastMs };
    this.#byKey.getOrInsertComputed(chunk.key, () => []).push(reading);
    return reading;
  }

  async readPart(part: Part): Promise<void> {
    const { offsets } = part.directory.frames;
    const frames = this.#listFrames(part);
    const frameCache = frames.length <= MAX_CACHED_FRAMES ? this.#view.frameCache : undefined;
    let stored: Uint8Array | undefined;
    let storedStart = 0;
    // Freeing a read at once lets the next one have the same memory, which saves page faults.
    const releaseStored = part.isInMemory ? () => {} : () => stored && release(stored);
    for (const [index, frame] of frames.entries()) {
      const name = `${part.path} ${frame}`;
      let plain = frameCache?.get(name);
      try {
        if (plain === undefined || plain === READ_ONCE) {
          const isKept = plain === READ_ONCE;
          if (stored === undefined || offsets[frame + 1]! > storedStart + stored.length) {
            storedStart = offsets[frame]!;
            const end = offsets[findLastOfRead(frames, index, offsets) + 1]!;
            releaseStored();
            stored = undefined;
            // A failure may be that of a later frame.
            stored = await part
              .read({ start: storedStart, end })
              .catch(() => part.read({ start: storedStart, end: offsets[frame + 1]! }));
          }
          const start = offsets[frame]! - storedStart;
          const section = stored.subarray(start, offsets[frame + 1]! - storedStart);
          plain = decodeSection(section, isKept ? undefined : allocateScratch);
          frameCache?.set(name, isKept ? plain : READ_ONCE, isKept ? plain.length : MARK_BYTES);
        }
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        await this.#view.onDamage(part, frame, error);
        continue;
      }
      this.#readFrame(part, frame, plain);
      const pause = this.#pacer.step();
      if (pause !== undefined) await pause;
    }
    releaseStored();
  }

  readBuffer(buffer: RowBuffer): void {
    const run = new RunCursor(buffer.out.view());
    for (const { chunk, text, collector } of this.#textReadings)
      for (const offset of buffer.runs.get(chunk) ?? [])
        collector.addRange(run.moveTo(offset), text!.minTime, text!.maxTime);
  }

  needs(part: Part): boolean {
    return this.#selectedFrames.has(part.number) || this.#mayHaveText(part);
  }

  #mayHaveText(part: Part): boolean {
    const { number } = part;
    if (number < this.#firstPart || number > this.#lastPart) return false;
    return number < this.#firstIndexedPart || !this.#view.indexed.has(part);
  }

  /** Returns the frames to read, ascending. */
  #listFrames(part: Part): number[] {
    const { number, lostFrames } = part;
    const { tenant } = this.#view;
    const wanted = this.#selectedFrames.get(number) ?? new Set<number>();
    if (this.#mayHaveText(part)) {
      findFrames(part, tenant, this.#textKeys, (frame, position) => {
        if (this.#isTextWanted(part, frame, position)) wanted.add(frame);
      });
    }
    return [...wanted].filter((frame) => !lostFrames.has(frame)).sort((a, b) => a - b);
  }

  /** Each request counts by its own range, or one wide request would make all of them wide. */
  #isTextWanted(part: Part, frame: number, position: number): boolean {
    const { frames } = part.directory;
    const isIndexed = this.#view.indexed.has(part);
    for (; this.#textKeys[position]! <= frames.lastKeys[frame]!; position++) {
      const { text, firstMs, lastMs } = this.#textReadings[position]!;
      const overlaps = frames.lastMs[frame]! >= firstMs && frames.firstMs[frame]! <= lastMs;
      if (overlaps && (!isIndexed || countsAsText(text!, part, frame))) return true;
    }
    return false;
  }

  #readFrame(part: Part, frame: number, plain: Uint8Array): void {
    const isIndexed = this.#view.indexed.has(part);
    const address = FRAMES_PER_PART * part.number + frame;
    for (const run = new RunCursor(plain); run.next();) {
      const readings = this.#byKey.get(run.key);
      if (readings === undefined) continue;
      for (const { text, rowsByFrame, collector } of readings) {
        const selected = rowsByFrame?.get(address);
        if (selected !== undefined) collector.addSelected(run.rewind(), selected);
        else if (text !== undefined && (!isIndexed || countsAsText(text, part, frame)))
          collector.addRange(run.rewind(), text.minTime, text.maxTime);
      }
    }
  }
}

function countsAsText({ firstIndexedPart, groups }: TextRange, { number }: Part, frame: number) {
  const hasFrame = ({ part, firstFrame, lastFrame }: IndexedGroup) =>
    part === number && frame >= firstFrame && frame <= lastFrame;
  return number < firstIndexedPart || groups?.some(hasFrame) === true;
}

/** Returns the last of the frames that are read together with the one at `first`. */
function findLastOfRead(frames: readonly number[], first: number, offsets: readonly number[]) {
  const maxEnd = offsets[frames[first]!]! + MAX_READ_BYTES;
  let last = first;
  while (frames[last + 1] === frames[last]! + 1 && offsets[frames[last + 1]! + 1]! <= maxEnd)
    last++;
  return frames[last]!;
}

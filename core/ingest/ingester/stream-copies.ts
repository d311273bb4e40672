/**
 * Lists an ingester's copies of the streams that a querier selects. Each copy has a digest, by which
 * the querier finds the replicas that agree. Only a copy that is going to be read gets a snapshot.
 *
 * The lines of an owned copy are those of the same moment as its digest.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { CopySummaries, type Digest, type Digests, SUMMARY_BYTES } from "../../model/digests.ts";
import { OUTLINE_BYTES, StreamOutlines } from "../../model/stream-outlines.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { MemorySpan, Select } from "../../ports/log-source.ts";
import type { SpanLister } from "../recent/listing.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { Ingester } from "./ingester.ts";
import { getStreamToken } from "./ownership.ts";
import { selectStreams } from "./source.ts";

/** The inherited digest changes whenever the chunk gets an entry. */
export interface ChunkSnapshot extends Digest {
  readonly span: MemorySpan;
  readonly digests: Digests | undefined;
}

export interface ListingOptions {
  /** Gets the estimated number of copies before any is listed, and may throw. */
  readonly admit?: (streams: number) => void;
}

/**
 * Digests cover the range widened to multiples of this. Replicas that have cut a busy stream into
 * different chunks have cells of different widths, but none that wide.
 */
const ALIGNMENT_MS = 1 << 16;
/** An append of at most this age may still be on its way to the other replicas. */
const IN_FLIGHT_MS = 10_000;
const STREAMS_PER_STEP = 256;
const SAMPLED_STREAMS = 512;
/** The memory of a copy, of a chunk's snapshot besides its span, and of a stream in or out of range. */
const COPY_BYTES = SUMMARY_BYTES + 38;
const SNAPSHOT_BYTES = 150;
const SELECTED_BYTES = 8;
/** The further memory of an owned copy, with its outline. */
const OWNED_COPY_BYTES = 2 * OUTLINE_BYTES + 150;

/** The range must consist of whole milliseconds. */
export async function listCopies(
  ingester: Ingester,
  select: Select,
  pacer: Pacer,
  { admit }: ListingOptions = {},
): Promise<StreamCopies> {
  const instance = ingester.find(select.tenant);
  ingester.ownership?.refresh();
  const selected = instance === undefined ? [] : selectStreams(instance, select);
  const expected = estimateCopies(selected, select);
  admit?.(expected);
  select.memory?.reserve(SELECTED_BYTES * selected.length + COPY_BYTES * expected);
  const lister = await ingester.prepareQuery(select, selected);
  const copies = new StreamCopies(ingester, select, expected, lister);
  for (let first = 0; first < selected.length; first += STREAMS_PER_STEP) {
    if (first > 0) await pacer.step();
    copies.add(selected.slice(first, first + STREAMS_PER_STEP), selected.length - first);
  }
  const { length } = copies.streams;
  copies.summaries = copies.summaries.withLength(length);
  return copies;
}

/** The copies of a snapshot, by position. */
export class StreamCopies {
  readonly streams: Stream[] = [];
  summaries: CopySummaries;
  /** The earliest time among the lines of each summary's latest append. */
  readonly latestFirstMs: number[] = [];
  /** The positions of the copies that this ingester owns, and of those among them with a stored chunk. */
  readonly owned: number[] = [];
  readonly partlyStored = new Set<number>();
  /** Of the other owned copies. */
  readonly outlines = new StreamOutlines();
  readonly #ingester: Ingester;
  readonly #select: Select;
  readonly #lister: SpanLister;
  readonly #listedMs: number;
  readonly #firstMs: number;
  readonly #lastMs: number;
  readonly #contents: (readonly ChunkSnapshot[] | undefined)[] = [];

  constructor(ingester: Ingester, select: Select, expected: number, lister: SpanLister) {
    this.summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * expected));
    this.#ingester = ingester;
    this.#select = select;
    this.#lister = lister;
    this.#listedMs = ingester.deps.clock.ticksMs();
    this.#firstMs = nsToMsCeil(select.from);
    this.#lastMs = nsToMsCeil(select.through - 1n);
  }

  /**
   * Returns a copy's snapshot. One that is taken now only has more lines than were listed. Unless the
   * copy is owned, it lacks those that have left memory because all queriers find them in the store.
   */
  getChunks(position: number): readonly ChunkSnapshot[] {
    const nowMs = this.#ingester.deps.clock.ticksMs();
    this.#contents[position] ??= this.#takeSnapshot(this.streams[position]!.chunks, nowMs);
    return this.#contents[position];
  }

  /** Lists the streams that have lines in range. At most `remaining` are yet to come, with these. */
  add(streams: readonly Stream[], remaining: number): void {
    const { ownership } = this.#ingester;
    const { tenant, through, memory } = this.#select;
    const fromMs = Math.floor(this.#firstMs / ALIGNMENT_MS) * ALIGNMENT_MS;
    const endMs = Math.ceil((nsToMsCeil(through) + 1) / ALIGNMENT_MS) * ALIGNMENT_MS;
    const firstOwned = this.owned.length;
    for (const stream of streams) {
      // Starting from the hash keeps apart the streams that share a token and their lines.
      let a = stream.hash32;
      let b = 0;
      let rows = 0;
      let hasDigests = true;
      const { chunks } = stream;
      for (let index = 0; index < chunks.length; index++) {
        const chunk = chunks[index]!;
        if (!isListed(chunk, this.#listedMs)) continue;
        if (overlaps(chunk, this.#firstMs, this.#lastMs)) rows += chunk.rows;
        const digest = chunk.digests?.sumOverlapping(fromMs, endMs);
        hasDigests &&= digest !== undefined;
        a = (a + (digest?.a ?? 0)) | 0;
        b = (b + (digest?.b ?? 0)) | 0;
      }
      if (rows === 0) continue;
      const position = this.streams.length;
      if (position === this.summaries.length) {
        const added = Math.min(remaining, STREAMS_PER_STEP + (position >> 2));
        memory?.reserve(COPY_BYTES * added);
        this.summaries = this.summaries.withLength(position + added);
      }
      const rank = ownership?.locate(tenant, stream).rank ?? 0;
      const token = getStreamToken(tenant, stream);
      const { digests, lastUpdatedMs } = chunks.at(-1)!;
      const isInFlight = digests !== undefined && this.#listedMs - lastUpdatedMs <= IN_FLIGHT_MS;
      const latest = isInFlight ? { a: digests.latestA, b: digests.latestB } : undefined;
      this.latestFirstMs.push(digests?.latestFirstMs ?? 0);
      this.summaries.set(position, { token, rank, a, b, rows: hasDigests ? rows : -1, latest });
      this.streams.push(stream);
      this.#contents.push(undefined);
      if (rank === 0) this.owned.push(position);
    }
    this.#addOwned(this.owned.slice(firstOwned));
  }

  #addOwned(positions: readonly number[]): void {
    this.#select.memory?.reserve(OWNED_COPY_BYTES * positions.length);
    for (const position of positions) this.#addSnapshot(position, this.streams[position]!);
  }

  #addSnapshot(position: number, { chunks, hash32 }: Stream): void {
    const snapshot = this.#takeSnapshot(chunks, this.#listedMs);
    this.#contents[position] = snapshot;
    const outline = { position, hash32, minMs: Infinity, maxMs: -Infinity, lineBytes: 0 };
    for (const { span } of snapshot) {
      if (span.storedAs !== undefined) return void this.partlyStored.add(position);
      outline.minMs = Math.min(outline.minMs, nsToMsCeil(span.minTime));
      outline.maxMs = Math.max(outline.maxMs, nsToMsCeil(span.maxTime));
      outline.lineBytes += span.lineBytes!;
    }
    if (snapshot.length > 0) this.outlines.add(outline);
  }

  #takeSnapshot(chunks: readonly Chunk[], nowMs: number): readonly ChunkSnapshot[] {
    const snapshot: ChunkSnapshot[] = [];
    for (const chunk of chunks) {
      if (!isListed(chunk, nowMs)) continue;
      const span = this.#lister.createSpan(chunk);
      if (span === undefined) continue;
      const { digests, rows, bytes } = chunk;
      const { a = rows, b = bytes } = digests ?? {};
      snapshot.push({ span, digests: digests?.snapshot(), a, b });
    }
    this.#select.memory?.reserve(SNAPSHOT_BYTES * snapshot.length);
    return snapshot;
  }
}

/** Sweeps release a chunk at different times on each replica, but all leave it out once it expires. */
function isListed({ expiresMs }: Chunk, nowMs: number): boolean {
  return !(expiresMs! < nowMs);
}

/** A query of an earlier day selects as many streams as a recent one, but gets none of them. */
function estimateCopies(streams: readonly Stream[], { from, through }: Select): number {
  const firstMs = nsToMsCeil(from);
  const lastMs = nsToMsCeil(through - 1n);
  const samples = Math.min(streams.length, SAMPLED_STREAMS);
  let found = 0;
  for (let sample = 0; sample < samples; sample++) {
    const { chunks } = streams[Math.floor((sample * streams.length) / samples)]!;
    if (chunks.some((chunk) => overlaps(chunk, firstMs, lastMs))) found++;
  }
  return found && Math.ceil((found * streams.length) / samples);
}

function overlaps(chunk: Chunk, firstMs: number, lastMs: number): boolean {
  return chunk.lastMs >= firstMs && chunk.firstMs <= lastMs;
}

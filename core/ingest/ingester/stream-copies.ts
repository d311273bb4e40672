/**
 * Lists an ingester's copies of the streams that a querier selects. Each copy has a digest, by which
 * the querier finds the replicas that agree. Only a copy that is going to be read gets a snapshot.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { CopySummaries, type Digest, type Digests, SUMMARY_BYTES } from "../../model/digests.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { Select } from "../../ports/log-source.ts";
import type { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import { ChunkSpan } from "./chunk-span.ts";
import type { Ingester } from "./ingester.ts";
import { getStreamToken } from "./ownership.ts";
import { selectStreams } from "./source.ts";
import type { Stream } from "./stream.ts";

/** The inherited digest changes whenever the chunk gets an entry. */
export interface ChunkSnapshot extends Digest {
  readonly span: ChunkSpan;
  readonly digests: Digests | undefined;
}

/** The copies of a snapshot, by position. */
export interface StreamCopies {
  readonly streams: readonly Stream[];
  readonly summaries: CopySummaries;
  /**
   * Returns a copy's snapshot. That of an owned stream is of the same moment as its digest. Another
   * is taken on the first call, and only has more lines, except for those that have left memory
   * because all queriers find them in the store.
   */
  getChunks(position: number): readonly ChunkSnapshot[];
}

/**
 * Digests cover the range widened to multiples of this. Replicas that have cut a busy stream into
 * different chunks have cells of different widths, but none that wide.
 */
const ALIGNMENT_MS = 1 << 16;
const STREAMS_PER_STEP = 256;
const SAMPLED_STREAMS = 512;
/** The memory of a copy, of a chunk's snapshot besides its span, and of a stream in or out of range. */
const COPY_BYTES = SUMMARY_BYTES + 30;
const SNAPSHOT_BYTES = 150;
const SELECTED_BYTES = 8;

/**
 * The range must consist of whole milliseconds. `admit` gets the estimated number of copies before any
 * is listed, and may throw.
 */
export async function listCopies(
  ingester: Ingester,
  select: Select,
  pacer: Pacer,
  admit?: (streams: number) => void,
): Promise<StreamCopies> {
  const { tenant, from, through } = select;
  const instance = ingester.find(tenant);
  const ownership = ingester.ownership;
  ownership?.refresh();
  const firstMs = nsToMsCeil(from);
  const lastMs = nsToMsCeil(through - 1n);
  const fromMs = Math.floor(firstMs / ALIGNMENT_MS) * ALIGNMENT_MS;
  const endMs = Math.ceil((nsToMsCeil(through) + 1) / ALIGNMENT_MS) * ALIGNMENT_MS;
  const selected = instance === undefined ? [] : selectStreams(instance, select);
  const expected = estimateCopies(selected, firstMs, lastMs);
  admit?.(expected);
  select.memory?.reserve(SELECTED_BYTES * selected.length + COPY_BYTES * expected);
  const nowMs = ingester.deps.clock.ticksMs();
  const streams: Stream[] = [];
  let summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * expected));
  const snapshots: (readonly ChunkSnapshot[] | undefined)[] = [];
  for (let index = 0; index < selected.length; index++) {
    if (index % STREAMS_PER_STEP === STREAMS_PER_STEP - 1) await pacer.step();
    const stream = selected[index]!;
    // Starting from the hash keeps apart the streams that share a token and their lines.
    let a = stream.hash32;
    let b = 0;
    let rows = 0;
    let hasDigests = true;
    for (const { builder, digests, expiresMs = Infinity } of stream.chunks) {
      // Sweeps release a chunk at different times on each replica, but all leave it out from now on.
      if (builder.rows === 0 || expiresMs < nowMs) continue;
      if (overlaps(builder, firstMs, lastMs)) rows += builder.rows;
      const digest = digests?.sumOverlapping(fromMs, endMs);
      hasDigests &&= digest !== undefined;
      a = (a + (digest?.a ?? 0)) | 0;
      b = (b + (digest?.b ?? 0)) | 0;
    }
    if (rows === 0) continue;
    const rank = ownership?.locate(tenant, stream).rank ?? 0;
    const token = getStreamToken(tenant, stream);
    if (streams.length === summaries.length) {
      const added = Math.min(selected.length - index, STREAMS_PER_STEP + (streams.length >> 2));
      select.memory?.reserve(COPY_BYTES * added);
      summaries = summaries.withLength(streams.length + added);
    }
    summaries.set(streams.length, { token, rank, a, b, rows: hasDigests ? rows : -1 });
    streams.push(stream);
    snapshots.push(rank === 0 ? takeSnapshot(ingester, stream, select, nowMs) : undefined);
  }
  if (streams.length > 0) ingester.liveIndex?.noteRemoteQuery(instance!, streams.length);
  return {
    streams,
    summaries: summaries.withLength(streams.length),
    getChunks: (position) =>
      (snapshots[position] ??= takeSnapshot(ingester, streams[position]!, select)),
  };
}

/** A query of an earlier day selects as many streams as a recent one, but gets none of them. */
function estimateCopies(streams: readonly Stream[], firstMs: number, lastMs: number): number {
  const samples = Math.min(streams.length, SAMPLED_STREAMS);
  let found = 0;
  for (let sample = 0; sample < samples; sample++) {
    const { chunks } = streams[Math.floor((sample * streams.length) / samples)]!;
    if (chunks.some(({ builder }) => builder.rows > 0 && overlaps(builder, firstMs, lastMs)))
      found++;
  }
  return found && Math.ceil((found * streams.length) / samples);
}

function overlaps(chunk: UnflushedChunk, firstMs: number, lastMs: number): boolean {
  return chunk.lastMs >= firstMs && chunk.firstMs <= lastMs;
}

function takeSnapshot(
  { deps: { codecs, clock } }: Ingester,
  stream: Stream,
  select: Select,
  nowMs = clock.ticksMs(),
): readonly ChunkSnapshot[] {
  const chunks: ChunkSnapshot[] = [];
  for (const chunk of stream.chunks) {
    if (chunk.expiresMs !== undefined && chunk.expiresMs < nowMs) continue;
    const span = ChunkSpan.create(chunk, select, codecs);
    if (span === undefined) continue;
    const { digests, builder } = chunk;
    const a = digests?.a ?? builder.rows;
    const b = digests?.b ?? builder.uncompressedSize;
    chunks.push({ span, digests: digests?.snapshot(), a, b });
  }
  select.memory?.reserve(SNAPSHOT_BYTES * chunks.length);
  return chunks;
}

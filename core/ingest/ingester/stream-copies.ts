/**
 * Lists an ingester's copies of the streams that a querier selects. Each copy has a digest, by which
 * the querier finds the replicas that agree. Only a copy that is going to be read gets a snapshot.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { CopySummary, Digest, Digests } from "../../model/digests.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { Select } from "../../ports/log-source.ts";
import { ChunkSpan } from "./chunk-span.ts";
import type { Ingester } from "./ingester.ts";
import { getStreamToken } from "./ownership.ts";
import { selectStreams } from "./source.ts";
import type { Stream } from "./stream.ts";

export interface StreamCopy extends CopySummary {
  readonly stream: Stream;
  /** The owner's snapshot is of the same moment as its digest. */
  chunks: readonly ChunkSnapshot[] | undefined;
}

export interface ChunkSnapshot {
  readonly span: ChunkSpan;
  readonly digests: Digests | undefined;
  /** It changes whenever the chunk gets an entry. */
  readonly version: Digest;
}

/**
 * Digests cover the range widened to multiples of this. Replicas that have cut a busy stream into
 * different chunks have cells of different widths, but none that wide.
 */
const ALIGNMENT_MS = 1 << 16;
const STREAMS_PER_STEP = 256;
/** The memory of a listed copy, and of the snapshot of one of its chunks besides its span. */
const COPY_BYTES = 100;
const SNAPSHOT_BYTES = 100;

/**
 * The range must consist of whole milliseconds. `admit` gets the number of selected streams before any
 * is listed, and may throw.
 */
export async function listCopies(
  ingester: Ingester,
  select: Select,
  pacer: Pacer,
  admit?: (streams: number) => void,
): Promise<StreamCopy[]> {
  const { tenant, from, through } = select;
  const instance = ingester.find(tenant);
  if (instance === undefined) return [];
  const ownership = ingester.ownership;
  ownership?.refresh();
  const firstMs = nsToMsCeil(from);
  const lastMs = nsToMsCeil(through - 1n);
  const fromMs = Math.floor(firstMs / ALIGNMENT_MS) * ALIGNMENT_MS;
  const endMs = Math.ceil((nsToMsCeil(through) + 1) / ALIGNMENT_MS) * ALIGNMENT_MS;
  const streams = selectStreams(instance, select);
  admit?.(streams.length);
  const nowMs = ingester.deps.clock.ticksMs();
  const copies: StreamCopy[] = [];
  for (let position = 0; position < streams.length; position++) {
    if (position % STREAMS_PER_STEP === STREAMS_PER_STEP - 1) await pacer.step();
    const stream = streams[position]!;
    // Starting from the hash keeps apart the streams that share a token and their lines.
    let a = stream.hash32;
    let b = 0;
    let rows = 0;
    let hasDigests = true;
    for (const { builder, digests, expiresMs = Infinity } of stream.chunks) {
      // Sweeps release a chunk at different times on each replica, but all leave it out from now on.
      if (builder.rows === 0 || expiresMs < nowMs) continue;
      if (builder.lastMs >= firstMs && builder.firstMs <= lastMs) rows += builder.rows;
      const digest = digests?.sumOverlapping(fromMs, endMs);
      hasDigests &&= digest !== undefined;
      a = (a + (digest?.a ?? 0)) | 0;
      b = (b + (digest?.b ?? 0)) | 0;
    }
    if (rows === 0) continue;
    const rank = ownership?.locate(tenant, stream).rank ?? 0;
    const token = getStreamToken(tenant, stream);
    const copy = { stream, token, rank, a, b, rows: hasDigests ? rows : -1, chunks: undefined };
    select.memory?.reserve(COPY_BYTES);
    if (rank === 0) takeSnapshot(ingester, copy, select, nowMs);
    copies.push(copy);
  }
  if (copies.length > 0) ingester.liveIndex?.noteRemoteQuery(instance, copies.length);
  return copies;
}

/**
 * Returns the copy's snapshot, and takes it first if need be. A later one only has more lines,
 * except for those that have left memory because all queriers find them in the store.
 */
export function takeSnapshot(
  { deps: { codecs, clock } }: Ingester,
  copy: StreamCopy,
  select: Select,
  nowMs = clock.ticksMs(),
): readonly ChunkSnapshot[] {
  if (copy.chunks !== undefined) return copy.chunks;
  const chunks: ChunkSnapshot[] = [];
  for (const chunk of copy.stream.chunks) {
    if (chunk.expiresMs !== undefined && chunk.expiresMs < nowMs) continue;
    const span = ChunkSpan.create(chunk, select, codecs);
    if (span === undefined) continue;
    const { digests, builder } = chunk;
    const version = { a: digests?.a ?? builder.rows, b: digests?.b ?? builder.uncompressedSize };
    chunks.push({ span, digests: digests?.snapshot(), version });
  }
  select.memory?.reserve(SNAPSHOT_BYTES * chunks.length);
  copy.chunks = chunks;
  return chunks;
}

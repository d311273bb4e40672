/**
 * Lets the replicas of a stream store each line once. Before a replica uploads a chunk, it asks the
 * others what they have stored and indexed of that time, and leaves out the lines that it then finds
 * in the store. It waits while a replica of a lower rank still has lines of that time to store.
 *
 * Only positive evidence spares an upload. After any failure, and beside members that do not know
 * the call, a replica uploads its own copy, and the compactor merges the overlaps.
 */

import { callUnary, handleUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { REPLICA } from "../../cluster/rpc/methods.ts";
import type { Network } from "../../cluster/rpc/quorum.ts";
import type { STORED_CHUNKS_REQUEST, STORED_CHUNKS_RESPONSE } from "../../cluster/rpc/replica.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { literalTenant, SINGLE_TENANT, type Tenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import type { RingIdentity } from "../../ports/ring.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { computeTimeBounds } from "../../storage/chunk/merge.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { FindStoredRows } from "./chunk-uploader.ts";
import type { Instance } from "./instance.ts";
import type { Ownership } from "./ownership.ts";
import type { IngesterSettings } from "./settings.ts";
import { type ReportedChunk, StoredLines, type StoredLinesDeps } from "./stored-lines.ts";
import { UploadLog } from "./upload-log.ts";

export interface SharedFlushDeps extends Network, StoredLinesDeps {
  readonly settings: IngesterSettings;
  readonly logger: Logger;
  readonly holder: MemoryHolder;
  readonly findInstance: (tenant: Tenant) => Instance | undefined;
  readonly ownership: Ownership;
  readonly settle: () => Promise<void> | undefined;
  /** Whether this ingester is running and its uploads succeed. */
  readonly canUpload: () => boolean;
  /** Starts uploading and indexing the closed chunks. */
  readonly startFlush: () => void;
}

/** A stream with the closed chunks that are due. */
interface DueChunks {
  readonly stream: Stream;
  readonly chunks: readonly Chunk[];
}

/** What one sweep has done and learned so far. */
export interface SweepState {
  readonly pacer: Pacer;
  /** The members that did not respond, and are not asked again. */
  readonly unreachable: Set<string>;
  /** Called when a chunk's lines are in the store, with the time at which they were indexed. */
  readonly onStored: (chunk: Chunk, indexedMs: number) => void;
  /** The number of urgent chunks that another replica is about to store. */
  urgentCount: number;
  /** The chunks that may still wait for other replicas, in the order of the monotonic times of asking. */
  readonly deferred: { readonly chunks: readonly Chunk[]; readonly askedMs: number }[];
}

interface Findings {
  readonly stored: ReportedChunk[];
  /** The members of a lower rank that still have lines to store. */
  readonly awaited: string[];
}

type Response = MessageInit<typeof STORED_CHUNKS_RESPONSE>;
type StreamRequest = MessageOf<typeof STORED_CHUNKS_REQUEST>["streams"][number];

const CALL_TIMEOUT_MS = 5000;
/** Sweeps may be far more frequent than the index uploads that a chunk waits for. */
const MIN_ASK_INTERVAL_MS = 15_000;
/** Well below the time for which the other replica retains a chunk that it has indexed. */
const REVISIT_INTERVAL_MS = 45_000;
const REQUEST_BYTES = 256 << 10;
const STREAM_OVERHEAD_BYTES = 200;
/** An urgent chunk waits only while the other replica keeps uploading, and at most this long. */
const MAX_STALL_MS = 10_000;
const MAX_URGENT_WAIT_MS = 120_000;
/**
 * A sweep asks the other replicas, whose sweeps ask back. Without a pause, two that wait for a third
 * would keep each other busy.
 */
const MIN_SWEEP_INTERVAL_MS = 200;

export class SharedFlush {
  readonly log: UploadLog;
  /** The number of chunks that this ingester has uploaded, which shows others that it progresses. */
  uploadCount = 0;
  readonly #deps: SharedFlushDeps;
  readonly #storedLines: StoredLines;
  /** Until then, only a chunk that has just become urgent starts another sweep. */
  #nextSweepMs = -Infinity;
  /** By member ID, with the monotonic time at which the count last changed. */
  readonly #progress = new Map<string, { readonly uploadCount: number; readonly atMs: number }>();

  constructor(deps: SharedFlushDeps) {
    this.#deps = deps;
    this.log = new UploadLog(deps);
    this.#storedLines = new StoredLines(deps);
  }

  /** Returns the closed chunks that this replica must upload now. It never rejects. */
  async selectUploads(chunks: readonly Chunk[], sweep: SweepState): Promise<Chunk[]> {
    const { settings, clock, settle } = this.#deps;
    this.#markOverdue(chunks);
    const nowMs = clock.ticksMs();
    const isWaiting = ({ deferredMs = -Infinity, urgentSinceMs }: Chunk) =>
      urgentSinceMs === undefined && nowMs - deferredMs < MIN_ASK_INTERVAL_MS;
    const streams = Array.from(Map.groupBy(chunks, ({ stream }) => stream))
      .map(([stream, due]) => ({ stream, chunks: due }))
      .filter((due) => !due.chunks.every(isWaiting));
    // The digests count duplicates until they have been dropped.
    await settle()?.catch(this.#logFailure);
    const findings = await this.#askReplicas(streams, sweep);
    const own = new Set<Chunk>();
    const select = async ([due, { stored, awaited }]: [DueChunks, Findings]) => {
      for (const chunk of due.chunks) {
        // Most requests of a flush are these. Each response would start the next, past the scheduler.
        if (stored.length > 0) await sweep.pacer.step();
        const indexedMs = await this.#storedLines.findEqual(chunk, stored).catch(this.#logFailure);
        chunk.deferredMs = undefined;
        if (indexedMs !== undefined) sweep.onStored(chunk, indexedMs);
        else if (awaited.length === 0 || !this.#mayWait(chunk, awaited)) own.add(chunk);
        else chunk.deferredMs = nowMs;
        if (chunk.deferredMs !== undefined && chunk.urgentSinceMs !== undefined)
          sweep.urgentCount++;
      }
    };
    await mapConcurrent([...findings], settings.concurrentFlushes, select);
    const unstored = chunks.filter(isUnstored);
    if (unstored.length > 0) sweep.deferred.push({ chunks: unstored, askedMs: nowMs });
    return chunks.filter((chunk) => own.has(chunk));
  }

  /** After a failure, all rows are uploaded. */
  readonly findStoredRows: FindStoredRows = (chunk) =>
    this.#storedLines.findStoredRows(chunk).catch(this.#logFailure);

  readonly #logFailure = (err: unknown): undefined => {
    this.#deps.logger.log("debug", "failed to read the chunk of another replica", { err });
  };

  /**
   * Adopts what the other replicas have stored of the chunks that a long sweep has left to them. If
   * they released a chunk long before this one, every query would have to compare the copies.
   */
  async revisitDeferred(sweep: SweepState): Promise<void> {
    const dueMs = this.#deps.clock.ticksMs() - REVISIT_INTERVAL_MS;
    while (sweep.deferred.length > 0 && sweep.deferred[0]!.askedMs <= dueMs) {
      const chunks = sweep.deferred.shift()!.chunks.filter(isUnstored);
      // They are counted in `urgentCount` already, and the next sweep uploads what remains.
      await this.selectUploads(chunks, { ...sweep });
    }
  }

  respond({ id, streams: requests, isLeaving }: MessageOf<typeof STORED_CHUNKS_REQUEST>): Response {
    const { ownership, clock, startFlush } = this.#deps;
    ownership.refresh();
    let mustFlush = false;
    const streams = requests.flatMap((request, position) => {
      const isPending = this.#prepareToStore(request, isLeaving ? undefined : id);
      mustFlush ||= isPending && request.isUrgent;
      const chunks = this.log.find(request).map((record) => ({
        ...record,
        ...record.ref,
        index: this.#deps.storeBinding.describeIndex(record.ref),
        a: record.a >>> 0,
        b: record.b >>> 0,
        ageMs: Math.max(0, Math.floor(clock.ticksMs() - record.indexedMs)),
      }));
      return isPending || chunks.length > 0 ? [{ position, isPending, chunks }] : [];
    });
    if (mustFlush && clock.ticksMs() >= this.#nextSweepMs) {
      this.#nextSweepMs = clock.ticksMs() + MIN_SWEEP_INTERVAL_MS;
      startFlush();
    }
    return { streams, uploadCount: this.uploadCount };
  }

  /**
   * Returns whether the caller should wait for this replica to store some lines. An urgent request
   * closes their chunks on all replicas, so that their next chunks begin together too. A caller
   * without an ID has no rank.
   */
  #prepareToStore(request: StreamRequest, callerId: string | undefined): boolean {
    const { findInstance, ownership, clock, canUpload } = this.#deps;
    const tenant = literalTenant(request.tenant);
    const stream = findInstance(tenant)?.find(request.labels);
    if (stream === undefined) return false;
    const { rank, others } = ownership.locate(tenant, stream);
    const isAhead = canUpload() && !others.slice(0, rank).some(({ id }) => id === callerId);
    let isPending = false;
    for (const chunk of stream.chunks) {
      const { indexed, minTime, maxTime } = chunk;
      if (indexed || maxTime < request.minTime || minTime > request.maxTime) continue;
      isPending = isAhead;
      if (!request.isUrgent) continue;
      if (!chunk.closed) chunk.closeReason = "forced";
      chunk.closed = true;
      if (!isAhead || chunk.urgentSinceMs !== undefined) continue;
      chunk.urgentSinceMs = clock.ticksMs();
      this.#nextSweepMs = -Infinity;
    }
    return isPending;
  }

  /** By this time, the other replica would normally have closed, uploaded and indexed the lines. */
  #markOverdue(chunks: readonly Chunk[]): void {
    const { clock, settings } = this.#deps;
    const { maxChunkAgeMs, chunkIdlePeriodMs, indexUploadPeriodMs } = settings;
    const nowMs = clock.ticksMs();
    for (const chunk of chunks) {
      if (nowMs - chunk.dueSinceMs! > maxChunkAgeMs + chunkIdlePeriodMs + indexUploadPeriodMs)
        chunk.urgentSinceMs ??= nowMs;
    }
  }

  #mayWait({ urgentSinceMs }: Chunk, awaited: readonly string[]): boolean {
    if (urgentSinceMs === undefined) return true;
    const nowMs = this.#deps.clock.ticksMs();
    const progressMs = Math.max(
      urgentSinceMs,
      ...awaited.map((id) => this.#progress.get(id)!.atMs),
    );
    return nowMs - progressMs < MAX_STALL_MS && nowMs - urgentSinceMs < MAX_URGENT_WAIT_MS;
  }

  async #askReplicas(streams: readonly DueChunks[], sweep: SweepState) {
    const { ownership } = this.#deps;
    ownership.refresh();
    const findings = new Map<DueChunks, Findings>();
    const byMember = new Map<string, { member: RingIdentity; streams: DueChunks[] }>();
    const leaving = ownership.listLeaving();
    const othersLeaving = leaving.filter(({ id }) => id !== ownership.selfId);
    const isLeaving = othersLeaving.length < leaving.length;
    for (const due of streams) {
      findings.set(due, { stored: [], awaited: [] });
      const { others } = ownership.locate(due.stream.tenant, due.stream);
      for (const member of [...others, ...othersLeaving])
        byMember.getOrInsertComputed(member.id, () => ({ member, streams: [] })).streams.push(due);
    }
    const askMember = async ({
      member,
      streams,
    }: {
      member: RingIdentity;
      streams: DueChunks[];
    }) => {
      for (const batch of splitRequests(streams)) {
        if (sweep.unreachable.has(member.id)) return;
        await this.#ask(member, batch, { findings, isLeaving }).catch(() =>
          sweep.unreachable.add(member.id),
        );
      }
    };
    await Promise.all(Array.from(byMember.values(), askMember));
    return findings;
  }

  async #ask(
    { id, address }: RingIdentity,
    batch: readonly DueChunks[],
    { findings, isLeaving }: { findings: ReadonlyMap<DueChunks, Findings>; isLeaving: boolean },
  ): Promise<void> {
    const { peers, clock, ownership } = this.#deps;
    const streams = batch.map(({ stream, chunks }) => ({
      tenant: stream.tenant,
      labels: stream.labelText,
      isUrgent: chunks.some(({ urgentSinceMs }) => urgentSinceMs !== undefined),
      ...computeTimeBounds(chunks, undefined),
    }));
    const { streams: responses, uploadCount } = await callUnary(
      peers.getPeer(address, id),
      REPLICA.storedChunks,
      { id: ownership.selfId, streams, isLeaving },
      // Loki rejects a call without a tenant.
      asTenant(SINGLE_TENANT, { timeoutMs: CALL_TIMEOUT_MS }),
    );
    if (this.#progress.get(id)?.uploadCount !== uploadCount)
      this.#progress.set(id, { uploadCount, atMs: clock.ticksMs() });
    for (const { position, isPending, chunks } of responses) {
      const due = batch[position]!;
      const { stored, awaited } = findings.get(due)!;
      const { rank, others } = ownership.locate(due.stream.tenant, due.stream);
      // Both must agree on their order, so that two replicas never wait for each other.
      if (isPending && others.slice(0, rank).some((other) => other.id === id)) awaited.push(id);
      for (const { minTime, maxTime, fingerprint, a, b, ageMs, index, ...ref } of chunks) {
        const indexedMs = clock.ticksMs() - ageMs;
        stored.push({ minTime, maxTime, fingerprint, a: a | 0, b: b | 0, indexedMs, index, ref });
      }
    }
  }
}

/** Until its WAL is replayed, an ingester has no `SharedFlush`, and nothing to report. */
export function serveSharedFlush(getSharing: () => SharedFlush | undefined): RpcHandlers {
  return handleUnary(REPLICA.storedChunks, async (request) => getSharing()?.respond(request) ?? {});
}

/** Whether a chunk is neither uploaded nor adopted. */
function isUnstored({ flushedMs }: Chunk): boolean {
  return flushedMs === undefined;
}

function* splitRequests(streams: readonly DueChunks[]): Generator<DueChunks[]> {
  const batch: DueChunks[] = [];
  let bytes = 0;
  for (const due of streams) {
    batch.push(due);
    bytes += STREAM_OVERHEAD_BYTES * due.chunks.length + due.stream.labelText.length;
    if (bytes < REQUEST_BYTES) continue;
    yield batch.splice(0);
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

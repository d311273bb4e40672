/**
 * Runs a scan where the recent lines are. One call to each lokits ingester opens a snapshot, and
 * returns its status, a digest of each selected stream, and for a log query the first lines of the
 * streams that it owns. A metric query continues the call to have its windows aggregated, because
 * those depend on the store's listing, the label policy and pending deletes.
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { ChangeNotifier } from "../../lib/concurrency/change-notifier.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import {
  Corrupt,
  MemoryExhausted,
  ReaderLost,
  TooManyStreams,
  Unavailable,
} from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { FlushedChunks } from "../../model/flushed-chunks.ts";
import type { StreamSpans } from "../../ports/log-source.ts";
import { PLAN_VERSION } from "../engine/plan/message.ts";
import { confirmCopies } from "./choose-copies.ts";
import type {
  CompleteRead,
  CompleteReads,
  CompleteReadsDeps,
  ReplicaAccess,
} from "./complete-reads.ts";
import { countCopySets } from "./complete-reads.ts";
import { IngesterBusy, SnapshotOpener } from "./open-snapshots.ts";
import { buildLogQuery, createFailover, type IngesterRead } from "./read-streams.ts";
import { listChunks, listPages, type RecentStreams } from "./unlisted-streams.ts";

type Read = Omit<IngesterRead, keyof ReplicaAccess>;
export type RecentRead = CompleteRead<StreamSpans[]> & RecentStreams;
type Memory = NonNullable<Read["select"]["memory"]>;

/** A window's first lines take this fraction of the slice size, and at most this much. */
const WINDOW_FRACTION = 1 / 8;
const MAX_WINDOW_BYTES = 256 << 10;
/** Each retry makes the other ingesters begin a listing in vain. */
const BUSY_BACKOFF = { minMs: 200, maxMs: 1000 };
/** The same while a snapshot of this querier may be in the way, whose end is a better cue. */
const MAX_OWN_WAIT_MS = 3000;
const BUSY = Symbol("busy");

export class SnapshotReader {
  readonly #reads: CompleteReads;
  readonly #deps: CompleteReadsDeps;
  readonly #opener = new SnapshotOpener();
  /** Scans that a busy ingester has refused retry one at a time, in the order of their arrival. */
  readonly #retryLock = new Semaphore(1);
  /** The number of scans that are using their snapshots, and of those that have ended. */
  #openCount = 0;
  #endedCount = 0;
  readonly #ended = new ChangeNotifier();

  constructor(reads: CompleteReads, deps: CompleteReadsDeps) {
    this.#reads = reads;
    this.#deps = deps;
  }

  /** Returns undefined unless snapshots give a complete result. The plain way then takes over. */
  async read(read: Read): Promise<RecentRead | undefined> {
    const { select, hints } = read;
    const { signal } = select;
    // Only these readers abort their signal when they are done, which ends the snapshots.
    const isScan =
      hints.page !== undefined || hints.listsOnly || hints.byStream || hints.allowsPushdown;
    if (!isScan || signal === undefined) return undefined;
    if (!FAST_PATHS.snapshots.isEnabled) return undefined;
    const first = await this.#attempt(read, signal);
    if (first !== BUSY) return first;
    return await this.#retryLock.run(async () => {
      for (let refusals = 1; ; refusals++) {
        const endedBefore = this.#endedCount;
        const result = await this.#attempt(read, signal);
        if (result !== BUSY) return result;
        if (this.#openCount > 0 && this.#endedCount === endedBefore) {
          const timeout = { clock: read.clock, ms: MAX_OWN_WAIT_MS, signal };
          await waitAtMost(timeout, this.#ended.next(signal));
          // The ingesters need a moment to notice.
          await read.clock.sleep(BUSY_BACKOFF.minMs, signal);
        } else await read.clock.sleep(backoffMs(BUSY_BACKOFF, refusals), signal);
      }
    }, signal);
  }

  #track(lease: AbortSignal): void {
    if (lease.aborted) return;
    this.#openCount++;
    lease.addEventListener("abort", () => {
      this.#openCount--;
      this.#endedCount++;
      this.#ended.notify();
    });
  }

  async #attempt(
    read: Read,
    signal: AbortSignal,
    isRepeated = false,
  ): Promise<RecentRead | typeof BUSY | undefined> {
    signal.throwIfAborted();
    const lease = new AbortController();
    const options = { once: true, signal: lease.signal };
    signal.addEventListener("abort", () => lease.abort(signal.reason), options);
    let result: RecentRead | undefined;
    let hasLostIngester = false;
    try {
      result = await this.#readSnapshots(read, lease.signal);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof IngesterBusy) return BUSY;
      const isIngesterFailure = error instanceof Unavailable || error instanceof Corrupt;
      if (!isIngesterFailure || error instanceof MemoryExhausted) throw error;
      hasLostIngester = error instanceof ReaderLost;
    } finally {
      if (result === undefined) lease.abort(new Unavailable("the snapshots are not used"));
    }
    // The other ingesters' snapshots cost far less than the plain way.
    if (hasLostIngester && !isRepeated) return await this.#attempt(read, signal, true);
    if (result === undefined) return undefined;
    FAST_PATHS.snapshots.uses++;
    this.#track(lease.signal);
    return result;
  }

  async #readSnapshots(read: Read, lease: AbortSignal) {
    const { select, hints, clock, sliceBytes } = read;
    const { from, through, shards = [], memory, pass } = select;
    const { ring } = this.#deps;
    const copySets = countCopySets(this.#deps);
    const minUnlisted = Math.max(1, FAST_PATHS.unlistedStreams.thresholds.minStreams);
    const { onUnlisted } = hints;
    const opening = {
      release: PLAN_VERSION,
      selector: buildLogQuery(select, hints),
      log: hints.encodedPipeline?.() ?? new Uint8Array(),
      isBackward: hints.page?.direction === "backward",
      from,
      through,
      shards,
      pass: pass && { ...pass, maxStreams: Math.ceil(pass.maxStreams / copySets) },
      minUnlisted: onUnlisted ? minUnlisted : 0,
    };
    const request = hints.page && {
      limit: Number.isFinite(hints.page.limit) ? hints.page.limit : 0,
      maxBytes: Math.ceil(sliceBytes / Math.max(1, ring.instances().length)),
    };
    const windowBytes = Math.ceil(Math.min(MAX_WINDOW_BYTES, WINDOW_FRACTION * sliceBytes));
    const deps = {
      clock,
      lease,
      windowBytes,
      ...(memory && { memory: releaseOnAbort(memory, lease) }),
    };
    const quorum = this.#reads.createQuorum(select);
    const listings = await this.#opener.open(quorum, [opening, request], deps).catch((error) => {
      throw error instanceof TooManyStreams ? new TooManyStreams(copySets * error.streams) : error;
    });
    const statuses = new Map(listings.map(({ member, status }) => [member.id, status]));
    const access = this.#reads.check(select, quorum, statuses);
    if (access === undefined) return undefined;

    const options = { ...read, withFailover: createFailover({ ...read, ...access }) };
    const copies = confirmCopies(listings, access.gaps, access.replication);
    const streams = request
      ? await listPages(copies, {
          ...options,
          request,
          direction: hints.page!.direction,
          maxSpanBytes: 2 * windowBytes,
        })
      : await listChunks(copies, options);
    const flushed = FlushedChunks.decode(listings.flatMap(({ flushed }) => flushed));
    return { ...streams, flushed };
  }
}

/** Keeps the listings of abandoned attempts from adding up. */
function releaseOnAbort(memory: Memory, lease: AbortSignal): Memory {
  let heldBytes = 0;
  lease.addEventListener("abort", () => memory.release(heldBytes), { once: true });
  return {
    reserve(bytes) {
      if (lease.aborted) return;
      memory.reserve(bytes);
      heldBytes += bytes;
    },
    release(bytes) {
      if (lease.aborted) return;
      memory.release(bytes);
      heldBytes -= bytes;
    },
  };
}

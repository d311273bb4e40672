/**
 * Runs a scan where the recent lines are. One call to each lokits ingester opens a snapshot, and
 * returns its status, a digest of each selected stream, and for a log query the first lines of the
 * streams that it owns. A metric query continues the call to have its windows aggregated, because
 * those depend on the store's listing, the label policy and pending deletes.
 */

import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Corrupt, MemoryExhausted, TooManyStreams, Unavailable } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { StreamSpans } from "../../ports/log-source.ts";
import { chooseCopies } from "./choose-copies.ts";
import type {
  CompleteRead,
  CompleteReads,
  CompleteReadsDeps,
  ReplicaAccess,
} from "./complete-reads.ts";
import { countCopySets } from "./complete-reads.ts";
import { IngesterBusy, SnapshotOpener } from "./open-snapshots.ts";
import { buildLogQuery, createFailover, type IngesterRead } from "./read-streams.ts";
import { describeCopies, listChunkSpans, listPageSpans } from "./snapshot-spans.ts";

type Read = Omit<IngesterRead, keyof ReplicaAccess>;
type Memory = NonNullable<Read["select"]["memory"]>;

/** A window's first lines take this fraction of the slice size, and at most this much. */
const WINDOW_FRACTION = 1 / 8;
const MAX_WINDOW_BYTES = 256 << 10;
const BUSY_RETRY_MS = 200;
const BUSY = Symbol("busy");

export class SnapshotReader {
  readonly #reads: CompleteReads;
  readonly #deps: CompleteReadsDeps;
  readonly #opener = new SnapshotOpener();
  /** Scans that a busy ingester has refused retry one at a time, in the order of their arrival. */
  readonly #retryLock = new Semaphore(1);

  constructor(reads: CompleteReads, deps: CompleteReadsDeps) {
    this.#reads = reads;
    this.#deps = deps;
  }

  /** Returns undefined unless snapshots give a complete result. The plain way then takes over. */
  async read(read: Read): Promise<CompleteRead<StreamSpans[]> | undefined> {
    const { select, hints, release } = read;
    const { signal } = select;
    // Only these readers abort their signal when they are done, which ends the snapshots.
    const isScan =
      hints.page !== undefined || hints.listsOnly || hints.byStream || hints.allowsPushdown;
    if (!isScan || signal === undefined || release === undefined) return undefined;
    if (!FAST_PATHS.snapshots.isEnabled) return undefined;
    const first = await this.#attempt(read, signal);
    if (first !== BUSY) return first;
    return await this.#retryLock.run(async () => {
      for (;;) {
        const result = await this.#attempt(read, signal);
        if (result !== BUSY) return result;
        await read.clock.sleep(BUSY_RETRY_MS, signal);
      }
    }, signal);
  }

  async #attempt(
    read: Read,
    signal: AbortSignal,
  ): Promise<CompleteRead<StreamSpans[]> | typeof BUSY | undefined> {
    signal.throwIfAborted();
    const lease = new AbortController();
    const options = { once: true, signal: lease.signal };
    signal.addEventListener("abort", () => lease.abort(signal.reason), options);
    let result: CompleteRead<StreamSpans[]> | undefined;
    try {
      result = await this.#readSnapshots(read, lease.signal);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof IngesterBusy) return BUSY;
      const isIngesterFailure = error instanceof Unavailable || error instanceof Corrupt;
      if (!isIngesterFailure || error instanceof MemoryExhausted) throw error;
    } finally {
      if (result === undefined) lease.abort(new Unavailable("the snapshots are not used"));
    }
    if (result !== undefined) FAST_PATHS.snapshots.uses++;
    return result;
  }

  async #readSnapshots(read: Read, lease: AbortSignal) {
    const { select, hints, release, clock, sliceBytes } = read;
    const { from, through, shards = [], memory, pass } = select;
    const { ring } = this.#deps;
    const copySets = countCopySets(this.#deps);
    const opening = {
      release: release!,
      selector: buildLogQuery(select, hints),
      log: hints.encodedPipeline?.() ?? new Uint8Array(),
      isBackward: hints.page?.direction === "backward",
      from,
      through,
      shards,
      pass: pass && { ...pass, maxStreams: Math.ceil(pass.maxStreams / copySets) },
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
    const copies = await describeCopies(
      chooseCopies(listings, access.gaps, access.replication),
      options,
    );
    const value = request
      ? await listPageSpans(copies, {
          ...options,
          request,
          direction: hints.page!.direction,
          maxSpanBytes: 2 * windowBytes,
        })
      : listChunkSpans(copies, { ...options, allowsPushdown: hints.allowsPushdown ?? false });
    return { value, flushed: listings.flatMap(({ flushed }) => flushed) };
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

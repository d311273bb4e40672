/**
 * A querier's part in the rule for complete reads (docs/design/cluster.md). After reading the
 * ingesters' memory, it gets the status of the same ingesters. That decides whether they were
 * enough, and whether cached listings of the store may lack lines that their memory lacked too.
 */

import type { Replication } from "../../cluster/ring/roster.ts";
import { isMinority } from "../../cluster/ring/roster.ts";
import { callUnary } from "../../cluster/rpc/call.ts";
import { asTenant, LOKITS_QUERIER_KEY, MERGING } from "../../cluster/rpc/call-metadata.ts";
import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Network } from "../../cluster/rpc/quorum.ts";
import { Quorum, unaryCall } from "../../cluster/rpc/quorum.ts";
import type { ReplicaStatus } from "../../cluster/rpc/replica.ts";
import { Unavailable } from "../../model/errors.ts";
import { type FlushedChunk, FlushedChunks } from "../../model/flushed-chunks.ts";
import { addWarning } from "../../model/stats.ts";
import { isAffectedBy, warnOfLoss } from "../../model/wal-loss.ts";
import type { Select } from "../../ports/log-source.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";
import { parseChunkKey } from "../../storage/chunk/keys.ts";
import { toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import { differAt, type IndexPeriod } from "../../storage/store/index/index-periods.ts";
import { printIndexSelector } from "./index-calls.ts";

const MAX_ATTEMPTS = 6;
const PROBE_TIMEOUT_MS = 2000;
/** A request that every kind of ingester accepts, and that matches no chunk. */
const STATUS_ONLY = { matchers: '{lokits="status"}', start: 0n, end: 1n, wantsStatus: true };

export interface CompleteReadsDeps extends Network {
  readonly ring: Ring;
  readonly replication: Replication;
  /** The index that this querier reads. */
  readonly indexes?: readonly IndexPeriod[];
  /** Makes the next lookup in the store use new listings. */
  readonly expireListings: () => void;
}

/** By ingester ID. Loki's ingesters respond without a status. */
type Statuses = ReadonlyMap<string, ReplicaStatus | undefined>;

/** The ways in which one read calls the ingesters. */
export interface ReplicaAccess {
  readonly quorum: Quorum;
  /** Runs a call after the store has been listed, and warns if it may have missed lines. */
  readonly callLater: <T>(call: (quorum: Quorum) => Promise<T>) => Promise<T>;
}

export interface CompleteRead<T> {
  readonly value: T;
  /** The chunks that the same ingesters have flushed recently, with duplicates. */
  readonly flushed: FlushedChunks;
}

/** What a read that is complete has found out about the ingesters. */
interface Coverage {
  readonly holders: readonly RingIdentity[];
  /** The statuses that the store's listing accounts for. */
  readonly listed: Statuses;
}

export class CompleteReads {
  readonly #deps: CompleteReadsDeps;
  /** The statuses that the current listings account for. The map is replaced on each change. */
  #listed: Statuses = new Map();
  #ringChanges = 0;

  constructor(deps: CompleteReadsDeps) {
    this.#deps = deps;
    deps.ring.watch(() => {
      this.#ringChanges++;
      const ids = new Set(deps.ring.instances().map(({ id }) => id));
      this.#listed = new Map([...this.#listed].filter(([id]) => ids.has(id)));
      deps.expireListings();
    });
  }

  /** Returns a quorum of the ring, whose calls are not checked. */
  createQuorum(select: Pick<Select, "tenant" | "signal">): Quorum {
    return new Quorum(() => this.#deps.ring.allReplicas("read"), this.#deps, toCallOptions(select));
  }

  /**
   * Runs `read` until enough ingesters have taken part, or adds a warning. The caller must look in
   * the store only afterwards.
   */
  async run<T>(
    select: Select,
    read: (access: ReplicaAccess) => Promise<T>,
    { listsChunks = false } = {},
  ): Promise<CompleteRead<T>> {
    let required: readonly RingIdentity[] | undefined;
    for (let attempt = 1; ; attempt++) {
      const ringChanges = this.#ringChanges;
      const hasOtherMembers = () => required !== undefined || ringChanges !== this.#ringChanges;
      const quorum: Quorum = required
        ? this.#requireAll(required, select)
        : this.createQuorum(select);
      let outcome: CompleteRead<T> & { holders: readonly RingIdentity[]; gaps: RingIdentity[] };
      try {
        outcome = await this.#attempt(select, quorum, read, listsChunks);
      } catch (error) {
        if (!(error instanceof Unavailable) || !hasOtherMembers() || attempt === MAX_ATTEMPTS)
          throw error;
        required = undefined;
        continue;
      }
      if (outcome.gaps.length === 0) return outcome;
      required = await this.#findSufficient(select, outcome.holders);
      if (attempt < MAX_ATTEMPTS && hasOtherMembers()) continue;
      this.#warnOfGaps(select, outcome.gaps);
      return outcome;
    }
  }

  /**
   * Checks a read whose responses ended with their ingesters' statuses. Unless they were too few, it
   * returns the ingesters that do not count, and the way to call the others again.
   */
  check(
    select: Select,
    quorum: Quorum,
    statuses: Statuses,
  ):
    | (ReplicaAccess & {
        readonly gaps: readonly RingIdentity[];
        readonly replication: Replication;
      })
    | undefined {
    const coverage = this.#noteStatuses(select, statuses);
    const { holders } = coverage;
    if (this.#findGaps(holders, statuses).length > 0) return undefined;
    const callLater = this.#createLaterCall(select, quorum, () => coverage);
    return {
      quorum,
      callLater,
      gaps: this.#listUncounted(holders, statuses),
      replication: this.#findReplication(statuses),
    };
  }

  #createLaterCall(
    select: Select,
    quorum: Quorum,
    getCoverage: () => Coverage,
  ): ReplicaAccess["callLater"] {
    return async (call) => {
      const { holders, listed } = getCoverage();
      // An ingester in a new epoch may lack lines that were stored after the query's listing.
      const isUnchanged = (id: string, status: ReplicaStatus | undefined) =>
        !status?.epoch || status.epoch === listed.get(id)?.epoch;
      const attempt = async (later: Quorum) => {
        const result = await call(later);
        const { statuses } = await requestStatuses(later, STATUS_ONLY);
        quorum.preferred = later.preferred;
        const unchanged = [...statuses].filter(([id, status]) => isUnchanged(id, status));
        return { result, gaps: this.#findGaps(holders, new Map(unchanged)) };
      };
      let outcome = await attempt(quorum.fork());
      // The ring's quorum is too small if one of the holders has left the ring or restarted since.
      const required =
        outcome.gaps.length > 0 && (await this.#findSufficient(select, holders, isUnchanged));
      if (required) {
        outcome = await attempt(this.#requireAll(required, select)).catch((error) => {
          if (!(error instanceof Unavailable)) throw error;
          return outcome;
        });
      }
      this.#warnOfGaps(select, outcome.gaps);
      return outcome.result;
    };
  }

  #requireAll(instances: readonly RingIdentity[], select: Select): Quorum {
    return new Quorum(() => ({ instances, maxErrors: 0 }), this.#deps, toCallOptions(select));
  }

  #noteStatuses(select: Select, statuses: Statuses): Coverage {
    const { stats } = select;
    // A querier has no record of its own. If all ingesters miss their store, it is unlikely to have it.
    const mismatches = Array.from(statuses.values(), (status) => status?.storeMismatch);
    if (mismatches[0] && mismatches.every(Boolean)) addWarning(stats, mismatches[0]);
    this.#expireIfChanged(statuses);
    const holders = this.#listHolders(statuses);
    this.#warnOfLosses(select, holders, statuses);
    return { listed: this.#listed, holders };
  }

  /** Damaged WALs do no harm as long as the other replicas have their lines. */
  #warnOfLosses(select: Select, holders: readonly RingIdentity[], statuses: Statuses): void {
    const damaged = holders.flatMap((member) => {
      const loss = statuses.get(member.id)?.walLoss;
      return loss && isAffectedBy(loss, select) ? { ...member, loss } : [];
    });
    const areFew = isMinority(damaged, this.#findReplication(statuses));
    for (const { id, loss } of damaged)
      if (!areFew || !loss.hasCopies) warnOfLoss(select, loss, `ingester ${id}`);
  }

  async #attempt<T>(
    select: Select,
    quorum: Quorum,
    read: (access: ReplicaAccess) => Promise<T>,
    listsChunks: boolean,
  ) {
    // `coverage` is set below, before the caller can open a span.
    const callLater = this.#createLaterCall(select, quorum, () => coverage);
    const value = await read({ quorum, callLater });
    const request = listsChunks
      ? {
          matchers: printIndexSelector(select),
          start: select.from,
          end: select.through,
          wantsStatus: true,
        }
      : STATUS_ONLY;
    const { statuses, chunkKeys } = await requestStatuses(quorum, request);
    const coverage = this.#noteStatuses(select, statuses);
    const { holders } = coverage;
    const flushed = FlushedChunks.from(parseChunkKeys(chunkKeys, select.tenant));
    return { value, flushed, holders, gaps: this.#findGaps(holders, statuses) };
  }

  /** Returns the members that respond, or undefined if even all of them are not enough. */
  async #findSufficient(
    select: Select,
    members: readonly RingIdentity[],
    isUsable = (_id: string, _status: ReplicaStatus | undefined) => true,
  ) {
    const done = new AbortController();
    const options = { ...toCallOptions(select), signal: done.signal, timeoutMs: PROBE_TIMEOUT_MS };
    const statuses = new Map<string, ReplicaStatus | undefined>();
    const probe = async ({ id, address }: RingIdentity) => {
      const { status } = await callUnary(
        this.#deps.peers.getPeer(address, id),
        QUERIER.chunkIds,
        STATUS_ONLY,
        options,
      );
      if (isUsable(id, status)) statuses.set(id, status);
      if (this.#findGaps(members, statuses).length === 0) done.abort();
    };
    await Promise.allSettled(members.map(probe));
    select.signal?.throwIfAborted();
    return done.signal.aborted ? members.filter(({ id }) => statuses.has(id)) : undefined;
  }

  /** Returns every ingester that may hold unflushed lines. */
  #listHolders(statuses: Statuses): RingIdentity[] {
    const rosters = [...statuses.values()].flatMap((status) => status?.roster ?? []);
    const members = [...rosters, ...this.#deps.ring.instances()];
    return [...new Map(members.map((member) => [member.id, member])).values()];
  }

  /** Returns the ingesters that do not count, if a line could be missing because of them. */
  #findGaps(holders: readonly RingIdentity[], statuses: Statuses): RingIdentity[] {
    // If all have responded, every copy that still exists has been read.
    if (holders.every(({ id }) => statuses.has(id) && !this.#hasOtherIndex(statuses.get(id))))
      return [];
    const gaps = this.#listUncounted(holders, statuses);
    return isMinority(gaps, this.#findReplication(statuses)) ? [] : gaps;
  }

  #listUncounted(holders: readonly RingIdentity[], statuses: Statuses): RingIdentity[] {
    return holders.filter(({ id }) => {
      const status = statuses.get(id);
      return !statuses.has(id) || status?.isIncomplete || this.#hasOtherIndex(status);
    });
  }

  /** The lines that such an ingester has flushed are neither in its memory nor in this index. */
  #hasOtherIndex(status: ReplicaStatus | undefined): boolean {
    const { clock, indexes = [] } = this.#deps;
    return differAt(clock.nowMs(), indexes, status?.indexes ?? []);
  }

  /** Lines that were acknowledged under a lower factor have fewer copies. */
  #findReplication(statuses: Statuses): Replication {
    const { replicationFactor, zoneAware } = this.#deps.replication;
    const factors = Array.from(statuses.values(), (status) => status?.lowestFactor || Infinity);
    return { zoneAware, replicationFactor: Math.min(replicationFactor, ...factors) };
  }

  #warnOfGaps({ stats }: Select, gaps: readonly RingIdentity[]): void {
    if (gaps.length === 0) return;
    const ids = gaps.map(({ id }) => id).sort();
    const differing = ids.filter((id) => this.#hasOtherIndex(this.#listed.get(id)));
    const text =
      differing.length > 0
        ? `lines may be missing: this querier and these ingesters differ in schema_config or the index prefix: ${differing.join(", ")}`
        : `recent lines may be missing: these ingesters are unavailable or recovering: ${ids.join(", ")}`;
    if (stats === undefined) throw new Unavailable(text);
    addWarning(stats, text);
  }

  #expireIfChanged(statuses: Statuses): void {
    const hasChanged = [...statuses].some(([id, status]) => {
      const before = this.#listed.get(id);
      return (
        status?.epoch !== before?.epoch ||
        status?.departures !== before?.departures ||
        status?.storeMismatch !== before?.storeMismatch ||
        this.#hasOtherIndex(status) !== this.#hasOtherIndex(before)
      );
    });
    if (!hasChanged) return;
    this.#listed = new Map([...this.#listed, ...statuses]);
    this.#deps.expireListings();
  }
}

/** Returns statuses only of the ingesters that have taken part in all calls of the quorum. */
async function requestStatuses(quorum: Quorum, request: typeof STATUS_ONLY) {
  const responses = [...(await quorum.callByMember(unaryCall(QUERIER.chunkIds, request)))];
  const steady = responses.filter(([id]) => quorum.steady!.has(id));
  return {
    statuses: new Map(steady.map(([id, { status }]) => [id, status])),
    chunkKeys: responses.flatMap(([, { chunkIDs }]) => chunkIDs),
  };
}

function parseChunkKeys(keys: readonly string[], tenant: string): FlushedChunk[] {
  return [...new Set(keys)].flatMap((key) => {
    const name = parseChunkKey(key);
    return name?.tenant === tenant
      ? { fingerprint: name.fingerprint, ref: toUnsizedRef(name) }
      : [];
  });
}

function toCallOptions({ tenant, signal }: Pick<Select, "tenant" | "signal">) {
  return asTenant(tenant, { signal, metadata: { [LOKITS_QUERIER_KEY]: MERGING } });
}

/** Returns how many times as many streams the ring has as one of its members. */
export function countCopySets({ ring, replication }: CompleteReadsDeps): number {
  return Math.max(1, ring.allReplicas("read").instances.length / replication.replicationFactor);
}

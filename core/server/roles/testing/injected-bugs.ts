/** Bugs that can be injected into a simulated cluster to prove that the simulation detects them. */

import type { RingDesc } from "../../../cluster/ring/desc.ts";
import { GossipRingStore, type GossipStoreDeps } from "../../../cluster/ring/gossip-store.ts";
import { DEFAULT_RING, StoredRing } from "../../../cluster/ring/ring.ts";
import { Addressing } from "../../../cluster/rpc/addressing.ts";
import type { PeerCall } from "../../../cluster/rpc/quorum.ts";
import { Quorum } from "../../../cluster/rpc/quorum.ts";
import type { ReplicaStatus } from "../../../cluster/rpc/replica.ts";
import { RingPusher } from "../../../ingest/distributor/ring-pusher.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { Flusher } from "../../../ingest/ingester/sweep.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { NO_FLUSHED_CHUNKS } from "../../../model/flushed-chunks.ts";
import type { PushStream } from "../../../model/push.ts";
import type { ReplicationSet } from "../../../ports/ring.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { resultEntries } from "../../../query/frontend/merge.ts";
import { CompleteReads } from "../../../query/remote/complete-reads.ts";
import { StoreIdentity } from "../../../storage/store/identity.ts";
import { Buckets } from "../../../storage/store/objects/buckets.ts";
import { Replica } from "../replica.ts";
import { patch } from "./patch.ts";
import type { SimServerOptions } from "./sim-server.ts";

interface Injection {
  /** The scenario that exposes the bug within a few seeds. */
  readonly scenario: string;
  readonly settings?: SimServerOptions["config"];
  /** Injects the bug, and returns the function that removes it. */
  readonly install?: () => () => void;
}

const { replicas, allReplicas } = StoredRing.prototype;
const { push: pushToRing } = RingPusher.prototype;
const { push: pushToIngester } = Ingester.prototype;
const { getStatus } = Replica.prototype;

/** The simulation itself implements the bugs that have only a scenario. */
const BUGS = {
  "one replica is enough": {
    scenario: "faults",
    install: () =>
      patch(StoredRing.prototype, {
        replicas(...lookup) {
          return acceptOneResponse(replicas.apply(this, lookup));
        },
      }),
  },
  "one query response is enough": {
    scenario: "faults",
    install: () => readUnchecked(acceptOneResponse),
  },
  "one member is never queried": {
    scenario: "faults",
    install: () => readUnchecked((set) => ({ ...set, instances: set.instances.slice(1) })),
  },
  "a push is acknowledged before it is stored": {
    scenario: "faults",
    install: () =>
      patch(RingPusher.prototype, {
        async push(...request) {
          void pushToRing.apply(this, request).catch(() => {});
        },
      }),
  },
  "the WAL is disabled": { scenario: "faults", settings: { "ingester.wal.enabled": false } },
  "each replica gets different timestamps": {
    scenario: "faults",
    install() {
      let shiftNs = 0n;
      return patch(Ingester.prototype, {
        push(tenant, streams) {
          return pushToIngester.call(this, tenant, shiftTimestamps(streams, shiftNs++));
        },
      });
    },
  },
  "a retry gets new timestamps": { scenario: "faults" },
  "updates of known members are ignored": { scenario: "faults" },
  "there are no heartbeats": {
    scenario: "faults",
    settings: { "ingester.lifecycler.heartbeat_period": 0n },
  },
  "lost members are never rejoined": { scenario: "long partition" },
  "memory and recent flushes come from different quorums": {
    scenario: "drained ingesters",
    install() {
      // A snapshot has both in one response, so only the plain way of reading can have this bug.
      FAST_PATHS.snapshots.isEnabled = false;
      const { callByMember } = Quorum.prototype;
      const restoreQuorums = patch(Quorum.prototype, {
        callByMember<T>(call: PeerCall<T>) {
          this.preferred = new Set();
          this.steady = undefined;
          return (callByMember<T>).call(this, call);
        },
      });
      const restoreListings = keepListings();
      return () => {
        restoreQuorums();
        restoreListings();
      };
    },
  },
  "listings stay cached after a departure": {
    scenario: "drained ingesters",
    install: keepListings,
  },
  "a replica with a new disk counts toward a quorum": {
    scenario: "lost disks",
    install: () => falsifyStatus({ isIncomplete: false }),
  },
  "a member that left with its WAL is not missed": {
    scenario: "rolling restart without flushes",
    install: () => falsifyStatus({ roster: [] }),
  },
  "the survivors of a lost disk do not flush": {
    scenario: "lost disks",
    install: () => patch(Flusher.prototype, { flush: async () => {} }),
  },
  "a dead member stays in the ring": {
    scenario: "gone for good",
    settings: { "ingester.lifecycler.membership": "auto" },
  },
  "a new member without peers serves alone": {
    scenario: "failed discovery",
    settings: { "ingester.lifecycler.membership": "auto" },
  },
  "a stopping member flushes only once": {
    scenario: "failed final flush",
    settings: { "ingester.shutdown_flush_timeout": 0n },
  },
  "an incomplete result only warns": {
    scenario: "store outage of pods",
    settings: { "frontend.strict_queries": false },
  },
  "a gap does not count if the limit is reached": {
    scenario: "store outage of pods",
    install() {
      const { prepare } = Querier.prototype;
      return patch(Querier.prototype, {
        prepare(tenants, request) {
          const prepared = prepare.call(this, tenants, request);
          const run = async (signal: AbortSignal) => {
            const output = await prepared.run(signal);
            const isFull = resultEntries(output.result).length === request.limit;
            return isFull ? { ...output, warnings: [] } : output;
          };
          return { ...prepared, run };
        },
      });
    },
  },
  "rules ignore warnings": {
    scenario: "store outage of pods",
    install() {
      const { prepare } = Querier.prototype;
      return patch(Querier.prototype, {
        prepare(tenants, request) {
          const prepared = prepare.call(this, tenants, request);
          // Only rules send instant queries.
          if (request.kind !== "instant") return prepared;
          return {
            ...prepared,
            run: async (signal) => ({ ...(await prepared.run(signal)), warnings: [] }),
          };
        },
      });
    },
  },
  "whoever has the address of a member answers in its name": {
    scenario: "wrong address",
    install: () => patch(Addressing.prototype, { addressTo: (peer) => peer }),
  },
  "any store is taken for the right one": {
    scenario: "wrong store",
    install: () => patch(StoreIdentity.prototype, { has: async () => true }),
  },
  "a member is ready before the repair": {
    scenario: "rollout without disks",
    install: () => patch(Replica.prototype, { getNotReadyReason: () => undefined }),
  },
} satisfies Record<string, Injection>;

export type InjectedBug = keyof typeof BUGS;
export const INJECTED_BUGS: Readonly<Record<InjectedBug, Injection>> = BUGS;

function acceptOneResponse(set: ReplicationSet): ReplicationSet {
  return { ...set, maxErrors: set.instances.length - 1 };
}

/** Changes the read quorum, and removes the check that would make up for it. */
function readUnchecked(change: (set: ReplicationSet) => ReplicationSet): () => void {
  const restoreRing = patch(StoredRing.prototype, {
    allReplicas(operation) {
      return change(allReplicas.call(this, operation));
    },
  });
  const restoreReads = patch(CompleteReads.prototype, {
    async run(select, read) {
      const quorum = this.createQuorum(select);
      return {
        value: await read({ quorum, callLater: (call) => call(quorum) }),
        flushed: NO_FLUSHED_CHUNKS,
      };
    },
    check: (_select, quorum) => ({
      quorum,
      callLater: (call) => call(quorum),
      gaps: [],
      replication: DEFAULT_RING,
    }),
  });
  return () => {
    restoreRing();
    restoreReads();
  };
}

function keepListings(): () => void {
  return patch(Buckets.prototype, { expireListings() {} });
}

function falsifyStatus(fields: Partial<ReplicaStatus>): () => void {
  return patch(Replica.prototype, {
    getStatus() {
      return { ...getStatus.call(this), ...fields };
    },
  });
}

function shiftTimestamps(streams: readonly PushStream[], ns: bigint): PushStream[] {
  return streams.map((stream) => {
    const times = stream.rows.times.map((time) => time + ns);
    return { ...stream, rows: { ...stream.rows, times } };
  });
}

/** Injects the bug in the merging of gossiped ring updates. */
export function createGossipStore(
  deps: GossipStoreDeps,
  bug: InjectedBug | undefined,
): GossipRingStore {
  return bug === "updates of known members are ignored"
    ? new ForgetfulGossipStore(deps)
    : new GossipRingStore(deps);
}

class ForgetfulGossipStore extends GossipRingStore {
  protected override applyChange(key: string, incoming: RingDesc): void {
    const known = this.read(key);
    super.applyChange(key, new Map([...incoming].filter(([id]) => !known.has(id))), {});
  }
}

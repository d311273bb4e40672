/** Mistakes that a simulated cluster can be given, each of which its runs must find: a run that finds none proves nothing. */
import type { GossipCodec } from "../../../cluster/memberlist/key-value-store.ts";
import type { RingDesc } from "../../../cluster/ring/desc.ts";
import type { PushStream } from "../../../model/push.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { ReplicationSet, Ring } from "../../../ports/ring.ts";

export const MISTAKES = [
  "one replica is enough",
  "one answer is enough",
  "one member is never asked",
  "a push is answered when it is sent",
  "nothing is logged",
  "each replica has times of its own",
  "a second try has new times",
  "news of known members is not believed",
  "there are no heartbeats",
  "nobody looks for lost members",
] as const;

export type Mistake = (typeof MISTAKES)[number];

/** The ring as pushes and queries look it up. */
export function mistakenRing(ring: Ring, mistake: Mistake | undefined): Ring {
  const loose = (set: ReplicationSet) => ({ ...set, errorsMax: set.instances.length - 1 });
  const replicas: Ring["replicas"] = (token, operation) => {
    const set = ring.replicas(token, operation);
    return mistake === "one replica is enough" ? loose(set) : set;
  };
  const everybody: Ring["everybody"] = (operation) => {
    const set = ring.everybody(operation);
    if (mistake === "one answer is enough") return loose(set);
    if (mistake !== "one member is never asked") return set;
    return { instances: set.instances.slice(1), errorsMax: set.errorsMax };
  };
  return { ...wholeRing(ring), replicas, everybody };
}

/** The ring for who wants the answers of all. */
export function wholeRing(ring: Ring): Ring {
  return {
    replicas: (token, operation) => ring.replicas(token, operation),
    everybody: () => ({ instances: ring.instances(), errorsMax: 0 }),
    healthy: (operation) => ring.healthy(operation),
    instances: () => ring.instances(),
    shard: (tenant, size) => ring.shard(tenant, size),
    watch: (changed) => ring.watch(changed),
  };
}

/** The way to one ingester, the `index`th of all. */
export function mistakenPusher(
  pusher: Pusher,
  mistake: Mistake | undefined,
  index: number,
): Pusher {
  return {
    push: async (tenant, streams) => {
      if (mistake === "a push is answered when it is sent") {
        void pusher.push(tenant, streams).catch(() => {});
        return;
      }
      const isOwn = mistake === "each replica has times of its own";
      await pusher.push(tenant, isOwn ? later(streams, BigInt(index)) : streams);
    },
  };
}

/** The same lines some nanoseconds later. */
export function later(streams: readonly PushStream[], ns: bigint): PushStream[] {
  return streams.map((stream) => {
    const times = stream.rows.times.map((time) => time + ns);
    return { ...stream, rows: { ...stream.rows, times } };
  });
}

export function mistakenCodec(
  codec: GossipCodec<RingDesc>,
  mistake: Mistake | undefined,
): GossipCodec<RingDesc> {
  if (mistake !== "news of known members is not believed") return codec;
  return {
    ...codec,
    merge: (known, incoming) => {
      const fresh = new Map([...incoming].filter(([id]) => !known?.has(id)));
      return codec.merge(known, fresh);
    },
  };
}

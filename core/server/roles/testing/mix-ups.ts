/**
 * Gives a member something other than it had: a disk, store, configuration, address or clock that is
 * absent, empty, older or someone else's. After a while, the right one is back.
 */

import { SimDisk } from "../../../sim/disk.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { StoreIdentity } from "../../../storage/store/identity.ts";
import type { SimCluster, SimMember } from "./cluster.ts";

const YEAR_MS = 365 * 86_400_000;
export const FACTOR_KEY = "ingester.lifecycler.ring.replication_factor";

interface Cast {
  readonly cluster: SimCluster;
  readonly member: SimMember;
  /** It has missed some pushes, so a quorum of it and `member` depends on the latter. */
  readonly lagging: SimMember;
}

type MixUp = (cast: Cast) => Promise<void>;

const MIX_UPS = {
  disk: {
    "an empty disk": (cast) => runWith(cast, { disk: new SimDisk() }),
    "the disk of another member": (cast) => runWith(cast, { disk: cast.lagging.disk.copy() }),
    "a disk without WAL files": async ({ cluster, member }) => {
      cluster.kill(member);
      await removeWalFiles(member.disk);
      await cluster.start(member);
    },
    "an older disk": async (cast) => {
      const { cluster, member, lagging } = cast;
      const snapshot = member.disk.copy();
      await restart(cluster, member, {});
      await missPushes(cluster, lagging);
      await restart(cluster, member, { disk: snapshot });
    },
  },
  store: {
    "an empty store": (cast) => runWith(cast, { ownStore: new MemoryObjectStore() }),
    "the store of another cluster": async (cast) => {
      const ownStore = new MemoryObjectStore();
      await new StoreIdentity(ownStore, cast.cluster.random).findOrCreate();
      await runWith(cast, { ownStore });
    },
  },
  configuration: {
    "a lower replication factor": (cast) => runWith(cast, { config: { [FACTOR_KEY]: 1 } }),
    "another index": (cast) => runWith(cast, { indexPrefix: "other/" }),
  },
  address: {
    "its address taken by a peer": async ({ cluster, member, lagging }) => {
      cluster.kill(member);
      cluster.kill(lagging);
      [member.host, lagging.host] = [lagging.host, member.host];
      const started = cluster.start(lagging);
      // The peer then responds first, under both names if it can.
      const others = cluster.listServing("ingester");
      for (const other of others) other.delayMs = 200;
      await cluster.clock.sleep(10_000);
      for (const other of others) other.delayMs = 0;
      await Promise.all([started, cluster.start(member)]);
    },
    "its address taken by another cluster": async ({ cluster, member }) => {
      cluster.kill(member);
      const stranger = createStranger(member);
      await cluster.start(stranger);
      await cluster.clock.sleep(8000);
      cluster.kill(stranger);
      await cluster.start(member);
    },
  },
  clock: {
    "a clock that is a year ahead": (cast) => runWithClock(cast, YEAR_MS),
    "a clock that is a year behind": (cast) => runWithClock(cast, -YEAR_MS),
  },
} satisfies Record<string, Record<string, MixUp>>;

export const MIX_UP_SUBJECTS = Object.keys(MIX_UPS) as (keyof typeof MIX_UPS)[];

export async function mixUp(cluster: SimCluster, subject: keyof typeof MIX_UPS): Promise<void> {
  const { random, clock } = cluster;
  const ingesters = cluster.listServing("ingester");
  const member = random.pick(ingesters);
  const lagging = random.pick(ingesters.filter((other) => other !== member));
  const [name, run] = random.pick(Object.entries<MixUp>(MIX_UPS[subject]));
  await missPushes(cluster, lagging);
  cluster.note(member, `has ${name}`);
  await run({ cluster, member, lagging });
  await clock.sleep(3000);
}

export async function removeWalFiles(disk: SimDisk): Promise<void> {
  for (const name of await disk.list("")) if (/\d$/.test(name)) await disk.remove(name);
}

/** Returns an ingester of another cluster, with the name and the address of a member. */
export function createStranger(member: SimMember): SimMember {
  return {
    ...member,
    roles: ["ingester"],
    disk: new SimDisk(),
    indexFolder: new MemoryObjectStore(),
    ownStore: new MemoryObjectStore(),
    config: { "memberlist.cluster_label": "staging", [FACTOR_KEY]: 1 },
  };
}

async function missPushes(cluster: SimCluster, member: SimMember): Promise<void> {
  cluster.kill(member);
  await cluster.clock.sleep(4000);
  await cluster.start(member);
}

async function restart(
  cluster: SimCluster,
  member: SimMember,
  changes: Partial<SimMember>,
): Promise<void> {
  cluster.kill(member);
  await cluster.clock.sleep(cluster.random.int(100, 1500));
  await cluster.start(Object.assign(member, changes));
}

async function runWith({ cluster, member }: Cast, changes: Partial<SimMember>): Promise<void> {
  const { disk, ownStore, config, indexPrefix } = member;
  await restart(cluster, member, changes);
  await serveForAWhile(cluster, member);
  await restart(cluster, member, { disk, ownStore, config, indexPrefix });
}

async function runWithClock({ cluster, member }: Cast, skewMs: number): Promise<void> {
  member.running!.clock.skewMs = skewMs;
  await serveForAWhile(cluster, member);
  if (cluster.random.chance(0.5)) member.running!.clock.skewMs = 0;
  else await restart(cluster, member, {});
}

async function serveForAWhile(
  { clock, random }: SimCluster,
  { running }: SimMember,
): Promise<void> {
  await clock.sleep(4000);
  if (random.chance(0.5)) await running!.server.ingester!.lifecycle.flush(3000).catch(() => {});
  await clock.sleep(3000);
}

/** What happens to a simulated cluster while clients push and query: faults, or operations. */

import { assert } from "../../../model/errors.ts";
import type { Layout, SimCluster, SimMember } from "./cluster.ts";
import { HEARTBEAT_TIMEOUT_MS } from "./cluster.ts";
import { MIX_UP_SUBJECTS, mixUp } from "./mix-ups.ts";
import { failStore } from "./store-outage.ts";

export interface Scenario {
  readonly name: string;
  readonly layout: Layout;
  /** How often seeds choose it, relative to the others. With 0, it runs only by name. */
  readonly weight: number;
  /** Otherwise, every push and query of a serving member must succeed without a warning. */
  readonly mayFailRequests?: boolean;
  /** How often members exchange their whole state, if not as often as by default. */
  readonly syncIntervalMs?: number;
  /** Settings that differ from the defaults. */
  readonly config?: Readonly<Record<string, boolean>>;
  run(cluster: SimCluster): Promise<void>;
}

export const SCENARIOS: readonly Scenario[] = [
  { name: "faults", layout: "roles", weight: 30, mayFailRequests: true, run: injectFaults },
  { name: "faults of pods", layout: "chart", weight: 15, mayFailRequests: true, run: injectFaults },
  {
    name: "long partition",
    layout: "roles",
    weight: 1,
    mayFailRequests: true,
    run: partitionForLong,
  },
  { name: "store outage", layout: "roles", weight: 6, mayFailRequests: true, run: failStore },
  {
    name: "store outage of pods",
    layout: "chart",
    weight: 6,
    mayFailRequests: true,
    run: failStore,
  },
  { name: "rolling restart", layout: "chart", weight: 12, run: restartAll },
  { name: "rolling restart of roles", layout: "roles", weight: 8, run: restartAll },
  {
    name: "rolling restart without flushes",
    layout: "roles",
    weight: 0,
    config: { "ingester.wal.flush_on_shutdown": false },
    run: restartAll,
  },
  { name: "drained ingesters", layout: "roles", weight: 0, run: drainAll },
  { name: "scaling", layout: "chart", weight: 12, run: scaleUpAndDown },
  { name: "failed final flush", layout: "chart", weight: 0, run: failFinalFlush },
  { name: "lost disks", layout: "chart", weight: 10, run: loseDisks },
  {
    name: "gone for good",
    layout: "chart",
    weight: 4,
    // Gossip to dead members is wasted, so a live one may miss heartbeats. With the defaults, the
    // exchange of states makes up for that twice within the heartbeat timeout, which is shorter here.
    syncIntervalMs: HEARTBEAT_TIMEOUT_MS / 2,
    run: loseMember,
  },
  { name: "failed discovery", layout: "chart", weight: 8, run: failDiscovery },
  { name: "rollout without disks", layout: "chart", weight: 3, run: replaceDisks },
  ...MIX_UP_SUBJECTS.map(
    (subject): Scenario => ({
      name: `wrong ${subject}`,
      layout: "chart",
      weight: 5,
      mayFailRequests: true,
      run: (cluster) => mixUp(cluster, subject),
    }),
  ),
  {
    name: "wrong things of roles",
    layout: "roles",
    weight: 5,
    mayFailRequests: true,
    run: (cluster) => mixUp(cluster, cluster.random.pick(MIX_UP_SUBJECTS)),
  },
];

const FAULTS = ["killed", "disk lost", "paused", "cut off", "slow", "wrong clock"] as const;
const FAULT_SECONDS = 20;
const FAULT_CHANCE_PER_SECOND = 0.25;
/** So long that the members forget each other. */
const LONG_PARTITION_MS = 600_000;
/** The time within which the survivors of a lost disk store their lines. */
const REPAIR_MS = 8000;

async function injectFaults(cluster: SimCluster): Promise<void> {
  const { clock, random, members } = cluster;
  const active = new Map<SimMember, Promise<unknown>>();
  let wasDiskLost = false;
  for (let second = 0; second < FAULT_SECONDS; second++) {
    await clock.sleep(random.int(500, 1500));
    const member = random.pick(members);
    const kind = random.pick(FAULTS);
    if (!random.chance(FAULT_CHANCE_PER_SECOND) || active.has(member) || !member.isServing)
      continue;
    // Three replicas tolerate one lost disk; a second might hold the last copy.
    if (kind === "disk lost" && wasDiskLost) continue;
    wasDiskLost ||= kind === "disk lost";
    const ms = Math.min(random.int(1000, 15_000), 1000 * (FAULT_SECONDS - second));
    active.set(
      member,
      injectFault(cluster, member, kind, ms).then(() => active.delete(member)),
    );
  }
  await Promise.all(active.values());
}

async function injectFault(
  cluster: SimCluster,
  member: SimMember,
  kind: (typeof FAULTS)[number],
  ms: number,
): Promise<void> {
  const { random } = cluster;
  const { clock } = member.running!;
  cluster.note(member, `${kind} for ${ms} ms`);
  if (kind === "killed" || kind === "disk lost")
    cluster.kill(member, { losesDisk: kind === "disk lost" });
  else if (kind === "paused") clock.setPaused(true);
  else if (kind === "cut off") member.isPartitioned = true;
  else if (kind === "slow") member.delayMs = random.int(200, 4000);
  else clock.skewMs = random.int(-600_000, 600_000);
  await cluster.clock.sleep(ms);
  member.isPartitioned = false;
  member.delayMs = 0;
  clock.skewMs = 0;
  clock.setPaused(false);
  if (member.running === undefined) await cluster.start(member);
}

async function partitionForLong(cluster: SimCluster): Promise<void> {
  await injectFault(cluster, cluster.random.pick(cluster.members), "cut off", LONG_PARTITION_MS);
}

async function restartAll(cluster: SimCluster): Promise<void> {
  const ingesters = cluster.listServing("ingester");
  // A member with a new disk does not count until it has heard from the others, so that a crash in
  // the first seconds of a cluster rightly fails queries.
  await cluster.clock.sleep(REPAIR_MS);
  // The crash leaves some lines with two copies, even in a ring with spare members.
  if (ingesters.length > 3) await injectFault(cluster, ingesters[0]!, "killed", 4000);
  for (const member of ingesters.toReversed()) {
    await cluster.stop(member);
    await cluster.clock.sleep(cluster.random.int(500, 3000));
    await cluster.start(member);
  }
}

/** Leaves the first lines only in the store, whose listing separate queriers have cached. */
async function drainAll(cluster: SimCluster): Promise<void> {
  await cluster.clock.sleep(4000);
  for (const member of cluster.listServing("ingester")) {
    await member.running!.server.ingester!.lifecycle.flush(0);
    await cluster.stop(member);
    await cluster.start(member);
  }
}

async function scaleUpAndDown(cluster: SimCluster): Promise<void> {
  const { clock, random } = cluster;
  const added = cluster.members.slice(3);
  await Promise.all(added.map((member) => cluster.start(member)));
  await clock.sleep(4000);
  added[0]!.failsUploads = random.chance(0.3);
  clock.after(4000, () => {
    added[0]!.failsUploads = false;
  });
  if (random.chance(0.5)) await Promise.all(added.map((member) => cluster.stop(member)));
  else for (const member of added) await cluster.stop(member);
}

/** A member leaves while uploads fail for a time. The others must then tolerate a crash. */
async function failFinalFlush(cluster: SimCluster): Promise<void> {
  const { clock, members } = cluster;
  const leaving = members[3]!;
  await cluster.start(leaving);
  await clock.sleep(4000);
  // If only its own uploads failed, the other replicas would store its chunks.
  for (const member of members) member.failsUploads = true;
  clock.after(15_000, () => {
    for (const member of members) member.failsUploads = false;
  });
  await cluster.stop(leaving);
  await clock.sleep(3000);
  await injectFault(cluster, members[0]!, "killed", 4000);
}

/** Some lines are on only two disks, which are then lost one after the other. */
async function loseDisks(cluster: SimCluster): Promise<void> {
  const [lagging, ...others] = cluster.listServing("ingester");
  await injectFault(cluster, lagging!, "killed", 4000);
  for (const member of others) {
    await injectFault(cluster, member, "disk lost", cluster.random.int(100, 2000));
    if (member !== others.at(-1)) await cluster.clock.sleep(REPAIR_MS);
  }
}

/** Each member returns on an empty disk, and the next one goes as soon as it is ready. */
async function replaceDisks(cluster: SimCluster): Promise<void> {
  await cluster.clock.sleep(3000);
  for (const member of cluster.listServing("ingester"))
    await injectFault(cluster, member, "disk lost", 100);
}

/** A fourth member dies and never returns. The others must then tolerate a crash again. */
async function loseMember(cluster: SimCluster): Promise<void> {
  const { clock, members } = cluster;
  await cluster.start(members[3]!);
  await injectFault(cluster, members[0]!, "killed", 4000);
  cluster.note(members[3]!, "dies");
  cluster.kill(members[3]!);
  await clock.sleep(1.5 * HEARTBEAT_TIMEOUT_MS + 12_000);
  await injectFault(cluster, members[1]!, "disk lost", 3000);
}

/** A new or restarted member finds no peers for a while. */
async function failDiscovery(cluster: SimCluster): Promise<void> {
  const { clock, random, members } = cluster;
  const member = members[random.pick([2, 3])]!;
  if (member.running) await cluster.stop(member);
  member.failsDiscovery = true;
  const started = cluster.start(member);
  await clock.sleep(5000);
  assert(!member.isServing, `${member.name} is ready without a quorum`);
  member.failsDiscovery = false;
  await started;
}

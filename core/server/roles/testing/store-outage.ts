/** The scenario in which the cluster's store fails after lines have left the ingesters. */

import type { SimCluster } from "./cluster.ts";

export async function failStore(cluster: SimCluster): Promise<void> {
  const { clock, random, members } = cluster;
  await clock.sleep(random.int(3000, 8000));
  const ingesters = cluster.listServing("ingester");
  const flush = () =>
    Promise.allSettled(
      ingesters.map(({ running }) => running!.server.ingester!.lifecycle.flush(5000)),
    );
  await flush();
  // Sometimes the queriers lose the store while ingesters still flush to it and leave.
  const affected = random.chance(0.5) ? members : cluster.listServing("querier").slice(0, 2);
  const unreadable = random.pick(["chunks", "everything"] as const);
  for (const member of affected) member.unreadable = unreadable;
  cluster.events.push(`${affected.length} members cannot read ${unreadable}`);
  const recovery = clock.sleep(random.int(15_000, 25_000)).then(() => {
    for (const member of members) member.unreadable = undefined;
  });
  if (random.chance(0.3)) await clock.sleep(2000).then(flush);
  for (const member of ingesters.slice(ingesters.length - random.pick([0, 1, 3, 3]))) {
    // Without the store, a graceful stop would wait for it or fail.
    if (member.unreadable !== "everything" && random.chance(0.7)) await cluster.stop(member);
    else cluster.kill(member, { losesDisk: member === ingesters.at(-1) });
    await cluster.start(member);
  }
  await recovery;
  // Caches must not keep what was computed during the outage.
  await clock.sleep(4000);
}

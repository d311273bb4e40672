/**
 * The sequence of faults that cluster-faults.ts injects. A fault has ended when its promise
 * resolves.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startMemcached } from "../../integration/daemon.ts";
import type { Network } from "./network.ts";
import type { Topology } from "./topology.ts";

export interface Fault {
  readonly description: string;
  readonly inject: () => Promise<unknown>;
}

const INGESTERS = ["ingester-0", "ingester-1", "ingester-2"] as const;

function flush({ cluster }: Pick<Topology, "cluster">): Promise<unknown> {
  return Promise.all(
    INGESTERS.map((name) => fetch(`${cluster.url(name)}/flush`, { method: "POST" })),
  );
}

/**
 * Returns the faults in order. The first may run only once, and the others may repeat. `cutSeconds`
 * is how long an ingester stays cut off from the network.
 */
export function createFaults(topology: Topology, network: Network, cutSeconds: number): Fault[] {
  const { cluster, folder } = topology;
  /** Creates a fault that `setActive` turns on, and turns off again after `seconds`. */
  const createTimedFault = (
    description: string,
    seconds: number,
    setActive: (isOn: boolean) => unknown,
  ): Fault => ({
    description: `${description} for ${seconds} s`,
    inject: async () => {
      await setActive(true);
      await sleep(1000 * seconds);
      await setActive(false);
    },
  });
  const killFault = (...names: string[]): Fault => ({
    description: `${names.join(" and ")} killed`,
    inject: () =>
      Promise.all(names.map((name) => cluster.restart(name, "SIGKILL", () => sleep(5000)))),
  });
  const pauseFault = (name: string) =>
    createTimedFault(`${name} paused`, 20, (isOn) =>
      cluster.members.get(name)!.child.kill(isOn ? "SIGSTOP" : "SIGCONT"),
    );
  const partitionFault = (name: string, seconds: number) =>
    createTimedFault(`${name} cut off`, seconds, (isOn) => network.cut(name, isOn));
  const rollingRestart = async () => {
    for (const name of INGESTERS) {
      await cluster.restart(name, "SIGTERM");
      // Give the other members time to see the restart, as `min_ready_duration` does in production.
      await sleep(3000);
    }
  };
  const wipe = () => rmSync(join(folder, "ingester-2"), { recursive: true });
  return [
    // This must run first, while every line still has three replicas. Later faults leave some lines
    // with two, and losing one of those would break the quorum.
    {
      description: "ingester-2 loses its disk",
      inject: () => cluster.restart("ingester-2", "SIGKILL", wipe),
    },
    killFault("ingester-0"),
    pauseFault("ingester-1"),
    killFault("ingester-0", "ingester-1"),
    { description: "all ingesters flush", inject: () => flush(topology) },
    createTimedFault("memcached gone", 10, async (isOn) => {
      if (isOn) await topology.memcached.stop();
      else topology.memcached = await startMemcached(topology.memcached.address);
    }),
    partitionFault("ingester-2", cutSeconds),
    killFault("distributor"),
    killFault("querier"),
    killFault("query-frontend"),
    ...(cluster.members.has("query-scheduler") ? [killFault("query-scheduler")] : []),
    pauseFault("index-gateway"),
    killFault("compactor"),
    partitionFault("querier", 20),
    { description: "rolling restart", inject: rollingRestart },
  ];
}

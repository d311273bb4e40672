/**
 * Operates a cluster as Kubernetes would, under steady pushes and strict queries: rolling restarts,
 * scaling from three replicas to five and back, and a lost disk. With `--previous CHECKOUT`, it
 * starts on that release, upgrades, and goes back at the end.
 *
 * No push may fail, and no line may be lost or doubled. While all members run this checkout, no
 * result may be short, and a query may fail only after the loss of a disk.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join, resolve } from "node:path";
import type { TestCluster } from "../../cmd/testing/cluster.ts";
import { openCheckout, THIS_CHECKOUT } from "../harness/checkout.ts";
import { defineScenario } from "../harness/scenario.ts";
import type { Testbed } from "../harness/testbed.ts";
import { type Deployment, prepareChart, prepareRoles } from "./cluster/deployments.ts";
import { type Outcome, type QueryKind, Traffic } from "./cluster/traffic.ts";

const FLAGS = { restarts: 20, previous: "", fast: false };
/** `--fast` shortens the waits of a start and a stop, which leaves gossip less time. */
const FAST_SETTINGS = {
  shutdown_delay: "0s",
  ingester: { lifecycler: { min_ready_duration: "2s" } },
};
const QUERIES: readonly QueryKind[] = ["count", "range", "lines"];
/** Old enough for the frontend to cache results. */
const LATE_MS = 40 * 60_000;
const DOWNTIME_MS = 1000;
const PAUSE_MS = 3000;
/** After a lost disk, the survivors get this long to store their copies before another one stops. */
const REPAIR_MS = 20_000;
const TOLERATED_WITH_PREVIOUS: readonly Outcome[] = ["short", "failed query", "warning"];

export const ROLLOUT_SCENARIOS = [
  defineScenario("chart", FLAGS, async (testbed, flags) =>
    runRollout(testbed, await prepareChart(testbed), flags),
  ),
  defineScenario("roles", FLAGS, async (testbed, flags) =>
    runRollout(testbed, await prepareRoles(testbed), flags),
  ),
];

async function runRollout(
  testbed: Testbed,
  deployment: Deployment,
  flags: typeof FLAGS,
): Promise<void> {
  const current = {
    program: testbed.options.program ?? (await openCheckout()),
    configure: deployment.configure(THIS_CHECKOUT),
  };
  const previous = flags.previous
    ? {
        program: await openCheckout(flags.previous),
        configure: deployment.configure(resolve(flags.previous)),
      }
    : undefined;
  let release = previous ?? current;
  const cluster = await testbed.launch({
    roles: deployment.members,
    program: release.program,
    configure: (name, layout) => release.configure(name, layout),
    settings: flags.fast ? FAST_SETTINGS : {},
  });
  const operator = new Operator(cluster, deployment);
  const { traffic } = operator;
  const failures: string[] = [];

  async function step(
    name: string,
    work: () => Promise<unknown>,
    tolerated: readonly Outcome[] = [],
  ): Promise<void> {
    console.log(`  ${new Date().toISOString()} ${name}`);
    await work();
    await Bun.sleep(PAUSE_MS);
    await traffic.drain();
    for (const outcome of traffic.report())
      if (outcome !== "ok" && !tolerated.includes(outcome)) failures.push(`${name}: ${outcome}`);
  }

  function rollTo(target: typeof current): Promise<void> {
    release = target;
    cluster.program = target.program;
    return operator.roll();
  }

  // An earlier release may be ready before it has found its peers.
  if (previous) await Bun.sleep(PAUSE_MS);
  await traffic.during(QUERIES, testbed.signal, async () => {
    await step("steady", async () => {}, previous && TOLERATED_WITH_PREVIOUS);
    if (previous) await step("upgrade", () => rollTo(current), TOLERATED_WITH_PREVIOUS);
    for (let round = 1; round <= flags.restarts; round++)
      await step(`rolling restart ${round}`, () => operator.roll());
    await step("scale to 5", () => operator.scaleUp());
    await step("scale to 3", () => operator.scaleDown());
    await step("lost disk", () => operator.loseDisk(testbed.folder), ["failed query"]);
    await step("repair", () => Bun.sleep(REPAIR_MS));
    if (previous) await step("downgrade", () => rollTo(previous), TOLERATED_WITH_PREVIOUS);
  });
  await step("last requests", async () => {}, previous && TOLERATED_WITH_PREVIOUS);
  // New processes have no caches, so they find only what the disks and the bucket hold.
  await step("audit after a full stop", async () => {
    await cluster.stop();
    await deployment.dropCaches?.();
    await cluster.start();
    await Bun.sleep(PAUSE_MS);
    await traffic.check("lines");
  });
  assert.ok(failures.length === 0, failures.join("; "));
  console.log(`  ${traffic.ledger.acknowledged} lines, none lost or doubled`);
}

/** Plays the parts of the StatefulSet and of the Service, which sends requests to ready members. */
class Operator {
  readonly traffic: Traffic;
  readonly #cluster: TestCluster;
  readonly #deployment: Deployment;
  readonly #serving: Set<string>;

  constructor(cluster: TestCluster, deployment: Deployment) {
    this.#cluster = cluster;
    this.#deployment = deployment;
    this.#serving = new Set(deployment.members);
    this.traffic = new Traffic({
      route: (kind) => this.#route(kind),
      linesPerStream: 1,
      readPauseMs: 700,
      lateMs: LATE_MS,
    });
  }

  async roll(): Promise<void> {
    for (const name of this.#deployment.members.toReversed()) {
      await this.#stop(name, "SIGTERM");
      await this.#start(name);
    }
  }

  async scaleUp(): Promise<void> {
    await Promise.all([3, 4].map((ordinal) => this.#start(this.#replica(ordinal))));
  }

  async scaleDown(): Promise<void> {
    for (const name of [this.#replica(4), this.#replica(3)]) {
      await this.#deployment.retire?.(this.#cluster.url(name));
      await this.#stop(name, "SIGTERM");
      this.#cluster.remove(name);
    }
  }

  async loseDisk(folder: string): Promise<void> {
    const name = this.#replica(1);
    await this.#stop(name, "SIGKILL");
    rmSync(join(folder, name), { recursive: true });
    await this.#start(name);
  }

  async #start(name: string): Promise<void> {
    // The other roles keep their addresses, which stand in for the names of their Services.
    if (name.startsWith(this.#deployment.replicaName)) await this.#cluster.assignPorts(name);
    await this.#cluster.run(name);
    await this.#cluster.ready(name);
    this.#serving.add(name);
  }

  async #stop(name: string, signal: NodeJS.Signals): Promise<void> {
    this.#serving.delete(name);
    // A request on a closing connection would fail through no fault of the cluster.
    await this.traffic.drain();
    await this.#cluster.end(name, signal);
    await Bun.sleep(DOWNTIME_MS);
  }

  #route(kind: "write" | "read") {
    const { services, headers } = this.#deployment;
    const candidates = services[kind]
      .map((service) => [...this.#serving].filter((name) => name.startsWith(service)))
      .find((names) => names.length > 0)!;
    const name = candidates[Math.floor(Math.random() * candidates.length)]!;
    return { url: this.#cluster.url(name), headers: headers?.[kind] ?? {} };
  }

  #replica(ordinal: number): string {
    return `${this.#deployment.replicaName}-${ordinal}`;
  }
}

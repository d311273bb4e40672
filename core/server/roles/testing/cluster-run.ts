/**
 * Runs one seed of the cluster simulation. During a scenario, clients push unique lines and query
 * them, and ingesters flush. A query that does not fail must return every line that was
 * acknowledged before it began, once, and so must a rule (rule-check.ts). Afterwards the ring must
 * recover by itself.
 */

import { utf8 } from "../../../lib/bytes/text.ts";
import { assert } from "../../../model/errors.ts";
import { configureFastPaths } from "../../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { Random } from "../../../sim/random.ts";
import type { SimMember } from "./cluster.ts";
import { HEARTBEAT_TIMEOUT_MS, SimCluster } from "./cluster.ts";
import type { Scenario } from "./cluster-scenarios.ts";
import { SCENARIOS } from "./cluster-scenarios.ts";
import { chooseParts, type FeatureCounts } from "./feature-usage.ts";
import type { InjectedBug } from "./injected-bugs.ts";
import { INJECTED_BUGS } from "./injected-bugs.ts";
import { queryLines } from "./line-queries.ts";
import { RuleCheck } from "./rule-check.ts";

export interface ClusterReport {
  readonly events: readonly string[];
  /** `acknowledged` counts lines, and `refused` counts failed attempts to push. */
  readonly counts: FeatureCounts &
    Record<
      "acknowledged" | "refused" | "queries" | "queriesFailed" | "frontendResults" | "ruleResults",
      number
    >;
}

const STEP_MS = 1000;
/** Clients rest for the remainder of a longer scenario. */
const MAX_BUSY_STEPS = 60;
const MAX_STEPS = 700;
const FINAL_STEPS = 3;
const HOUR_MS = 3_600_000;
/** Older than `query_ingesters_within`. */
const LATE_MS = 5 * HOUR_MS;
const LINES_PER_PUSH = 3;
const STREAM_COUNT = 6;
const PUSH_ATTEMPTS = 8;

export interface RunOptions {
  /** Overrides the scenario that the seed would choose. */
  readonly scenario?: string | undefined;
  /** An injected bug that the run must detect. */
  readonly bug?: InjectedBug | undefined;
}

/** Throws an error with the seed if an invariant is violated. */
export async function runCluster(
  seed: number,
  { scenario: wanted, bug }: RunOptions = {},
): Promise<ClusterReport> {
  const random = new Random(seed);
  const injection = bug && INJECTED_BUGS[bug];
  const chosen = random.pick(
    SCENARIOS.flatMap(({ name, weight }) => new Array<string>(weight).fill(name)),
  );
  const scenario = SCENARIOS.find(({ name }) => name === (wanted ?? injection?.scenario ?? chosen));
  assert(
    scenario !== undefined,
    `the scenarios are: ${SCENARIOS.map(({ name }) => name).join(", ")}`,
  );
  // Faults meet slow gossip, and so more outdated views of the ring. Operations get the default.
  const gossipIntervalMs = scenario.mayFailRequests ? 1000 : 200;
  const cluster = new SimCluster(random, {
    layout: scenario.layout,
    gossipIntervalMs,
    syncIntervalMs: scenario.syncIntervalMs,
    ...(scenario.config && { config: scenario.config }),
    bug,
    rules: new RuleCheck(),
  });
  // The ruler imports this on demand, which takes real time and would make the first run differ.
  await import("../ruler-evaluator.ts");
  // A run has too few lines for other queriers to get a share, and too few streams to leave any out.
  const unlisted = seed % 2 === 0 ? ",unlistedStreams.minStreams=1" : "";
  const lagging = seed % 3 === 0 ? ",snapshots.maxComparedCopies=1" : "";
  // Its tenant is small, unless the threshold makes it large at some time, or from the start.
  const owners = [",smallTenants=off", ",smallTenants.maxBytes=3000", ""][(seed >> 1) % 3];
  configureFastPaths(`spread.minBytes=0${unlisted}${lagging}${owners}${chooseParts(seed)}`);
  const removeBug = injection?.install?.();
  try {
    return await new ClusterRun(cluster, scenario, bug).run();
  } catch (cause) {
    const message = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`seed ${seed} (${scenario.name}): ${message}\n  ${cluster.events.join("; ")}`, {
      cause,
    });
  } finally {
    removeBug?.();
    configureFastPaths("");
  }
}

class ClusterRun {
  readonly #cluster: SimCluster;
  readonly #scenario: Scenario;
  readonly #bug: InjectedBug | undefined;
  /** The timestamp of each acknowledged line. */
  readonly #acknowledged = new Map<string, number>();
  /** The same for all lines. */
  readonly #sent = new Map<string, number>();
  readonly #counts = { refused: 0, queries: 0, queriesFailed: 0, frontendResults: 0 };
  readonly #problems: string[] = [];
  #lineCount = 0;

  constructor(cluster: SimCluster, scenario: Scenario, bug: InjectedBug | undefined) {
    this.#cluster = cluster;
    this.#scenario = scenario;
    this.#bug = bug;
  }

  async run(): Promise<ClusterReport> {
    const cluster = this.#cluster;
    const { clock, members, events, usage } = cluster;
    const initial = this.#scenario.layout === "chart" ? members.slice(0, 3) : members;
    await this.#advanceUntil(Promise.all(initial.map((member) => cluster.start(member))));
    await this.#advanceUntil(this.#awaitRing(0));
    const scenario = this.#scenario.run(cluster).then(() => clock.sleep(FINAL_STEPS * STEP_MS));
    await this.#advanceUntil(scenario, () => this.#runClients());
    await this.#advanceUntil(this.#awaitRing(clock.nowMs() / 1000 - FINAL_STEPS));
    await this.#advanceUntil(
      Promise.all(cluster.listServing("querier").map((member) => this.#query(member, false))),
    );
    await this.#advanceUntil(this.#awaitIdleMemory());
    return {
      events,
      counts: {
        acknowledged: this.#acknowledged.size,
        ...this.#counts,
        ruleResults: cluster.rules!.checkedResults,
        ...usage.summarize(),
      },
    };
  }

  async #advanceUntil(work: Promise<unknown>, onStep?: () => void): Promise<void> {
    let isDone = false;
    void work
      .catch((error) => this.#report(String(error)))
      .then(() => {
        isDone = true;
      });
    for (let step = 0; !isDone; step++) {
      assert(step < MAX_STEPS, "the cluster does not recover");
      if (step < MAX_BUSY_STEPS) onStep?.();
      await this.#cluster.clock.advance(STEP_MS);
      for (const problem of this.#cluster.rules!.problems) this.#report(problem);
      assert(this.#problems.length === 0, this.#problems.join("; "));
    }
  }

  #runClients(): void {
    const { clock, random, members } = this.#cluster;
    const { mayFailRequests = false } = this.#scenario;
    const duringStep = (action: () => unknown) => clock.after(random.int(1, STEP_MS), action);
    duringStep(() => this.#push());
    if (random.chance(mayFailRequests ? 0.4 : 0.8))
      duringStep(() => this.#query(this.#pickRunning("querier"), mayFailRequests));
    if (mayFailRequests && random.chance(0.06)) duringStep(() => this.#squeezeMemory());
    if (random.chance(0.03))
      duringStep(() =>
        random
          .pick(members)
          .running?.server.ingester?.lifecycle.flush(0)
          .catch(() => {}),
      );
  }

  #squeezeMemory(): void {
    const { random, members } = this.#cluster;
    for (const { running } of members) void running?.server.squeezeMemory(2000);
    // A run has too few lines to fill any budget, so one ingester is left no room at all.
    const ingester = random.pick(members).running?.server.ingester?.ingester;
    // Without a working disk it would close its chunks, at other lines than its replicas.
    if (random.chance(0.5))
      for (const chunk of ingester?.lines.chunks.values() ?? []) chunk.closed = true;
    void ingester?.seal();
    void this.#query(this.#pickRunning("querier"), true);
  }

  /** A member that is not ready may be picked too. It may fail, but must not be wrong. */
  #pickRunning(role: "distributor" | "querier"): SimMember | undefined {
    const { members, random } = this.#cluster;
    const candidates = members.filter(
      ({ running }) => running?.server[role] && !running.clock.isPaused,
    );
    return candidates.length === 0 ? undefined : random.pick(candidates);
  }

  /** Pushes new lines and, like a log agent, retries on any distributor. */
  async #push(): Promise<void> {
    const { clock, random } = this.#cluster;
    const timeMs = clock.nowMs() - (random.chance(0.1) ? LATE_MS : 0);
    const lines = Array.from({ length: LINES_PER_PUSH }, () => `line${this.#lineCount++};`);
    for (const line of lines) this.#sent.set(line, timeMs);
    const tracked = this.#cluster.rules!.trackPush(timeMs, lines.length);
    const firstStream = random.int(0, STREAM_COUNT);
    for (let attempt = 0; attempt < PUSH_ATTEMPTS; attempt++) {
      const member = this.#pickRunning("distributor");
      const time = msToNs(timeMs + (this.#bug === "a retry gets new timestamps" ? attempt : 0));
      const streams = lines.map((line, index) => ({
        stream: { app: "sim", stream: `${(firstStream + index) % STREAM_COUNT}` },
        values: [[`${time}`, line]],
      }));
      const body = {
        bytes: utf8(JSON.stringify({ streams })),
        contentType: "application/json",
        contentEncoding: "",
      };
      const mustSucceed = member?.isServing && !this.#scenario.mayFailRequests;
      try {
        assert(member !== undefined, "no distributor is running");
        await member.running!.server.distributor!.push(SINGLE_TENANT, body);
        for (const line of lines) this.#acknowledged.set(line, timeMs);
        tracked.acknowledgedMs = clock.nowMs();
        return;
      } catch (error) {
        this.#counts.refused++;
        if (mustSucceed && member.isServing)
          this.#report(`a push to ${member.name} failed: ${error}`);
      }
      await clock.sleep(1000);
    }
  }

  async #query(member: SimMember | undefined, mayFail: boolean): Promise<void> {
    if (member === undefined) return;
    const { clock, random } = this.#cluster;
    const { name, isServing, running } = member;
    const fromMs = clock.nowMs() - LATE_MS - HOUR_MS;
    const throughMs = random.chance(0.1) ? clock.nowMs() - LATE_MS : clock.nowMs();
    const acknowledged = [...this.#acknowledged].filter(([, timeMs]) => timeMs <= throughMs);
    const kind = random.pick(["forward", "backward", "metric"] as const);
    const limit = kind !== "metric" && random.chance(0.5) ? random.int(1, 100) : undefined;
    this.#counts.queries++;
    // Every line passes the filter, with which a backward query continues the lines of the last one.
    const isFiltered = kind === "backward" && this.#counts.queries % 4 > 0;
    const request = {
      kind,
      tenant: SINGLE_TENANT,
      query: isFiltered ? '{app="sim"} |= ";"' : '{app="sim"}',
      fromMs,
      throughMs,
      stepMs: HOUR_MS,
      limit,
      strictQueries: running!.server.context.config.bool("frontend.strict_queries"),
    };
    const frontend = random.chance(0.2) ? running!.queryRoles?.frontend : undefined;
    const found = await queryLines(frontend ?? running!.server.querier!, request).catch(String);
    if (member.running !== running) return;
    if (typeof found === "string") {
      this.#counts.queriesFailed++;
      if (isServing && !mayFail) this.#report(`a query of ${name} failed: ${found}`);
      return;
    }
    if (frontend !== undefined) this.#counts.frontendResults++;
    const distinct = new Set(found);
    if (distinct.size !== found.length)
      this.#report(`${name} has ${found.length - distinct.size} lines twice (${kind})`);
    // A result that reaches its limit has all the lines that come before its last timestamp.
    const times = found.map((line) => this.#sent.get(line)!);
    const expected = acknowledged.filter(([, timeMs]) => {
      if (found.length !== limit) return true;
      return kind === "forward" ? timeMs < Math.max(...times) : timeMs > Math.min(...times);
    });
    const missing = expected.filter(([line]) => !distinct.has(line));
    if (missing.length > 0)
      this.#report(
        `${name} has ${missing.length} lines missing (${kind}), the first is ${missing[0]![0]}`,
      );
  }

  /** Waits until all members see exactly the running ingesters, with heartbeats since a time. */
  async #awaitRing(sinceSeconds: number): Promise<void> {
    const { clock, members } = this.#cluster;
    const deadlineMs = clock.ticksMs() + 2 * HEARTBEAT_TIMEOUT_MS;
    const expected = this.#cluster
      .listServing("ingester")
      .map(({ name }) => name)
      .join();
    for (const { name, running } of members) {
      const ring = running?.server.cluster.rings.ring("ingester");
      while (ring !== undefined) {
        const healthy = ring
          .healthy("write")
          .filter(({ heartbeatSeconds }) => heartbeatSeconds > sinceSeconds);
        const seen = ring
          .instances()
          .map((instance) =>
            healthy.includes(instance) ? instance.id : `unhealthy ${instance.id}`,
          )
          .join();
        if (seen === expected) break;
        assert(clock.ticksMs() < deadlineMs, `${name} sees the ring as ${seen || "empty"}`);
        await clock.sleep(STEP_MS);
      }
    }
  }

  async #awaitIdleMemory(): Promise<void> {
    const { clock, members } = this.#cluster;
    const deadlineMs = clock.ticksMs() + 60_000;
    for (const { name, running } of members) {
      const listHolders = () => Object.keys(running?.server.context.memory.heldByTasks() ?? {});
      for (;;) {
        // Chunks rightly hold memory while they wait for the next period of segment builds, and
        // a flush may add some at any time.
        await running?.server.buckets.all[0]?.segmentWriter?.drain();
        if (listHolders().length === 0) break;
        assert(clock.ticksMs() < deadlineMs, `${name} leaks memory of ${listHolders()}`);
        await clock.sleep(STEP_MS);
      }
    }
  }

  #report(problem: string): void {
    this.#problems.push(`at ${this.#cluster.clock.ticksMs() / 1000} s ${problem}`);
  }
}

/**
 * Runs one seeded fault-injection test on a simulated cluster. Every simulated second it pushes
 * unique lines, and may run a query or inject a temporary fault into a member. A successful query
 * must return every acknowledged line exactly once. At the end all faults are healed; the ring must
 * then recover by itself, and queries must succeed.
 */
import { utf8 } from "../../../lib/bytes/text.ts";
import { createLabels, printLabels } from "../../../lib/labels/labels.ts";
import { assert } from "../../../model/errors.ts";
import type { PushStream } from "../../../model/push.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { QueryRequest } from "../../../ports/query-service.ts";
import { HEARTBEAT_TIMEOUT_MS, SimCluster, type SimMember } from "./cluster.ts";
import { type InjectedBug, shiftTimestamps } from "./injected-bugs.ts";

const FAULTS = ["killed", "disk lost", "paused", "cut off", "slow", "wrong clock"] as const;
export type ClusterFault = (typeof FAULTS)[number];

export interface ClusterReport {
  readonly seed: number;
  readonly faults: readonly string[];
  /** The number of acknowledged lines. */
  readonly acknowledged: number;
  /** The number of failed push attempts. */
  readonly refused: number;
  readonly queries: number;
  readonly queriesFailed: number;
}

const MEMBER_COUNTS = { ingester: 5, distributor: 2, querier: 2 } as const;
const HOUR_NS = 3_600_000_000_000n;
const STEP_MS = 1000;
const STARTUP_MS = 3000;
const FAULT_CHANCE_PER_STEP = 0.22;
const QUERY_CHANCE_PER_STEP = 0.2;
const LINES_PER_PUSH = 3;
const STREAM_COUNT = 12;
const PUSH_ATTEMPTS = 8;
/**
 * The chance that a run ends with a network partition so long that the members forget each other.
 */
const LONG_PARTITION_CHANCE = 0.02;
const LONG_PARTITION_MS = 600_000;

export interface RunOptions {
  readonly seconds?: number;
  /** The faults to choose from; all by default. */
  readonly faults?: readonly ClusterFault[];
  /** An injected bug that the run must detect. */
  readonly bug?: InjectedBug | undefined;
}

/** Throws an error with the seed if an invariant is violated. */
export async function runCluster(seed: number, options: RunOptions = {}): Promise<ClusterReport> {
  const run = new ClusterRun(seed, options);
  try {
    return await run.run();
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    throw new Error(`seed ${seed}: ${message}\nfaults: ${run.faults.join("; ")}`, { cause: error });
  }
}

class ClusterRun {
  readonly faults: string[] = [];
  readonly #seed: number;
  readonly #seconds: number;
  readonly #faultKinds: readonly ClusterFault[];
  readonly #bug: InjectedBug | undefined;
  readonly #cluster: SimCluster;
  readonly #acknowledged = new Set<string>();
  readonly #pushed = new Set<string>();
  readonly #counts = { refused: 0, queries: 0, queriesFailed: 0 };
  readonly #problems: string[] = [];
  readonly #faultyMembers = new Set<SimMember>();
  #wasDiskLost = false;
  #isHealed = false;

  constructor(seed: number, { seconds = 20, faults = FAULTS, bug }: RunOptions) {
    this.#seed = seed;
    this.#seconds = seconds;
    this.#faultKinds = faults;
    this.#bug = bug;
    this.#cluster = new SimCluster(seed, MEMBER_COUNTS, bug);
  }

  async run(): Promise<ClusterReport> {
    const { clock, random, members } = this.#cluster;
    for (const member of members) void this.#cluster.start(member);
    await clock.advance(STARTUP_MS);
    for (let step = 0; step < (this.#seconds * 1000) / STEP_MS; step++) {
      void this.#push(
        this.#cluster.membersWithRole("distributor")[step % MEMBER_COUNTS.distributor]!,
      );
      if (random.chance(FAULT_CHANCE_PER_STEP)) this.#injectFault();
      if (random.chance(QUERY_CHANCE_PER_STEP))
        void this.#query(random.pick(this.#cluster.membersWithRole("querier")));
      await clock.advance(STEP_MS);
      assert(this.#problems.length === 0, this.#problems.join("; "));
    }
    if (random.chance(LONG_PARTITION_CHANCE)) await this.#injectLongPartition(random.pick(members));
    await this.#healAndAwaitRing();
    await this.#assertQueriesSucceed();
    assert(this.#problems.length === 0, this.#problems.join("; "));
    const { faults } = this;
    return { seed: this.#seed, faults, acknowledged: this.#acknowledged.size, ...this.#counts };
  }

  async #healAndAwaitRing(): Promise<void> {
    const { clock } = this.#cluster;
    for (const member of this.#faultyMembers) this.#heal(member);
    const healedSeconds = Math.floor(clock.nowMs() / 1000);
    for (let ms = 0; this.#findRingProblem(healedSeconds) !== undefined; ms += STEP_MS) {
      assert(ms < 2 * HEARTBEAT_TIMEOUT_MS, this.#findRingProblem(healedSeconds)!);
      await clock.advance(STEP_MS);
    }
    this.#isHealed = true;
  }

  async #assertQueriesSucceed(): Promise<void> {
    const { clock } = this.#cluster;
    for (const querier of this.#cluster.membersWithRole("querier")) {
      const failed = this.#counts.queriesFailed;
      let isDone = false;
      void this.#query(querier).then(() => {
        isDone = true;
      });
      // Wait for up to 30 simulated seconds.
      for (let waited = 0; waited < 300 && !isDone; waited++) await clock.advance(100);
      assert(
        isDone && this.#counts.queriesFailed === failed,
        "a query fails after all faults have ended",
      );
    }
  }

  /**
   * Pushes new lines and, like a log agent, retries on a random distributor up to `PUSH_ATTEMPTS`
   * times.
   */
  async #push(firstDistributor: SimMember): Promise<void> {
    const { clock, random } = this.#cluster;
    const fresh = this.#generateLines();
    const lines = fresh.map(({ line }) => line);
    const streams = fresh.map(({ stream }) => stream);
    for (let attempt = 0, member = firstDistributor; attempt < PUSH_ATTEMPTS; attempt++) {
      const pusher = member.running?.pusher;
      const shiftsTimestamps = this.#bug === "a retry gets new timestamps";
      try {
        await pusher?.push(
          SINGLE_TENANT,
          shiftsTimestamps ? shiftTimestamps(streams, BigInt(attempt)) : streams,
        );
        // A distributor that is down or paused cannot respond, so the push is not acknowledged.
        if (pusher !== undefined && !member.running?.clock.isPaused) {
          for (const line of lines) this.#acknowledged.add(line);
          return;
        }
      } catch {
        this.#counts.refused++;
      }
      await clock.sleep(1000);
      member = random.pick(this.#cluster.membersWithRole("distributor"));
    }
  }

  #generateLines(): { line: string; stream: PushStream }[] {
    const { clock, random } = this.#cluster;
    return Array.from({ length: LINES_PER_PUSH }, (_, index) => {
      const line = `line ${this.#pushed.size}`;
      this.#pushed.add(line);
      // Each line of a push goes to a different stream.
      const streamNumber = random.int(0, STREAM_COUNT / LINES_PER_PUSH) * LINES_PER_PUSH + index;
      const labels = { app: "sim", stream: `${streamNumber}` };
      return { line, stream: createStream(labels, clock.now(), line) };
    });
  }

  /**
   * A query may fail, but a result must have all previously acknowledged lines and no duplicates.
   */
  async #query(member: SimMember): Promise<void> {
    const { running } = member;
    if (running === undefined || running.clock.isPaused) return;
    const expected = [...this.#acknowledged];
    const now = this.#cluster.clock.now();
    const range = { start: now - HOUR_NS, end: now + HOUR_NS };
    const request: QueryRequest = {
      ...range,
      kind: "range",
      stepMs: 60_000,
      interval: 0n,
      query: '{app="sim"}',
      limit: 1_000_000,
      direction: "forward",
    };
    this.#counts.queries++;
    const signal = new AbortController().signal;
    // After a disk loss, an acknowledged line may survive on only one ingester. A quorum could miss
    // it, so the final query reads all ingesters.
    const readsAll = this.#wasDiskLost && this.#isHealed;
    const response = await (readsAll ? running.allReplicasQuerier : running.querier)
      .prepare([SINGLE_TENANT], request)
      .run(signal)
      .catch(() => undefined);
    if (response?.result.kind !== "streams") {
      this.#counts.queriesFailed++;
      return;
    }
    const found = response.result.streams.flatMap(({ entries }) => entries.map(({ line }) => line));
    const distinct = new Set(found);
    if (distinct.size !== found.length)
      this.#problems.push(`${found.length - distinct.size} lines twice`);
    const missing = expected.filter((line) => !distinct.has(line));
    if (missing.length > 0 && (readsAll || !this.#wasDiskLost))
      this.#problems.push(`${missing.length} lines missing, the first is ${missing[0]}`);
  }

  #injectFault(): void {
    const { clock, random, members } = this.#cluster;
    const member = random.pick(members);
    const kind = random.pick(this.#faultKinds);
    // Three replicas tolerate one lost disk; a second might hold the last copy.
    if (this.#faultyMembers.has(member) || (kind === "disk lost" && this.#wasDiskLost)) return;
    const ms = random.int(1000, 15_000);
    this.faults.push(`${Math.round(clock.ticksMs() / 100) / 10} s ${member.name} ${kind} ${ms} ms`);
    this.#faultyMembers.add(member);
    if (kind === "killed" || kind === "disk lost") {
      const losesDisk = kind === "disk lost";
      this.#wasDiskLost ||= losesDisk && member.role === "ingester";
      this.#cluster.kill(member, { losesDisk });
    } else if (kind === "paused") member.running?.clock.setPaused(true);
    else if (kind === "cut off") member.isPartitioned = true;
    else if (kind === "slow") member.delayMs = random.int(200, 4000);
    else this.#setClockSkew(member, random.int(-600_000, 600_000));
    void clock.sleep(ms).then(() => this.#heal(member));
  }

  async #injectLongPartition(member: SimMember): Promise<void> {
    const { clock } = this.#cluster;
    while (this.#faultyMembers.size > 0) await clock.advance(STEP_MS);
    this.faults.push(`${member.name} cut off ${LONG_PARTITION_MS} ms`);
    this.#faultyMembers.add(member);
    member.isPartitioned = true;
    await clock.advance(LONG_PARTITION_MS);
  }

  #setClockSkew(member: SimMember, skewMs: number): void {
    member.skewMs = skewMs;
    if (member.running !== undefined) member.running.clock.skewMs = skewMs;
  }

  #heal(member: SimMember): void {
    if (!this.#faultyMembers.delete(member)) return;
    member.isPartitioned = false;
    member.delayMs = 0;
    this.#setClockSkew(member, 0);
    if (member.running === undefined) void this.#cluster.start(member);
    else if (member.running.clock.isPaused) member.running.clock.setPaused(false);
  }

  /**
   * Describes the first member that does not see all ingesters healthy, with heartbeats after
   * `sinceSeconds`. Returns undefined if the ring has recovered.
   */
  #findRingProblem(sinceSeconds: number): string | undefined {
    for (const { name, running } of this.#cluster.members) {
      const healthy = running!.ring
        .healthy("write")
        .filter(({ heartbeatSeconds }) => heartbeatSeconds > sinceSeconds);
      if (healthy.length !== MEMBER_COUNTS.ingester)
        return `${name} sees the ring as ${healthy.map(({ id }) => id).join() || "empty"}`;
    }
    return undefined;
  }
}

/** A stream of one line. */
function createStream(
  labels: Readonly<Record<string, string>>,
  time: bigint,
  line: string,
): PushStream {
  const set = createLabels(labels);
  const text = utf8(line);
  const starts = Uint32Array.of(0);
  const ends = Uint32Array.of(text.length);
  const rows = { rows: 1, times: BigInt64Array.of(time), text, starts, ends };
  return { labels: set, labelText: printLabels(set), rows };
}

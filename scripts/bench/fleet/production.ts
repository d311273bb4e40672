/**
 * Measures a server, or the reference roles, under the pushes of a Kubernetes cluster (the
 * "production" workload). It loads the last minutes faster than real time, and then opens a dashboard
 * while pushes go on. Every line is counted three times: then, after a crash, and after a flush of
 * everything, during which the dashboard refreshes again.
 */
import { join } from "node:path";
import { mergeSettings } from "../../../cmd/testing/member-settings.ts";
import { cpuMs, memoryBytes } from "../../harness/processes.ts";
import { geometricMean, mean, quantile, sum } from "../../harness/statistics.ts";
import { MIB, REFERENCE_LIMITS_MIB } from "../../harness/testbed.ts";
import { post } from "../load.ts";
import { inspectResponse, sendQuery, type TimedResponse, timeRequest } from "./client.ts";
import { waitUntil } from "./cluster-deployment.ts";
import { createMembers, createRoles } from "./cluster-topologies.ts";
import { FAMILIES_WITHOUT_PANEL, LAST_HOUR } from "./live-plan.ts";
import { type FleetSize, NODES, NodeAgents, sampleServices } from "./node-agents.ts";
import { ALL_STREAMS, drawQueries, moveToWindow, type Query } from "./queries.ts";
import type { Column, QueryMeasurement, Rows } from "./report.ts";
import { SlowS3 } from "./slow-s3.ts";
import { type Server, type Subject, startTopology } from "./subjects.ts";
import { DRAWS, Workload } from "./workload.ts";

const SAMPLE_LINES = 120_000;
/** Three times `max_chunk_age`, so that a day has five times the active streams. */
const POD_SECONDS = 6 * 3600;
const REFRESHES = 2;
const REFRESH_INTERVAL_MS = 5000;
const RULE_INTERVAL_MS = 5000;
const RULE_RANGE_SECONDS = 10;
/** The rule watches the service with this rank by size. */
const RULE_SERVICE = 9;
const MEMORY_SAMPLE_MS = 250;
/** A scrape visits every stream, so frequent ones would slow the flush that they watch. */
const SCRAPE_PAUSE_MS_PER_STREAM = 0.05;
const PROGRESS_INTERVAL_MS = 15_000;
/** VictoriaLogs shows a line up to a second after it has acknowledged it. */
const SETTLE_MS = 2000;
const IDLE_CPU_FRACTION = 1 / 8;

export interface ProductionOptions extends Omit<FleetSize, "podSeconds"> {
  readonly minutes: number;
  /** How many times faster than real time the minutes are loaded. */
  readonly speed: number;
  /** The seconds of lines in a push while they are loaded. Longer batches load much faster. */
  readonly batchSeconds: number;
  /** The minute of the load at which an ingester is killed. */
  readonly killAfterMinutes: number | undefined;
  /** The memory limit of a single process. */
  readonly limitMib: number | undefined;
  /** The reference roles have their own limits. Each of three members has `limitMib`. */
  readonly cluster: "roles" | "members" | undefined;
  readonly only: RegExp;
}

export function createProductionPlan(options: ProductionOptions) {
  const workload = new Workload({ seed: options.seed, lines: SAMPLE_LINES, days: 1 });
  const samples = sampleServices(workload);
  const queries = drawQueries(workload).filter(({ family }) => options.only.test(family));
  const families = queries.length / DRAWS;
  return {
    ...options,
    samples,
    panels: queries.slice(0, families).filter((q) => !FAMILIES_WITHOUT_PANEL.includes(q.family)),
    adHocQueries: queries.slice(families, 2 * families),
    /** The IDs that those queries search for, which are replaced with pushed ones. */
    placeholders: { requestId: workload.requestIds[1]!, traceId: workload.traceIds[1]! },
  };
}

type ProductionPlan = ReturnType<typeof createProductionPlan>;

export async function measureProduction(
  name: string,
  subject: Subject,
  plan: ProductionPlan,
  parentFolder: string,
): Promise<Column> {
  const folder = join(parentFolder, name);
  const bucket = plan.cluster && new SlowS3();
  const getLimitMib = (member: string) =>
    plan.cluster === "roles" ? REFERENCE_LIMITS_MIB[member.replace(/-\d+$/, "")] : plan.limitMib;
  // These periods are in real time, and so must pass as fast as the load does. A load in batches
  // only prepares the phases at the real pace, which should not have many times the periodic work.
  const speed = plan.batchSeconds > 1 ? 1 : plan.speed;
  const scale = (seconds: number) => `${Math.round((1000 * seconds) / speed)}ms`;
  const settings = {
    ingester: {
      // A quiet stream must not turn idle in the phases at the real pace, unless the load needs that.
      chunk_idle_period: plan.minutes > 60 ? scale(3600) : "1h",
      flush_check_period: scale(30),
      wal: { checkpoint_duration: scale(300) },
    },
    compactor: { compaction_interval: scale(600) },
  };
  const nowSeconds = Math.floor(Date.now() / 1000);
  const create = plan.cluster === "roles" ? createRoles : createMembers;
  const roles = bucket && create({ folder, s3Url: bucket.url, nowSeconds });
  const server = await (roles && subject.program
    ? startTopology(subject.program, folder, getLimitMib, {
        ...roles,
        configure: (member, layout) => mergeSettings(roles.configure(member, layout), settings),
      })
    : subject.start({ folder }, settings, plan.limitMib));
  const run = new ProductionRun(name, server, plan, folder);
  const sampler = setInterval(() => run.sampleMemory(getLimitMib), MEMORY_SAMPLE_MS);
  try {
    await run.measure();
    if (bucket !== undefined) run.rows["PUTs for each stream"] = bucket.writes / run.streams;
  } catch (error) {
    run.problems.push(String(error));
  } finally {
    clearInterval(sampler);
    await Promise.all(Array.from(server.processes.values(), (child) => child.end("SIGKILL")));
    await bucket?.stop();
  }
  return { name, rows: run.rows, answers: [], problems: run.problems };
}

class ProductionRun {
  readonly rows: Rows = {};
  readonly problems: string[] = [];
  readonly #name: string;
  readonly #server: Server;
  readonly #plan: ProductionPlan;
  readonly #folder: string;
  readonly #startSeconds: number;
  readonly #agents: NodeAgents;
  /** The memory of all processes together. */
  readonly #memorySamplesMib: number[] = [];

  constructor(name: string, server: Server, plan: ProductionPlan, folder: string) {
    this.#name = name;
    this.#server = server;
    this.#plan = plan;
    this.#folder = folder;
    // The load ends at the present, if the server keeps up.
    const seconds = 60 * plan.minutes;
    this.#startSeconds = Math.floor(Date.now() / 1000 + seconds / plan.speed - seconds);
    const size = { ...plan, podSeconds: POD_SECONDS };
    this.#agents = new NodeAgents(plan.samples, size, this.#startSeconds);
  }

  get streams(): number {
    return this.#agents.streams;
  }

  async measure(): Promise<void> {
    await this.#load();
    this.#report("opening the dashboard");
    const { roundsMs, pushP99Ms } = await this.#runDashboard((rounds) => rounds <= REFRESHES);
    this.rows["dashboard opening ms"] = roundsMs[0]!;
    this.rows["dashboard refresh ms"] = mean(roundsMs.slice(1));
    this.rows["push p99 ms"] = pushP99Ms;
    await Bun.sleep(SETTLE_MS);
    await this.#sendAdHocQueries();
    await this.#countLines("ledger ms");
    if (!this.#canKill) return;
    await this.#killUnderPushes();
    await this.#countLines("ledger after the kill, ms");
    this.#report("waiting for the work that the restart has left");
    this.rows["busy after that, s"] = (await this.#time(() => this.#waitUntilSettled())).ms / 1000;
    const restarted = await this.#runDashboard((rounds) => rounds <= REFRESHES);
    this.rows["refresh after the kill, ms"] = mean(restarted.roundsMs.slice(1));
    await this.#flushUnderDashboard();
    await this.#countLines("ledger after the flush, ms");
  }

  get #canKill(): boolean {
    return this.#server.language === "LogQL" && this.#server.restart !== undefined;
  }

  get #walFolder(): string {
    return join(this.#folder, this.#plan.cluster ? "ingester-0" : "", "wal");
  }

  /** A cluster takes pushes meanwhile, so the killed replica misses some. */
  async #killUnderPushes(): Promise<void> {
    let isDown = this.#plan.cluster !== undefined;
    const restarted = this.#killIngester("restart after a kill").finally(() => {
      isDown = false;
    });
    await Promise.all([restarted, this.#push(1, 1, () => isDown)]);
  }

  async #killIngester(title: string): Promise<void> {
    this.#report("killing and restarting");
    const { restart, processes } = this.#server;
    const restarted = await this.#time(() => restart!(processes.has("all") ? "all" : "ingester-1"));
    this.rows[`${title}, s`] = restarted.ms / 1000;
  }

  /** After a restart, ingesters restore digests and index the lines that queries have asked for. */
  #waitUntilSettled(): Promise<void> {
    return waitUntil("the servers are idle", async () => {
      const { ms, cpuMs } = await this.#time(() => Bun.sleep(SETTLE_MS));
      return Math.max(...cpuMs.values()) < IDLE_CPU_FRACTION * ms;
    });
  }

  async #flushUnderDashboard(): Promise<void> {
    this.#report("flushing");
    let isFlushing = true;
    const flushed = this.#time(() => this.#flush()).finally(() => {
      isFlushing = false;
    });
    const [flush, dashboard] = await Promise.all([flushed, this.#runDashboard(() => isFlushing)]);
    this.rows["flush, s"] = flush.ms / 1000;
    this.rows["flush: dashboard ms"] = mean(dashboard.roundsMs);
    this.rows["flush: push p99 ms"] = dashboard.pushP99Ms;
  }

  /** The kernel kills a container by its anonymous memory, since it can drop mapped files. */
  sampleMemory(getLimitMib: (member: string) => number | undefined): void {
    let totalMib = 0;
    for (const [member, child] of this.#server.processes) {
      if (!child.isRunning) continue;
      const usedMib = readAnonymousMib(child.pid);
      totalMib += usedMib;
      const title = this.#getTitle(member, "peak MB");
      this.rows[title] = Math.max(this.rows[title] ?? 0, usedMib);
      if (usedMib <= (getLimitMib(member) ?? Infinity)) continue;
      this.problems.push(`${member} passed its memory limit, and was killed`);
      child.kill("SIGKILL");
    }
    this.#memorySamplesMib.push(totalMib);
  }

  async #load(): Promise<void> {
    const { minutes, speed } = this.#plan;
    const agents = this.#agents;
    const progress = setInterval(() => {
      this.#report(`${Math.floor(agents.elapsedSeconds / 60)} of ${minutes} minutes loaded`);
      void this.#sampleDisk();
    }, PROGRESS_INTERVAL_MS);
    try {
      const load = await this.#pushAcrossKill();
      this.rows["load: mean MB"] = mean(this.#memorySamplesMib);
      this.rows["loaded GB"] = agents.bytes / 1e9;
      this.rows.streams = agents.streams;
      this.rows["load: time divided by the planned"] = (load.ms * speed) / (60_000 * minutes);
      this.rows["load: CPU s a GB"] = (1e6 * sum([...load.cpuMs.values()])) / agents.bytes;
      for (const [member, ms] of load.cpuMs.size > 1 ? load.cpuMs : [])
        this.rows[this.#getTitle(member, "CPU s a GB")] = (1e6 * ms) / agents.bytes;
    } finally {
      clearInterval(progress);
    }
    await this.#sampleDisk();
  }

  /** Returns the times of the load. The pushes pause for the restart, which is left out. */
  async #pushAcrossKill(): Promise<{ ms: number; cpuMs: ReadonlyMap<string, number> }> {
    const { minutes, killAfterMinutes } = this.#plan;
    const isBefore = (minute: number) => this.#agents.elapsedSeconds < 60 * minute;
    const pushWhile = (goesOn: () => boolean) =>
      this.#time(() => this.#pushUnderRule(() => isBefore(minutes) && goesOn()));
    if (killAfterMinutes === undefined || !this.#canKill) return await pushWhile(() => true);
    const first = await pushWhile(() => isBefore(killAfterMinutes));
    await this.#killIngester("restart during the load");
    const rest = await pushWhile(() => true);
    for (const [member, ms] of first.cpuMs) rest.cpuMs.set(member, ms + rest.cpuMs.get(member)!);
    return { ms: first.ms + rest.ms, cpuMs: rest.cpuMs };
  }

  /**
   * Unless its tenant is queried, an ingester puts off indexing at this rate, which would flatter its
   * CPU time and memory. A load in batches is not measured, and goes without the rule.
   */
  async #pushUnderRule(goesOn: () => boolean): Promise<void> {
    const { speed, batchSeconds } = this.#plan;
    let evaluated = Promise.resolve();
    const evaluate = () => {
      evaluated = evaluated.then(() => this.#evaluateRule());
    };
    const timer = batchSeconds === 1 ? setInterval(evaluate, RULE_INTERVAL_MS) : undefined;
    await this.#push(speed, batchSeconds, goesOn).finally(() => clearInterval(timer));
    await evaluated;
  }

  async #evaluateRule(): Promise<void> {
    const selector = `{service_name="${this.#plan.samples[RULE_SERVICE]!.service.name}"}`;
    const end = this.#startSeconds + this.#agents.startedSeconds;
    await sendQuery(this.#server, {
      family: "rule",
      logql: `sum(count_over_time(${selector} |= "error" [${RULE_RANGE_SECONDS}s]))`,
      logsql: `${selector} *:error | stats count()`,
      start: end - RULE_RANGE_SECONDS,
      end,
      stepSeconds: RULE_RANGE_SECONDS,
      instant: true,
    }).then(
      (response) => this.#inspect(response),
      (error) => this.problems.push(`rule: ${error}`),
    );
  }

  async #sampleDisk(): Promise<void> {
    if (this.#server.language !== "LogQL") return;
    const usage = await Bun.$`du -sm ${this.#walFolder}`.nothrow().quiet().text();
    const title = "peak MB of the WAL directory";
    this.rows[title] = Math.max(this.rows[title] ?? 0, Number.parseInt(usage, 10) || 0);
  }

  /** An agent has one batch in flight, so a slow server holds the fleet up. Returns the latencies. */
  async #push(speed: number, batchSeconds: number, goesOn: () => boolean): Promise<number[]> {
    const latencies: number[] = [];
    const inFlight: Promise<void>[] = [];
    const send = async (bodies: readonly Uint8Array<ArrayBuffer>[]) => {
      const startMs = performance.now();
      for (const body of bodies) {
        const retries = await post(this.#server.pushUrl, body);
        this.rows["pushes retried"] = (this.rows["pushes retried"] ?? 0) + Math.sign(retries);
      }
      if (bodies.length > 0) latencies.push(performance.now() - startMs);
    };
    for (let dueMs = performance.now(); goesOn(); dueMs += (1000 * batchSeconds) / NODES / speed) {
      if (dueMs > performance.now()) await Bun.sleep(dueMs - performance.now());
      const { node, bodies } = this.#agents.nextBatch(batchSeconds);
      await inFlight[node];
      inFlight[node] = send(bodies);
      // The node's next batch, or the end of the loop, throws its error.
      inFlight[node].catch(() => {});
    }
    await Promise.all(inFlight);
    return latencies;
  }

  /** Loads all panels repeatedly, under pushes at the real pace. */
  async #runDashboard(goesOn: (rounds: number) => boolean) {
    const roundsMs: number[] = [];
    let isOpen = true;
    const pushing = this.#push(1, 1, () => isOpen);
    pushing.catch(() => {});
    while (goesOn(roundsMs.length)) {
      if (roundsMs.length > 0) await Bun.sleep(Math.max(0, REFRESH_INTERVAL_MS - roundsMs.at(-1)!));
      const open = () => Promise.allSettled(this.#plan.panels.map((panel) => this.#send(panel)));
      const { ms, value } = await this.#time(open);
      for (const result of value)
        if (result.status === "rejected") this.problems.push(String(result.reason));
      roundsMs.push(ms);
    }
    isOpen = false;
    return { roundsMs, pushP99Ms: quantile(await pushing, 0.99) };
  }

  async #sendAdHocQueries(): Promise<void> {
    this.#report("sending each kind of query");
    const { placeholders, adHocQueries } = this.#plan;
    const insertIds = (text: string) =>
      text
        .replace(placeholders.requestId, this.#agents.requestId)
        .replace(placeholders.traceId, this.#agents.traceId);
    const costsMs: number[] = [];
    for (const query of adHocQueries) {
      const withIds = { ...query, logql: insertIds(query.logql), logsql: insertIds(query.logsql) };
      const { cpuMs } = await this.#time(() => this.#send(withIds));
      costsMs.push(sum([...cpuMs.values()]));
      this.rows[`${query.family} CPU ms`] = costsMs.at(-1)!;
    }
    this.rows["all queries CPU ms"] = geometricMean(costsMs);
  }

  /** Sends a query on the last hour. */
  async #send(query: Query): Promise<QueryMeasurement> {
    const endSeconds = this.#startSeconds + this.#agents.startedSeconds;
    return this.#inspect(await sendQuery(this.#server, moveToWindow(query, LAST_HOUR, endSeconds)));
  }

  #inspect(response: TimedResponse): QueryMeasurement {
    const measurement = inspectResponse(this.#server, response, { isComparable: false });
    if (measurement.error) this.problems.push(`${response.query.family}: ${measurement.error}`);
    return measurement;
  }

  /** Compares the lines of each service with those that were acknowledged. */
  async #countLines(title: string): Promise<void> {
    const start = this.#startSeconds - 1;
    const end = this.#startSeconds + this.#agents.startedSeconds + 1;
    const response = await sendQuery(this.#server, {
      family: title,
      logql: `sum by (service_name) (count_over_time(${ALL_STREAMS}[${end - start}s]))`,
      logsql: `${ALL_STREAMS} | stats by (service_name) count() lines`,
      start,
      end,
      stepSeconds: end - start,
      instant: true,
    });
    if (this.#inspect(response).error) return;
    this.rows[title] = response.ms;
    const counted = parseCounts(new TextDecoder().decode(response.body), this.#server);
    for (const [service, lines] of this.#agents.linesByService)
      if (counted.get(service) !== lines)
        this.problems.push(`${title}: ${counted.get(service)} of ${lines} lines of ${service}`);
  }

  async #flush(): Promise<void> {
    const flushOne = async (url: string) => {
      await timeRequest(url, "POST");
      const readQueue = async () => {
        const metrics = await (await fetch(new URL("/metrics", url))).text();
        return Number(/^loki_ingester_flush_queue_length (.+)/m.exec(metrics)?.[1] ?? 0);
      };
      for (let length = await readQueue(); length > 0;) {
        const before = length;
        await waitUntil(`${url} makes progress`, async () => {
          await Bun.sleep(SCRAPE_PAUSE_MS_PER_STREAM * this.#plan.streams);
          length = await readQueue();
          return length !== before;
        });
      }
    };
    await Promise.all(this.#server.flushUrls.map(flushOne));
  }

  async #time<T>(work: () => Promise<T>) {
    const { processes } = this.#server;
    const readAll = () => Array.from(processes.values(), ({ pid }) => cpuMs(pid));
    const before = readAll();
    const startMs = performance.now();
    const value = await work();
    const ms = performance.now() - startMs;
    const after = readAll();
    const used = Array.from(
      processes.keys(),
      (name, at) => [name, after[at]! - before[at]!] as const,
    );
    return { value, ms, cpuMs: new Map(used) };
  }

  #getTitle(member: string, title: string): string {
    return member === "all" ? title : `${member}: ${title}`;
  }

  #report(text: string): void {
    console.error(`${this.#name}: ${text}`);
  }
}

/** Returns 0 for a process that has just exited. */
function readAnonymousMib(pid: number): number {
  try {
    return memoryBytes(pid, "RssAnon") / MIB;
  } catch {
    return 0;
  }
}

function parseCounts(body: string, { language }: Server): Map<string, number> {
  if (language === "LogsQL") {
    const rows = body.trim().split("\n");
    return new Map(
      rows.map((row) => JSON.parse(row)).map((r) => [r.service_name, Number(r.lines)]),
    );
  }
  const { result } = JSON.parse(body).data as {
    result: { metric: { service_name: string }; value: [number, string] }[];
  };
  return new Map(result.map(({ metric, value }) => [metric.service_name, Number(value[1])]));
}

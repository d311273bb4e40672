/**
 * Measures ingestion and queries on stored logs (the workloads "stored", "dense" and "month").
 * The server under test ingests whole days of logs, is restarted, and answers each query once.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { cpuMs, peakBytes, waitUntilIdle } from "../../harness/processes.ts";
import type { Storage } from "../../harness/settings.ts";
import { quantile } from "../../harness/statistics.ts";
import { inspectResponse, pushAll, sendQuery, timeRequest } from "./client.ts";
import { ALL_STREAMS, type Query } from "./queries.ts";
import { type Column, type QueryMeasurement, type Rows, summarizeFamilies } from "./report.ts";
import { SlowS3 } from "./slow-s3.ts";
import type { StoredLoad } from "./stored-load.ts";
import {
  type Compaction,
  Lokits,
  NO_RESULTS_CACHE,
  type Server,
  type Subject,
  stopServer,
  VictoriaLogs,
} from "./subjects.ts";
import { DRAWS, START_SECONDS } from "./workload.ts";

const S3_LATENCY_MS = 20;
/**
 * The wait after a restart, so that S3 requests made during start-up are not attributed to the
 * query.
 */
const START_UP_MS = 1500;
const READY_INTERVAL_MS = 10;
/** The default `cache_location`, below the path prefix. */
const DISK_CACHE = "tsdb-shipper-cache";

/** The workload and the optional measurements that the command line selected. */
export interface StoredPlan {
  readonly load: StoredLoad;
  /** Selects query families, and says how many queries of each are asked. */
  readonly only: RegExp;
  readonly draws: number;
  /** Whether to store the logs in an in-memory S3 bucket instead of a directory. */
  readonly s3: boolean;
  readonly compaction: Compaction | undefined;
  /** Whether to copy the directory into such a bucket at the end, and query again. */
  readonly endsOnS3?: boolean;
  readonly cluster: boolean;
  /** Whether to also measure the latency of `/ready` under load. */
  readonly ready: boolean;
  /** Whether to time the counting routes, which peers lack. */
  readonly counts?: boolean;
}

export class StoredRun {
  readonly #name: string;
  readonly #subject: Subject;
  readonly #plan: StoredPlan;
  #bucket: SlowS3 | undefined;
  #storage: Storage;

  constructor(name: string, subject: Subject, plan: StoredPlan, folder: string) {
    this.#name = name;
    this.#subject = subject;
    this.#plan = plan;
    // VictoriaLogs stores its data only on a local disk.
    this.#bucket = plan.s3 && !(subject instanceof VictoriaLogs) ? new SlowS3() : undefined;
    this.#storage = { folder: join(folder, name), s3Url: this.#bucket?.url };
  }

  /**
   * Yields one report column per configuration: as ingested and, if requested, compacted and
   * clustered. On S3, each has a second column for a restart that keeps the disk cache.
   */
  async *run(): AsyncGenerator<Column> {
    const subject = this.#subject;
    const { compaction, cluster, ready } = this.#plan;
    const start = () => subject.start(this.#storage, NO_RESULTS_CACHE);
    let name = this.#name;
    yield* await this.#measureQueries(name, start, {
      ...(await this.#measureIngest()),
      ...(ready && (await this.#measureReadiness())),
    });
    if (subject instanceof Lokits && compaction) {
      console.error(`${name}: compacting`);
      name += ", compacted";
      const compactionMs = await subject.compact(this.#storage, compaction);
      yield* await this.#measureQueries(name, start, {
        "compaction CPU ms": compactionMs,
        "stored MB": this.#storedMb(),
      });
    }
    if (subject instanceof Lokits && cluster)
      yield* await this.#measureQueries(
        `${name}, cluster`,
        () => subject.startCluster(this.#storage),
        {},
      );
    if (subject instanceof Lokits && this.#plan.endsOnS3 && this.#bucket === undefined) {
      const { folder } = this.#storage;
      this.#bucket = new SlowS3();
      this.#bucket.addFolder(join(folder, "bucket"));
      this.#storage = { folder: join(folder, "on-s3"), s3Url: this.#bucket.url };
      yield* await this.#measureQueries(`${name}, S3`, start, {});
    }
    await this.#bucket?.stop();
  }

  async #measureIngest(): Promise<Rows> {
    console.error(`${this.#name}: ingesting`);
    const server = await this.#subject.start(this.#storage);
    const { pid } = server.processes.get("all")!;
    const startMs = performance.now();
    await this.#ingest(server);
    const rows: Rows = { "ingest ms": performance.now() - startMs };
    await waitUntilIdle(pid);
    rows["CPU ms until idle"] = cpuMs(pid);
    rows["peak MB, writing"] = peakBytes(pid) / 2 ** 20;
    rows["CPU ms with shutdown"] = await stopServer(server);
    // Remove the WAL, so that queries read every line from the bucket.
    rmSync(join(this.#storage.folder, "wal"), { recursive: true, force: true });
    rows["stored MB"] = this.#storedMb();
    if (this.#bucket) {
      // Chunk keys start with the tenant, which is `fake` when authentication is off.
      const chunks = [...this.#bucket.objects.keys()].filter((key) => key.startsWith("fake/"));
      rows["PUT requests per chunk"] = this.#bucket.writes / chunks.length;
    }
    return rows;
  }

  async #ingest(server: Server): Promise<void> {
    const { load } = this.#plan;
    for (const pushes of load.slices()) {
      await pushAll(server, pushes, load.senders);
      for (const url of server.flushUrls) await timeRequest(url, "POST");
    }
  }

  /** Measures the latency of `/ready` while a fresh server ingests and is queried. */
  async #measureReadiness(): Promise<Rows> {
    console.error(`${this.#name}: probing readiness under ingest and queries`);
    const queries = this.#listQueries();
    const server = await this.#subject.start(
      { folder: join(this.#storage.folder, "readiness") },
      NO_RESULTS_CACHE,
    );
    const probes: number[] = [];
    let isIngesting = true;
    const query = async () => {
      for (let index = 0; isIngesting; index++)
        await timeRequest(server.queryUrl(queries[index % queries.length]!));
    };
    const probe = async () => {
      for (; isIngesting; await Bun.sleep(READY_INTERVAL_MS))
        probes.push(await timeRequest(server.readyUrl));
    };
    await Promise.all([
      this.#ingest(server).finally(() => (isIngesting = false)),
      query(),
      probe(),
    ]);
    await stopServer(server);
    return { "/ready p99 ms": quantile(probes, 0.99), "/ready max ms": quantile(probes, 1) };
  }

  #listQueries(): Query[] {
    const { load, only, draws } = this.#plan;
    const matching = load.queries.filter(({ family }) => only.test(family));
    // The queries are ordered by draw, so this keeps the first `draws` of each family.
    return matching.slice(0, (matching.length / DRAWS) * draws);
  }

  async #measureQueries(name: string, start: () => Promise<Server>, rows: Rows): Promise<Column[]> {
    const queries = this.#listQueries();
    const bucket = this.#bucket;
    const first: QueryMeasurement[] = [];
    const restarted: QueryMeasurement[] = [];
    let server = await start();
    const pids = [...server.processes.values()].map(({ pid }) => pid);
    await Promise.all(pids.map(waitUntilIdle));
    rows["restart CPU ms"] = pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
    const restart = async ({ keepsDiskCache }: { keepsDiskCache: boolean }) => {
      await stopServer(server);
      if (!keepsDiskCache) this.#removeDiskCaches(server);
      server = await start();
      await Bun.sleep(START_UP_MS);
    };
    if (bucket) bucket.latencyMs = S3_LATENCY_MS;
    for (const [index, query] of queries.entries()) {
      if (index % 10 === 0) console.error(`${name}: query ${index + 1} of ${queries.length}`);
      // With S3, every query gets a fresh server, so that its in-memory caches are empty.
      if (bucket) await restart({ keepsDiskCache: false });
      first.push(await this.#query(server, query));
      for (const [role, { pid }] of server.processes) {
        const row = `peak MB, ${role === "all" ? "reading" : role}`;
        rows[row] = Math.max(rows[row] ?? 0, peakBytes(pid) / 2 ** 20);
      }
      if (!bucket) continue;
      await restart({ keepsDiskCache: true });
      restarted.push(await this.#query(server, query));
    }
    if (bucket) bucket.latencyMs = 0;
    else if (this.#plan.counts) Object.assign(rows, await this.#measureCounts(server));
    await stopServer(server);
    const toColumn = (title: string, answers: QueryMeasurement[], otherRows?: Rows): Column => ({
      name: title,
      rows: {
        ...otherRows,
        ...summarizeFamilies(answers, "ms"),
        ...(bucket && summarizeFamilies(answers, "requests")),
      },
      answers,
    });
    const column = toColumn(name, first, rows);
    return bucket ? [column, toColumn(`${name}, restarted`, restarted)] : [column];
  }

  /** The members of a cluster have a folder each. */
  #removeDiskCaches({ processes }: Server): void {
    for (const member of ["", ...processes.keys()])
      rmSync(join(this.#storage.folder, member, DISK_CACHE), { recursive: true, force: true });
  }

  async #query(server: Server, query: Query): Promise<QueryMeasurement> {
    const readsBefore = this.#bucket?.reads ?? 0;
    const measurement = inspectResponse(server, await sendQuery(server, query));
    return { ...measurement, requests: (this.#bucket?.reads ?? 0) - readsBefore };
  }

  /** Times the requests with which the web UI fills its overview and its list of fields. */
  async #measureCounts({ url }: Server): Promise<Rows> {
    const range = {
      start: `${START_SECONDS}`,
      end: `${START_SECONDS + this.#plan.load.days * 86_400}`,
    };
    const time = (route: string, params: Record<string, string>) =>
      timeRequest(`${url}/loki/api/v1/${route}?${new URLSearchParams({ ...range, ...params })}`);
    return {
      "line_counts ms": await time("line_counts", { query: ALL_STREAMS, by: "service_name" }),
      "field_counts ms": await time("field_counts", {
        query: `${ALL_STREAMS} | json | logfmt | drop __error__, __error_details__`,
      }),
      "outliers ms": await time("outliers", {
        query: ALL_STREAMS,
        start: `${START_SECONDS + 12 * 3600}`,
        end: `${START_SECONDS + 14 * 3600}`,
        baseline_start: range.start,
        baseline_end: range.end,
      }),
    };
  }

  #storedMb(): number {
    if (this.#bucket)
      return [...this.#bucket.objects.values()].reduce(
        (sum, { body }) => sum + body.length / 1e6,
        0,
      );
    const { stdout } = Bun.spawnSync(["du", "-sb", join(this.#storage.folder, "bucket")]);
    return Number.parseInt(stdout.toString(), 10) / 1e6;
  }
}

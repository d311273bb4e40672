/**
 * Manages the servers and temporary folders of one run of the differential test. It controls them
 * only through configuration, commands and HTTP.
 */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { compress } from "snappyjs";
import { stringify } from "yaml";
import { TestCluster } from "../../../cmd/testing/cluster.ts";
import { eventually } from "../../../cmd/testing/external-programs.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { program } from "../../../cmd/testing/process.ts";
import { ProtoWriter } from "../../../core/lib/bytes/proto.ts";
import { s3Settings } from "../../harness/settings.ts";
import {
  type Dataset,
  type Entry,
  INVALID_BYTES,
  SECOND,
  type Stream,
  type StringMap,
} from "./data.ts";

export interface Server {
  readonly url: string;
  readonly pid: number;
  readonly configFile: string;
  /** Shuts the server down gracefully, which flushes its chunks. */
  stop(): Promise<void>;
}

interface ServeOptions {
  readonly commandLine?: readonly string[];
  /** The value of LOKITS_FAST_PATHS. */
  readonly fastPaths?: string | undefined;
}

/** Small blocks and chunks, no flush unless asked for, and no limit that a generated query could reach. */
const SHARED_SETTINGS: Settings = {
  auth_enabled: false,
  analytics: { reporting_enabled: false },
  ingester: {
    chunk_encoding: "snappy",
    chunk_block_size: 16_384,
    chunk_target_size: 65_536,
    chunk_idle_period: "24h",
    max_chunk_age: "24h",
    wal: { enabled: false },
    lifecycler: { min_ready_duration: "0s", final_sleep: "0s" },
  },
  ingester_client: { remote_timeout: "2m" },
  querier: { query_ingesters_within: "0s" },
  compactor: {
    retention_enabled: true,
    delete_request_store: "filesystem",
    compaction_interval: "24h",
  },
  query_range: { align_queries_with_step: false },
  limits_config: {
    reject_old_samples: false,
    allow_structured_metadata: true,
    ingestion_rate_mb: 1000,
    ingestion_burst_size_mb: 1000,
    per_stream_rate_limit: "1GB",
    per_stream_rate_limit_burst: "1GB",
    max_query_series: 1_000_000,
    split_queries_by_interval: "1h",
    query_timeout: "5m",
  },
};

const PORTS_PER_CLUSTER = 25;

export const NO_INDEX = { storage_config: { index_segments: false } };

export class Testbed {
  readonly data: Dataset;
  readonly seed: number;
  readonly #clusterPort: number | undefined;
  readonly #root = mkdtempSync(join(tmpdir(), "lokits-differential-"));
  readonly #children: ChildProcess[] = [];
  readonly #clusters: TestCluster[] = [];
  readonly #cleanups: (() => void)[] = [];
  readonly #shared = new Map<unknown, unknown>();

  constructor(data: Dataset, seed: number, clusterPort?: number) {
    this.data = data;
    this.seed = seed;
    this.#clusterPort = clusterPort;
    process.once("exit", this.close);
  }

  /** Creates a new empty folder, which `close` deletes. */
  createFolder(): string {
    return mkdtempSync(join(this.#root, "data-"));
  }

  /** Calls `make` once, however many setups need its result. */
  createOnce<T>(make: (testbed: Testbed) => T): T {
    if (!this.#shared.has(make)) this.#shared.set(make, make(this));
    return this.#shared.get(make) as T;
  }

  /** Starts a single-process server that stores its data in `bucket`: a folder, or the URL of an S3 server. */
  async serve(
    bucket: string,
    settings: Settings = {},
    { commandLine = program(), fastPaths }: ServeOptions = {},
  ): Promise<Server> {
    const [command, ...args] = commandLine;
    const cwd = this.createFolder();
    const isS3 = bucket.startsWith("http:");
    const objectStore = isS3 ? "s3" : "filesystem";
    const period = {
      from: "2020-01-01",
      store: "tsdb",
      object_store: objectStore,
      schema: "v13",
      index: { prefix: "index_", period: "24h" },
    };
    const serverSettings = {
      server: {
        http_listen_address: "127.0.0.1",
        http_listen_port: 0,
        grpc_listen_address: "127.0.0.1",
        grpc_listen_port: 0,
      },
      common: {
        instance_addr: "127.0.0.1",
        path_prefix: cwd,
        replication_factor: 1,
        ring: { kvstore: { store: "inmemory" } },
        storage: isS3 ? { s3: s3Settings(bucket) } : { filesystem: { chunks_directory: bucket } },
      },
      compactor: { delete_request_store: objectStore },
      schema_config: { configs: [period] },
    };
    writeFileSync(
      join(cwd, "config.yaml"),
      stringify([SHARED_SETTINGS, serverSettings, settings].reduce(mergeSettings)),
    );
    const child = spawn(command!, [...args, "serve", "-config.file=config.yaml"], {
      cwd,
      stdio: ["ignore", "ignore", "pipe"],
      // The datasets are too small to start worker threads by themselves.
      env: {
        ...process.env,
        LOKITS_THREAD_START_BYTES: "0",
        ...(fastPaths && { LOKITS_FAST_PATHS: fastPaths }),
      },
    });
    this.#children.push(child);
    let log = "";
    const url = await new Promise<string>((resolve, reject) => {
      child.stderr.on("data", (bytes: Buffer) => {
        log = log.slice(-4000) + bytes;
        const found = /msg="lokits started" url="?([^\s"]+)/.exec(log);
        if (found !== null) resolve(found[1]!);
      });
      child.once("error", reject);
      child.once("exit", (code) => reject(new Error(`serve exited with ${code}: ${log}`)));
    });
    const stop = async () => {
      child.kill();
      const [code] = await once(child, "exit");
      if (code !== 0) throw new Error(`serve exited with ${code}: ${log}`);
    };
    return { url, pid: child.pid!, configFile: join(cwd, "config.yaml"), stop };
  }

  cluster(roles: readonly string[], settings: Settings, fastPaths = ""): Promise<TestCluster> {
    const port = this.#clusterPort && this.#clusterPort + PORTS_PER_CLUSTER * this.#clusters.length;
    const cluster = new TestCluster({
      folder: this.createFolder(),
      roles,
      settings: mergeSettings(SHARED_SETTINGS, settings),
      ...(port !== undefined && { port }),
    });
    const { command, env } = cluster.program;
    cluster.program = { command, env: { ...env, LOKITS_FAST_PATHS: fastPaths } };
    this.#clusters.push(cluster);
    return cluster.start();
  }

  /** Runs a lokits command, and throws when it fails. */
  command(...words: string[]): Promise<void> {
    return this.commandWith("", ...words);
  }

  /** The same with a value for LOKITS_FAST_PATHS. */
  async commandWith(fastPaths: string, ...words: string[]): Promise<void> {
    const [command, ...args] = program();
    const running = promisify(execFile)(command!, [...args, ...words], {
      cwd: this.createFolder(),
      env: { ...process.env, ...(fastPaths && { LOKITS_FAST_PATHS: fastPaths }) },
    });
    this.#children.push(running.child);
    await running;
  }

  /**
   * Submits the dataset's delete requests. They stay pending for the default cancellation period of
   * one day.
   */
  async requestDeletions(url: string, headers: StringMap = {}): Promise<void> {
    for (const { pod, contains, start, end } of this.data.deletions) {
      const query = `{pod="${pod}"}${contains && ` |= "${contains}"`}`;
      const params = new URLSearchParams({
        query,
        start: `${start / SECOND}`,
        end: `${end / SECOND}`,
      });
      await post(`${url}/loki/api/v1/delete?${params}`, { headers });
    }
  }

  onClose(cleanup: () => void): void {
    this.#cleanups.push(cleanup);
  }

  readonly close = (): void => {
    process.off("exit", this.close);
    const members = this.#clusters.flatMap((cluster) => [...cluster.members.values()]);
    for (const child of [...this.#children, ...members.map((member) => member.child)])
      child.kill("SIGKILL");
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    rmSync(this.#root, { recursive: true, force: true, maxRetries: 5 });
  };
}

export async function post(url: string, init: RequestInit = {}): Promise<void> {
  const response = await fetch(url, { ...init, method: "POST" });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
}

/** The sum of all series of a metric. */
export async function readMetric(url: string, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const values = [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, "gm"))];
  return values.reduce((sum, [, value]) => sum + Number(value), 0);
}

/** Flushes all chunks, and waits until they are indexed. */
export async function flush(url: string): Promise<void> {
  const chunks = await readMetric(url, "loki_ingester_chunks_created_total");
  await post(`${url}/flush`);
  await eventually(async () => {
    const stored =
      "(?:loki_ingester_chunks_flushed|lokits_ingester_chunks_stored_by_replicas)_total";
    if ((await readMetric(url, stored)) < chunks) throw new Error("the flush does not end");
    if ((await readMetric(url, "lokits_segment_pending_chunks")) > 0)
      throw new Error("the flushed chunks are not indexed");
  }, 600);
}

const ENTRIES_PER_PUSH = 150;

/** Pushes the streams as protobuf, which unlike JSON can carry invalid UTF-8. */
export async function push(
  url: string,
  streams: readonly Stream[],
  headers: StringMap = {},
): Promise<void> {
  for (
    let first = 0;
    streams.some(({ entries }) => first < entries.length);
    first += ENTRIES_PER_PUSH
  ) {
    const request = new ProtoWriter();
    for (const { labels, entries } of streams.filter((stream) => first < stream.entries.length)) {
      const labelPairs = Object.entries(labels).map(([name, value]) => `${name}="${value}"`);
      const stream = new ProtoWriter().string(1, `{${labelPairs.join(",")}}`);
      for (const entry of entries.slice(first, first + ENTRIES_PER_PUSH))
        stream.bytes(2, encodeEntry(entry));
      request.message(1, stream);
    }
    await post(`${url}/loki/api/v1/push`, {
      headers: { ...headers, "Content-Type": "application/x-protobuf" },
      body: compress(request.take()),
    });
  }
}

/** Encodes a protobuf entry: timestamp (field 1), line (2) and metadata pairs (3). */
function encodeEntry({ time, line, metadata }: Entry): Uint8Array {
  // The split alternates between ordinary text and the characters that stand for invalid bytes.
  const pieces = line
    .split(/([\ue000-\uf8ff])/)
    .map((piece, index) =>
      index % 2 === 1 ? Buffer.of(INVALID_BYTES[piece]!) : Buffer.from(piece),
    );
  const entry = new ProtoWriter()
    .message(1, new ProtoWriter().int64(1, time / SECOND).int64(2, time % SECOND))
    .bytes(2, Buffer.concat(pieces));
  for (const [name, value] of Object.entries(metadata))
    entry.message(3, new ProtoWriter().string(1, name).string(2, value));
  return entry.take();
}

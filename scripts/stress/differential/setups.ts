/**
 * The setups of the differential test. Each stores and reads the same lines in a different way, and
 * must return the same results as a reference server that does a plain scan. To add a setup, extend
 * `SETUPS`.
 *
 * Many setups exercise index segments, which describe the lines of chunks so that queries can avoid
 * reading them.
 */

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { openBucket } from "../../../cmd/library/library.ts";
import { eventually, skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import type { Settings } from "../../../cmd/testing/member-settings.ts";
import { program, testedRuntime } from "../../../cmd/testing/process.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { Random } from "../../../core/sim/random.ts";
import { BucketDeleteRequests } from "../../../core/storage/deletes/bucket-request-store.ts";
import { DELETES_PREFIX } from "../../../core/storage/deletes/request-objects.ts";
import { parsePartName } from "../../../core/storage/part/directory.ts";
import { SEGMENTS_PREFIX } from "../../../core/storage/store/segments/keys.ts";
import { PARTS_FOLDER } from "../../../core/storage/wal/layout.ts";
import { SlowS3 } from "../../bench/fleet/slow-s3.ts";
import { applyDeletions, SECOND, SPAN_SECONDS, START, type Stream, timeSlice } from "./data.ts";
import { drawFastPaths, NO_FAST_PATHS } from "./fast-paths.ts";
import { type ComparedOutcome, queryLibrary, queryServer, type TestRequest } from "./results.ts";
import { SlidingWindowTarget } from "./sliding.ts";
import { startTenants } from "./tenants.ts";
import { flush, NO_INDEX, push, readMetric, type Server, type Testbed } from "./testbed.ts";

/** Counts of the queries whose statistics showed that an optimisation was used. */
export interface OptimizationCounts {
  /** Log queries that read under half of the reference's bytes. */
  pruned: number;
  /** Metric queries with a result that read under half of the reference's bytes. */
  aggregated: number;
  split: number;
  sharded: number;
}

/** A running setup that can be queried. */
export interface QueryTarget {
  /** The server that counts the fast paths of the queries. */
  readonly url?: string;
  /**
   * Returns one result per execution, each of which must match the reference. The list is empty if
   * the setup does not support the request.
   */
  query(request: TestRequest): Promise<ComparedOutcome[]>;
  /** Counts that show that the paths under test were taken. A zero fails the run. */
  pathUsage?(optimizations: OptimizationCounts): Promise<Record<string, number>>;
}

/** Keeps full chunks in memory until a flush is requested. */
const KEEPS_CHUNKS = { ingester: { flush_check_period: "24h" } };
const CLUSTER_ROLES = ["write-0", "write-1", "write-2", "querier", "compactor"];
const LOW_MEMORY_BYTES = 4 << 20;
const REPLICATED = { common: { replication_factor: 3 } };
const LONG_RANGE_PATHS =
  "chunkRuns.minRangeMs=0,dayWindows.windowMs=300000,blockReads.minSavedBytes=0," +
  "timeWindows.minStoredChunks=1,timeWindows.bytesPerLine=1";
const AS_IN_A_FLEET = {
  fastPaths:
    "timeWindows.minChunks=1,timeWindows.minBytes=0,timeWindows.bytesPerLine=1,indexThread.startBytes=0",
};
const WITH_WAL = { ingester: { ...KEEPS_CHUNKS.ingester, wal: { enabled: true } } };
const SMALL_PARTS = "parts.bufferBytes=200000";
const SMALL_INDEX_TASKS = "indexTasks.taskRows=2000,indexTasks.tasksAhead=0";
const indexUsage = async ({ pruned, aggregated }: OptimizationCounts) => ({ pruned, aggregated });

export const SETUPS: Readonly<Record<string, (testbed: Testbed) => Promise<QueryTarget>>> = {
  /** Stored lines, all indexed. */
  async indexed(testbed) {
    return { ...queryOnce(await testbed.createOnce(indexedServer)), pathUsage: indexUsage };
  },

  /** Stored lines without an index, scanned by worker threads. */
  async threads(testbed) {
    const server = await testbed.serve(
      copyBucket(testbed, await testbed.createOnce(plainBucket)),
      NO_INDEX,
      { fastPaths: "workerThreads.minTaskBytes=0,filterTasks.localFraction=0" },
    );
    return queryOnce(server);
  },

  /**
   * Lines in memory without an index, pushed out of order. The first query may leave state behind
   * for the second.
   */
  async unflushed(testbed) {
    const { url } = await testbed.serve(testbed.createFolder(), NO_INDEX);
    // Here and below, the bounds for `timeSlice` are fractions of the dataset's time span.
    for (const [from, to] of [
      [0, 0.8],
      [0.9, 1],
      [0.8, 0.9],
    ] as const)
      await push(url, timeSlice(testbed.data.streams, from, to));
    await testbed.requestDeletions(url);
    return {
      query: async (request) => [await queryServer(url, request), await queryServer(url, request)],
      pathUsage: async () => ({
        "chunks in memory": await readMetric(url, "loki_ingester_memory_chunks"),
      }),
    };
  },

  /**
   * Most lines are flushed and indexed. The rest are in memory, and the two sets overlap slightly.
   */
  async live(testbed) {
    const server = await testbed.serve(testbed.createFolder());
    await push(server.url, timeSlice(testbed.data.streams, 0, 0.7));
    await flush(server.url);
    await push(server.url, timeSlice(testbed.data.streams, 0.68, 1));
    await testbed.requestDeletions(server.url);
    return { ...queryOnce(server), pathUsage: indexUsage };
  },

  /** Lines stored with and without an index and in memory, with the seed's choice of fast paths. */
  async thresholds(testbed) {
    const { streams } = testbed.data;
    const bucket = testbed.createFolder();
    await storeUnindexed(testbed, bucket, timeSlice(streams, 0, 0.3));
    const fastPaths = drawFastPaths(new Random(testbed.seed));
    const { url } = await testbed.serve(bucket, KEEPS_CHUNKS, { fastPaths });
    await push(url, timeSlice(streams, 0.3, 0.65));
    await flush(url);
    await push(url, timeSlice(streams, 0.63, 1));
    return queryOnce({ url });
  },

  /** Two tenants, read alone and together, under label policies. */
  tenants: startTenants,

  /** Lines in many small parts without an index, in memory, and the last ones in the buffer. */
  async "unindexed-parts"(testbed) {
    const settings = { ...NO_INDEX, ...KEEPS_CHUNKS };
    const { url } = await testbed.serve(testbed.createFolder(), settings, {
      fastPaths: SMALL_PARTS,
    });
    await pushInSlices(url, testbed.data.streams);
    await testbed.requestDeletions(url);
    return queryOnce({ url });
  },

  /** The same on the disk, and with an index for each part, which other threads scan too. */
  async "small-parts"(testbed) {
    const fastPaths = `${AS_IN_A_FLEET.fastPaths},${SMALL_PARTS},${SMALL_INDEX_TASKS}`;
    const { url } = await testbed.serve(testbed.createFolder(), WITH_WAL, { fastPaths });
    await pushInSlices(url, testbed.data.streams);
    await testbed.requestDeletions(url);
    return { ...queryOnce({ url }), pathUsage: memoryIndexUsage(url) };
  },

  /** Parts that were rewritten when most of their rows had been stored in full chunks. */
  async "rewritten-parts"(testbed) {
    const { streams } = testbed.data;
    const bucket = testbed.createFolder();
    const dir = testbed.createFolder();
    const wal = { enabled: true, dir, flush_on_shutdown: false };
    const settings = { ingester: { flush_check_period: "1s", chunk_target_size: 16_384, wal } };
    const fastPaths = "parts.bufferBytes=1000000,parts.wastedBuffers=0";
    const writer = await testbed.serve(bucket, settings, { fastPaths });
    await pushInSlices(writer.url, streams);
    await eventually(async () => {
      const created = await readMetric(writer.url, "loki_ingester_chunks_created_total");
      const flushed = await readMetric(writer.url, "loki_ingester_chunks_flushed_total");
      if (created - flushed > streams.length) throw new Error("the full chunks are not stored");
    }, 600);
    // The stop uploads their index, so the next process has only the open chunks.
    await writer.stop();
    const { url } = await testbed.serve(bucket, settings, { fastPaths });
    await testbed.requestDeletions(url);
    const countRewritten = () =>
      readdirSync(join(dir, PARTS_FOLDER)).filter((name) => parsePartName(name)?.generation).length;
    return {
      ...queryOnce({ url }),
      pathUsage: async () => ({ "rewritten parts": countRewritten() }),
    };
  },

  /** Lines in parts that queries had made before and after late and repeated lines came. */
  async "memory-cut"(testbed) {
    const { streams } = testbed.data;
    const { url } = await testbed.serve(testbed.createFolder(), KEEPS_CHUNKS);
    await push(url, timeSlice(streams, 0, 0.7));
    await push(url, timeSlice(streams, 0.8, 1));
    await waitForIndex(url);
    await push(url, timeSlice(streams, 0.68, 0.82));
    await testbed.requestDeletions(url);
    return { ...queryOnce({ url }), pathUsage: memoryIndexUsage(url) };
  },

  /** The earlier lines are stored. The later ones overlap them, and are in indexed parts. */
  async "memory-half-flushed"(testbed) {
    const { url } = await testbed.serve(testbed.createFolder(), KEEPS_CHUNKS, AS_IN_A_FLEET);
    await push(url, timeSlice(testbed.data.streams, 0, 0.3));
    await waitForIndex(url);
    await push(url, timeSlice(testbed.data.streams, 0.3, 0.35));
    await flush(url);
    await push(url, timeSlice(testbed.data.streams, 0.34, 1));
    await testbed.requestDeletions(url);
    return { ...queryOnce({ url }), pathUsage: memoryIndexUsage(url) };
  },

  /** Lines in the parts and the log of an earlier process. */
  async "memory-replayed"(testbed) {
    const bucket = testbed.createFolder();
    const wal = { enabled: true, dir: testbed.createFolder(), flush_on_shutdown: false };
    const settings = { ingester: { ...KEEPS_CHUNKS.ingester, wal } };
    const writer = await testbed.serve(bucket, settings, {
      fastPaths: "parts.bufferBytes=2000000",
    });
    await pushInSlices(writer.url, testbed.data.streams);
    await writer.stop();
    const { url } = await testbed.serve(bucket, settings);
    await testbed.requestDeletions(url);
    return { ...queryOnce({ url }), pathUsage: memoryIndexUsage(url) };
  },

  /** Three replicas that aggregate from the indexes of their parts. Nothing is stored. */
  async "memory-replicas"(testbed) {
    const cluster = await testbed.cluster(CLUSTER_ROLES, { ...REPLICATED, ...KEEPS_CHUNKS });
    await testbed.requestDeletions(cluster.url("compactor"));
    await eventually(() => push(cluster.url("write-0"), testbed.data.streams));
    const url = cluster.url("querier");
    return {
      ...queryOnce({ url }),
      async pathUsage() {
        const { rows, stats } = await countLines(url, "bulk");
        const bulkBytes = testbed.data.streams
          .filter(({ labels }) => labels["app"] === "bulk")
          .flatMap(({ entries }) => entries)
          .reduce((sum, { line }) => sum + line.length, 0);
        const readLess = stats !== undefined && stats.totalBytesProcessed < bulkBytes / 2;
        return { "series counted from the index": readLess ? rows.length : 0 };
      },
    };
  },

  /**
   * Two replicas with different chunk boundaries. Each is missing a different time range in half of
   * the streams.
   */
  async replicas(testbed) {
    const { streams } = testbed.data;
    const bucket = testbed.createFolder();
    const complete = streams.filter((_, index) => index % 2 === 0);
    const others = streams.filter((_, index) => index % 2 === 1);
    await storeUnindexed(testbed, bucket, [...complete, ...timeSlice(others, 0, 0.9)]);
    const withGap = [...complete, ...timeSlice(others, 0, 0.3), ...timeSlice(others, 0.35, 1)];
    await storeUnindexed(testbed, bucket, withGap, {
      ingester: { chunk_block_size: 10_000, chunk_target_size: 40_000, chunk_encoding: "gzip" },
    });
    await buildIndex(testbed, bucket);
    // Check only pruning. With duplicated small chunks, the metric probe reads too many bytes to
    // prove that it used the index.
    return {
      ...queryOnce(await testbed.serve(bucket)),
      pathUsage: async ({ pruned }) => ({ pruned }),
    };
  },

  /** Only the earlier chunks are indexed. They use zstd, unlike those of the other setups. */
  async partial(testbed) {
    const bucket = testbed.createFolder();
    await storeUnindexed(testbed, bucket, timeSlice(testbed.data.streams, 0, 0.6), {
      ingester: { chunk_encoding: "zstd" },
    });
    await buildIndex(testbed, bucket);
    await storeUnindexed(testbed, bucket, timeSlice(testbed.data.streams, 0.6, 1));
    return { ...queryOnce(await testbed.serve(bucket)), pathUsage: indexUsage };
  },

  /** The segments of three flushes, merged by the compactor. */
  async merged(testbed) {
    const { bucket } = await testbed.createOnce(flushedBucket);
    const merged = copyBucket(testbed, bucket);
    await testbed.command("compact", "--store", merged);
    const server = await testbed.serve(merged);
    await testbed.requestDeletions(server.url);
    const segmentsRemoved = Math.max(0, countSegments(bucket) - countSegments(merged));
    return {
      ...queryOnce(server),
      pathUsage: async (optimizations) => ({
        ...(await indexUsage(optimizations)),
        "merged segments": segmentsRemoved,
      }),
    };
  },

  /**
   * What a query over weeks meets, at this scale: merged segments with runs of chunks, ID summaries,
   * and large chunks that are fetched in part. The last lines are in memory.
   */
  async "long-range"(testbed) {
    const bucket = testbed.createFolder();
    const configFile = await storeMerged(testbed, bucket);
    await testbed.commandWith("idSummary.minSegments=1", "compact", "--config.file", configFile);
    // A chunk that is cached whole is not fetched in part.
    const settings = { ...KEEPS_CHUNKS, storage_config: { chunk_cache_bytes: "512KB" } };
    const { url } = await testbed.serve(bucket, settings, { fastPaths: LONG_RANGE_PATHS });
    await push(url, timeSlice(testbed.data.streams, 0.88, 1));
    await testbed.requestDeletions(url);
    return { ...queryOnce({ url }), pathUsage: indexUsage };
  },

  /** The same on S3, after a restart, with small caches in memory and on disk. */
  async "disk-cache"(testbed) {
    const s3 = new SlowS3();
    testbed.onClose(() => void s3.stop());
    const settings = {
      storage_config: {
        tsdb_shipper: { cache_location: testbed.createFolder() },
        index_segment_cache_bytes: "1MB",
        disk_cache_bytes: "2MB",
      },
    };
    const configFile = await storeMerged(testbed, s3.url, settings, 1);
    await testbed.commandWith("idSummary.minSegments=1", "compact", "--config.file", configFile);
    const start = () => testbed.serve(s3.url, settings, { fastPaths: LONG_RANGE_PATHS });
    const first = await start();
    await countLines(first.url, "json");
    await first.stop();
    const { url } = await start();
    await testbed.requestDeletions(url);
    const hits = 'lokits_disk_cache_segment_reads_total{result="hit"}'.replace(/[{}]/g, "\\$&");
    return {
      ...queryOnce({ url }),
      pathUsage: async (optimizations) => ({
        ...(await indexUsage(optimizations)),
        "disk cache hits": await readMetric(url, hits),
      }),
    };
  },

  /** The compactor has processed the delete requests, and so rewritten chunks and segments. */
  async deleted(testbed) {
    const { bucket, configFile } = await testbed.createOnce(flushedBucket);
    const bucketCopy = copyBucket(testbed, bucket);
    const requests = await addDueDeletions(testbed, bucketCopy);
    const configCopy = join(testbed.createFolder(), "config.yaml");
    writeFileSync(configCopy, readFileSync(configFile, "utf8").replaceAll(bucket, bucketCopy));
    await testbed.command("compact", "--config.file", configCopy);
    const isDone = (await requests.list()).every(({ status }) => status === "processed");
    // Remove the delete requests, so that query-time filtering cannot hide a line that wrongly
    // survived.
    rmSync(join(bucketCopy, DELETES_PREFIX), { recursive: true });
    return {
      ...queryOnce(await testbed.serve(bucketCopy)),
      pathUsage: async (optimizations) => ({
        ...(await indexUsage(optimizations)),
        processed: Number(isDone),
      }),
    };
  },

  /** Every other file of the index has flipped bits or is cut short. */
  async damaged(testbed) {
    const random = new Random(testbed.seed);
    const plain = await testbed.createOnce(plainBucket);
    const bucket = copyBucket(testbed, await testbed.createOnce(indexedBucket));
    // The index files are those that the unindexed bucket does not have.
    const files = readdirSync(bucket, { recursive: true, withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? [join(entry.parentPath, entry.name)] : []))
      .filter((file) => !existsSync(file.replace(bucket, plain)))
      .sort()
      .filter((_, index) => index % 2 === 0);
    for (const file of files) {
      const bytes = readFileSync(file);
      // Flip about one bit per 50 kB, and at least one per file.
      for (let left = bytes.length; left > 0; left -= 50_000)
        bytes[random.int(0, bytes.length)]! ^= 1 << random.int(0, 8);
      writeFileSync(
        file,
        random.chance(0.15) ? bytes.subarray(0, random.int(0, bytes.length)) : bytes,
      );
    }
    return {
      ...queryOnce(await testbed.serve(bucket)),
      pathUsage: async () => ({ "damaged files": files.length }),
    };
  },

  /** A querier in front of three replicating ingesters, one of which has flushed the earlier lines. */
  async cluster(testbed) {
    const cluster = await testbed.cluster(CLUSTER_ROLES, REPLICATED);
    const writer = cluster.url("write-0");
    const url = cluster.url("querier");
    await testbed.requestDeletions(cluster.url("compactor"));
    // Ready members may not have heard of each other yet.
    await eventually(() => push(writer, timeSlice(testbed.data.streams, 0, 0.3)));
    await flush(writer);
    await push(writer, timeSlice(testbed.data.streams, 0.3, 1));
    return {
      ...queryOnce({ url }),
      pathUsage: async () => ({
        "chunks in memory": await readMetric(cluster.url("write-1"), "loki_ingester_memory_chunks"),
      }),
    };
  },

  /** The same behind an index gateway, with a querier that lists only a few streams at a time. */
  async passes(testbed) {
    const fastPaths = "streamPasses.memoryFraction=0,streamPasses.minStreams=4,smallTenants=off";
    const cluster = await testbed.cluster(
      [...CLUSTER_ROLES, "index-gateway"],
      REPLICATED,
      fastPaths,
    );
    const writer = cluster.url("write-0");
    await testbed.requestDeletions(cluster.url("compactor"));
    await eventually(() => push(writer, timeSlice(testbed.data.streams, 0, 0.5)));
    await flush(writer);
    await push(writer, timeSlice(testbed.data.streams, 0.45, 1));
    return queryOnce({ url: cluster.url("querier") });
  },

  /** Ingesters that describe few streams. A pending delete would make them describe all. */
  async unlisted(testbed) {
    const cluster = await testbed.cluster(
      CLUSTER_ROLES,
      REPLICATED,
      "unlistedStreams.minStreams=1,smallTenants=off",
    );
    const writer = cluster.url("write-0");
    const streams = applyDeletions(testbed.data);
    const flushed = streams.filter((_, index) => index % 3 === 0);
    await eventually(() => push(writer, timeSlice(flushed, 0, 0.5)));
    await flush(writer);
    await push(writer, timeSlice(flushed, 0.45, 1));
    await push(
      writer,
      streams.filter((stream) => !flushed.includes(stream)),
    );
    return queryOnce({ url: cluster.url("querier") });
  },

  /**
   * Three members with all roles, which spread the stored lines among them. One has missed some of
   * the lines in memory, and is not the one that is asked.
   */
  async pods(testbed) {
    const { streams } = testbed.data;
    const names = ["all-0", "all-1", "all-2"];
    const settings = {
      ...REPLICATED,
      ingester: { ...KEEPS_CHUNKS.ingester, wal: { flush_on_shutdown: true } },
      ingester_client: { remote_timeout: "2s" },
    };
    const cluster = await testbed.cluster(names, settings, "spread.minBytes=0");
    const url = cluster.url("all-0");
    // On a busy machine, any push may take longer than `remote_timeout`.
    await eventually(() => push(url, timeSlice(streams, 0, 0.3)));
    await flush(url);
    await eventually(() => push(url, timeSlice(streams, 0.3, 0.6)));
    for (const name of names) await cluster.restart(name, "SIGTERM");
    await eventually(() => push(url, timeSlice(streams, 0.6, 0.7)));
    await cluster.restart("all-1", "SIGKILL", async () => {
      await eventually(() => push(url, timeSlice(streams, 0.7, 0.8)));
      // The distributor stops retrying after `remote_timeout`.
      await sleep(2500);
    });
    await eventually(() => push(url, timeSlice(streams, 0.8, 1)));
    await testbed.requestDeletions(url);
    return {
      ...queryOnce({ url }),
      pathUsage: async () => ({
        "missed pushes": await readMetric(url, "loki_distributor_ingester_append_failures_total"),
      }),
    };
  },

  /**
   * A querier with less memory than the lines take, so that it reads chunks and ingesters piece by
   * piece. Queries whose result does not fit are skipped.
   */
  async "low-memory"(testbed) {
    const querier = { max_inflight_query_bytes: LOW_MEMORY_BYTES };
    const cluster = await testbed.cluster(CLUSTER_ROLES, {
      ...REPLICATED,
      ...KEEPS_CHUNKS,
      querier,
    });
    const writer = cluster.url("write-0");
    await testbed.requestDeletions(cluster.url("compactor"));
    await eventually(() => push(writer, timeSlice(testbed.data.streams, 0, 0.4)));
    await flush(writer);
    await push(writer, timeSlice(testbed.data.streams, 0.4, 1));
    const url = cluster.url("querier");
    return {
      async query(request) {
        const outcome = await queryServer(url, request);
        return outcome.error?.message.includes("memory limit") ? [] : [outcome];
      },
      async pathUsage() {
        // These lines take twice the querier's memory.
        const query = '{app="bulk"} | sort by pod | first 1';
        const range = { start: `${START}`, end: `${START + BigInt(SPAN_SECONDS) * SECOND}` };
        const { stats } = await queryServer(url, { query, ...range });
        return { "lines sorted": stats?.totalPostFilterLines ?? 0 };
      },
    };
  },

  /**
   * A frontend that splits, shards and caches. Each range query runs twice. The first run fills the
   * cache, with either the whole range or its middle third.
   */
  async frontend(testbed) {
    const { url } = await testbed.serve(testbed.createFolder(), {
      target: "query-frontend",
      frontend: { downstream_url: (await testbed.createOnce(indexedServer)).url },
      query_range: {
        parallelise_shardable_queries: true,
        cache_results: true,
        results_cache: { cache: { embedded_cache: { enabled: true } } },
      },
      limits_config: { tsdb_max_bytes_per_shard: "200KB", max_entries_limit_per_query: 1000 },
    });
    return {
      url,
      async query(request) {
        const { start, end, query } = request;
        if (start === undefined || end === undefined) return [await queryServer(url, request)];
        // The query's length acts as a reproducible coin flip between the two ways of filling the
        // cache.
        if (query.length % 2 === 0)
          return [await queryServer(url, request), await queryServer(url, request)];
        const third = (BigInt(end) - BigInt(start)) / 3n;
        await queryServer(url, {
          ...request,
          start: `${BigInt(start) + third}`,
          end: `${BigInt(end) - third}`,
        });
        return [await queryServer(url, request)];
      },
      pathUsage: async ({ split, sharded }) => ({
        split,
        sharded,
        "cache hits": await readMetric(url, "loki_cache_hits"),
      }),
    };
  },

  /** Repeated queries on sliding windows, with late lines and deletes between them. */
  sliding: SlidingWindowTarget.start,

  /** `openBucket` on the indexed bucket. */
  async library(testbed) {
    const logs = await openBucket(await testbed.createOnce(indexedBucket));
    return {
      query: async (request) =>
        request.categorize || request.route ? [] : [await queryLibrary(logs, request)],
    };
  },
};

/**
 * Starts the reference server, which does a plain scan: it has no index, replicas or fast paths, and
 * is pinned to one core. Deleted lines are never pushed to it, so it does not depend on the deletion
 * code. `checkout` selects another version of lokits.
 */
export async function startReference(testbed: Testbed, checkout?: string): Promise<Server> {
  const command =
    checkout === undefined ? program() : [...testedRuntime(), join(checkout, "cmd/lokits.ts")];
  // Use the first core on which this process may run.
  const core = skipIfMissing("taskset")
    ? undefined
    : /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  const settings = {
    ...NO_INDEX,
    ingester: { chunk_encoding: "none", chunk_target_size: 64 << 20 },
  };
  const server = await testbed.serve(testbed.createFolder(), settings, {
    commandLine: core === undefined ? command : ["taskset", "-c", core, ...command],
    // Another version has other paths.
    fastPaths: checkout === undefined ? NO_FAST_PATHS : undefined,
  });
  await push(server.url, applyDeletions(testbed.data));
  return server;
}

function queryOnce({ url }: { readonly url: string }): QueryTarget {
  return { url, query: async (request) => [await queryServer(url, request)] };
}

/**
 * Writes the streams to a bucket as unindexed chunks. An empty bucket also gets the dataset's
 * delete requests.
 */
async function storeUnindexed(
  testbed: Testbed,
  bucket: string,
  streams: readonly Stream[],
  settings: Settings = {},
): Promise<void> {
  const isNew = readdirSync(bucket).length === 0;
  const writer = await testbed.serve(bucket, { ...NO_INDEX, ...settings });
  await push(writer.url, streams);
  if (isNew) await testbed.requestDeletions(writer.url);
  await writer.stop();
}

/** Pushes the streams in short time ranges, of which one comes late and a part of another twice. */
async function pushInSlices(url: string, streams: readonly Stream[]): Promise<void> {
  const slices = 50;
  const lateSlice = 30;
  const order = Array.from({ length: slices }, (_, slice) => slice).toSpliced(lateSlice, 1);
  // One unusual stream keeps a whole push out of the push kernel, so some slices go app by app.
  const byApp = [...Map.groupBy(streams, ({ labels }) => labels.app).values()];
  for (const slice of [...order, lateSlice]) {
    for (const group of slice % 2 === 0 ? [streams] : byApp)
      await push(url, timeSlice(group, slice / slices, (slice + 1) / slices));
  }
  const repeated = streams.filter((_, index) => index % 4 === 0);
  await push(url, timeSlice(repeated, 0.9, 0.95));
}

let countQueriesSent = 0;

/** Each call has its own range, so that no cached result can answer it. */
function countLines(url: string, app: string): Promise<ComparedOutcome> {
  const rangeSeconds = SPAN_SECONDS + countQueriesSent++;
  const query = `sum by (pod) (count_over_time({app="${app}"}[${rangeSeconds}s]))`;
  return queryServer(url, { query, time: `${START + BigInt(SPAN_SECONDS) * SECOND}` });
}

/** Waits until a query has had the buffer turned into a part, and that part is indexed. */
function waitForIndex(url: string): Promise<void> {
  return eventually(async () => {
    await countLines(url, "bulk");
    if ((await readMetric(url, "lokits_live_segment_lines")) === 0)
      throw new Error("the pushed lines are not indexed");
  }, 600);
}

function memoryIndexUsage(ingesterUrl: string) {
  return async (optimizations: OptimizationCounts) => ({
    ...(await indexUsage(optimizations)),
    "lines indexed in memory": await readMetric(ingesterUrl, "lokits_live_segment_lines"),
  });
}

function buildIndex(testbed: Testbed, bucket: string): Promise<void> {
  return testbed.command("compact", "index", "--store", bucket);
}

function copyBucket(testbed: Testbed, bucket: string): string {
  const folder = testbed.createFolder();
  cpSync(bucket, folder, { recursive: true });
  return folder;
}

async function plainBucket(testbed: Testbed): Promise<string> {
  const bucket = testbed.createFolder();
  await storeUnindexed(testbed, bucket, testbed.data.streams);
  return bucket;
}

async function indexedBucket(testbed: Testbed): Promise<string> {
  const bucket = copyBucket(testbed, await testbed.createOnce(plainBucket));
  await buildIndex(testbed, bucket);
  return bucket;
}

/** Creates a bucket by flushing a server three times. It has no delete requests. */
async function flushedBucket(testbed: Testbed): Promise<{ bucket: string; configFile: string }> {
  const bucket = testbed.createFolder();
  // A delete request is processed only once the replaced chunks are swept.
  const settings = { compactor: { retention_delete_delay: "0s" } };
  const { url, stop, configFile } = await testbed.serve(bucket, settings);
  for (const third of [0, 1, 2]) {
    await push(url, timeSlice(testbed.data.streams, third / 3, (third + 1) / 3));
    await flush(url);
  }
  await stop();
  return { bucket, configFile };
}

/** Stores the lines up to `end` in several flushes of large chunks. Returns the configuration file. */
async function storeMerged(testbed: Testbed, bucket: string, settings: Settings = {}, end = 0.9) {
  const ingester = { chunk_encoding: "none", chunk_target_size: 1 << 20 };
  const { url, stop, configFile } = await testbed.serve(bucket, { ...settings, ingester });
  const flushes = 6;
  for (let index = 0; index < flushes; index++) {
    await push(
      url,
      timeSlice(testbed.data.streams, (end * index) / flushes, (end * (index + 1)) / flushes),
    );
    await flush(url);
  }
  await stop();
  return configFile;
}

function countSegments(bucket: string): number {
  const names = readdirSync(join(bucket, SEGMENTS_PREFIX), { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".seg")).length;
}

/**
 * Writes backdated delete requests straight to the bucket, because requests made over HTTP wait at
 * least a minute before being processed.
 */
async function addDueDeletions({ data }: Testbed, bucket: string): Promise<BucketDeleteRequests> {
  const requests = new BucketDeleteRequests({
    objects: new DiskObjectStore(bucket),
    clock: systemClock,
    logger: NOOP_LOGGER,
  });
  for (const [index, { pod, contains, start, end }] of data.deletions.entries()) {
    await requests.add([
      {
        tenant: SINGLE_TENANT,
        id: `${index}`.padStart(8, "0"),
        part: 0,
        query: `{pod="${pod}"}${contains && ` |= "${contains}"`}`,
        startMs: 1000 * Number(start / SECOND),
        endMs: 1000 * Number(end / SECOND),
        createdMs: Date.now() - 30 * 86_400_000,
        status: "received",
      },
    ]);
  }
  return requests;
}

async function indexedServer(testbed: Testbed): Promise<Server> {
  return await testbed.serve(copyBucket(testbed, await testbed.createOnce(indexedBucket)));
}

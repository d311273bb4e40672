/**
 * Measures what each role of a cluster costs, for the estimates in docs/sizing.md. A distributor and
 * three ingesters store an hour of the fleet benchmark's logs in an in-memory S3 bucket. The bucket
 * is then compacted, and queried through a frontend and a querier.
 *
 * Usage: bun scripts/bench/roles.ts [LINES]
 */
import { inFolder } from "../../cmd/testing/process.ts";
import { cpuMs, peakBytes, waitUntilIdle } from "../harness/processes.ts";
import type { Storage } from "../harness/settings.ts";
import { encodePushes } from "./fleet/pushes.ts";
import { drawQueries } from "./fleet/queries.ts";
import { SlowS3 } from "./fleet/slow-s3.ts";
import { Lokits, type Server, stopServer } from "./fleet/subjects.ts";
import { DRAWS, type Entry, Workload } from "./fleet/workload.ts";
import { post } from "./load.ts";

const WRITE_MEMBERS = ["distributor", "ingester-1", "ingester-2", "ingester-3"];

const workload = new Workload({ seed: 1, lines: Number(process.argv[2] ?? 1e6), days: 1 / 24 });
const lokits = await Lokits.open();
const bucket = new SlowS3();

await inFolder(async (folder) => {
  const storage = { folder, s3Url: bucket.url };
  await measureWrites(storage);
  reportBucket();
  const compactionMs = await lokits.compact(storage, { join: false, pack: false });
  console.log(`compactor: ${Math.round(compactionMs)} ms of CPU time`);
  reportBucket();
  await measureQueries(storage);
  reportBucket();
});
await bucket.stop();

async function measureWrites(storage: Storage): Promise<void> {
  const cluster = await lokits.startCluster(storage, WRITE_MEMBERS);
  await waitUntilAllIdle(cluster);
  await reportCosts(cluster, async () => {
    for (const body of encodePushes(reportSize(workload.entries())))
      await post(cluster.pushUrl, body);
    for (const url of cluster.flushUrls) await fetch(url, { method: "POST" });
    await waitUntilAllIdle(cluster);
  });
  await stopServer(cluster);
}

/** Runs one query of each family. */
async function measureQueries(storage: Storage): Promise<void> {
  const allQueries = drawQueries(workload);
  const queries = allQueries.slice(0, allQueries.length / DRAWS);
  const cluster = await lokits.startCluster(storage);
  console.log(`${queries.length} queries`);
  await reportCosts(cluster, async () => {
    for (const query of queries) {
      const response = await fetch(cluster.queryUrl(query));
      const text = await response.text();
      if (!response.ok) throw new Error(`${query.logql} failed: ${text}`);
    }
  });
  await stopServer(cluster);
}

async function waitUntilAllIdle({ processes }: Server): Promise<void> {
  await Promise.all([...processes.values()].map(({ pid }) => waitUntilIdle(pid)));
}

/** Prints the CPU time that each process uses during `work`, and its peak memory. */
async function reportCosts({ processes }: Server, work: () => Promise<void>): Promise<void> {
  const members = [...processes].map(([name, { pid }]) => ({ name, pid, startMs: cpuMs(pid) }));
  await work();
  for (const { name, pid, startMs } of members)
    console.log(`${name}: ${cpuMs(pid) - startMs} ms of CPU time, ${formatMb(peakBytes(pid))}`);
}

/** Passes the entries through, and then prints the size of their lines and metadata. */
function* reportSize(entries: Iterable<Entry>): Generator<Entry> {
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.line.length + Object.entries(entry.metadata).flat().join("").length;
    yield entry;
  }
  console.log(`pushed ${formatMb(bytes)}`);
}

/** Prints the bucket's size, and the requests since the last report. */
function reportBucket(): void {
  const bytes = [...bucket.objects.values()].reduce((sum, { body }) => sum + body.length, 0);
  const size = `${bucket.objects.size} objects, ${formatMb(bytes)}`;
  console.log(`bucket: ${size}; ${bucket.writes} PUT, ${bucket.reads} GET or LIST\n`);
  bucket.writes = 0;
  bucket.reads = 0;
}

function formatMb(bytes: number): string {
  return `${Math.round(bytes / 1e6)} MB`;
}

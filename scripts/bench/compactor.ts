/**
 * Measures the time and peak memory of the compactor, with one process per scenario. `compact`
 * merges ingester index files that all have the same 10,000 series. `retention` processes a million
 * chunk references, half of them expired, and sweeps.
 *
 * bun scripts/bench/compactor.ts [compact|retention] [--files 1000] [--keep DIR] [--watch]
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { bunCodecs } from "../../adapters/runtime/bun/codecs.ts";
import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import { crc32c } from "../../core/lib/bytes/crc32c.ts";
import { ByteCursor } from "../../core/lib/bytes/cursor.ts";
import { fingerprint } from "../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { DAY_MS, type Schema } from "../../core/model/schema.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import { Random } from "../../core/sim/random.ts";
import type { PassOptions } from "../../core/storage/compactor/pass.ts";
import { runCompaction, runRetention, runSweep } from "../../core/storage/compactor/pass.ts";
import { ChunkStore } from "../../core/storage/store/chunks/chunk-store.ts";
import { withTenant } from "../../core/storage/tsdb/table.ts";
import { readToc } from "../../core/storage/tsdb/toc.ts";
import { IndexWriter } from "../../core/storage/tsdb/writer.ts";
import { memoryBytes, peakBytes } from "../harness/processes.ts";

const SERIES = 10_000;
const TENANT = "bench";
/** The table of the `compact` scenario, in days since 1970. */
const TABLE_DAY = 19_658;
/** The size of the `retention` scenario. */
const DAYS = 20;
const CHUNKS_PER_DAY = 5;

const SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v12",
    store: "tsdb",
    objectStore: "filesystem",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    files: { type: "string", default: "1000" },
    keep: { type: "string" },
    // Prints memory usage every few seconds.
    watch: { type: "boolean", default: false },
    // Internal: the bucket folder, passed to the measured child process.
    work: { type: "string" },
  },
});

if (flags.work !== undefined) await runScenario(positionals[0]!, flags.work);
else await main();

async function main(): Promise<void> {
  for (const scenario of positionals.length > 0 ? positionals : ["compact", "retention"]) {
    const folder = flags.keep ?? mkdtempSync(join(tmpdir(), "lokits-bench-"));
    const bucket = join(folder, scenario);
    try {
      if (!existsSync(bucket))
        await (scenario === "compact" ? createCompactionBucket : createRetentionBucket)(bucket);
      // Run on a copy, so that a bucket saved with --keep can be reused.
      const copy = `${bucket}-copy`;
      rmSync(copy, { recursive: true, force: true });
      spawnSync("cp", ["-r", bucket, copy]);
      const args = [import.meta.filename, scenario, "--work", copy];
      if (flags.watch) args.push("--watch");
      spawnSync(process.execPath, args, { stdio: "inherit" });
      rmSync(copy, { recursive: true, force: true });
    } finally {
      if (flags.keep === undefined) rmSync(folder, { recursive: true, force: true });
    }
  }
}

async function runScenario(scenario: string, folder: string): Promise<void> {
  const store = new DiskObjectStore(folder);
  const nowMs = Date.now();
  const options: PassOptions = {
    locations: [
      {
        store,
        prefix: "index/",
        objects: store,
        chunks: new ChunkStore({ objects: store, schema: SCHEMA, form: "filesystem" }),
      },
    ],
    schema: SCHEMA,
    codecs: bunCodecs,
    clock: systemClock,
    random: systemRandom,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    tenantLimits: {
      forTenant: () => ({ ...DEFAULT_LIMITS, retentionPeriodMs: (DAYS / 2) * DAY_MS }),
    },
    tableSelection: { skipLatestTables: 0, maxTables: 0, parallelism: 1 },
    retention: { enabled: true, sizeBytes: 0, confirmed: true, tableTimeoutMs: 0 },
    sweepSettings: { delayMs: 0, workers: 150 },
  };
  const initialBytes = memoryBytes(process.pid, "VmRSS");
  const { peakHeap, timer } = sampleHeap();
  if (scenario === "compact") {
    const { filesIn, filesOut, bytes, failures } = await runCompaction(options);
    if (failures.length > 0) throw failures[0]!.error;
    printTiming(
      `compact: ${filesIn} files of ${SERIES} series to ${filesOut} of ${formatMib(bytes)}`,
      nowMs,
    );
  } else {
    const report = await runRetention(options);
    if (report!.failures.length > 0) throw report!.failures[0]!.error;
    printTiming(
      `retention: ${SERIES * CHUNKS_PER_DAY * DAYS} references, ${report!.removals.total.chunks} expired`,
      nowMs,
    );
    const sweepMs = Date.now();
    const { chunksDeleted } = await runSweep(options);
    printTiming(`sweep: ${chunksDeleted} chunks`, sweepMs);
  }
  clearInterval(timer);
  const peak = peakBytes(process.pid);
  console.log(
    `memory: peak ${formatMib(peak)}, initial ${formatMib(initialBytes)}, peak live heap ${formatMib(peakHeap.bytes)}`,
  );
}

/** Samples the live heap during the run. Peak resident memory needs no sampling. */
function sampleHeap() {
  const peakHeap = { bytes: 0 };
  let count = 0;
  const timer = setInterval(() => {
    const { heapUsed, external } = process.memoryUsage();
    peakHeap.bytes = Math.max(peakHeap.bytes, heapUsed + external);
    if (!flags.watch || count++ % 10 > 0) return;
    console.log(
      `  ${formatMib(memoryBytes(process.pid, "VmRSS"))}, of it live ${formatMib(heapUsed)} + ${formatMib(external)}`,
    );
  }, 200);
  return { peakHeap, timer };
}

function printTiming(what: string, startMs: number): void {
  const { userCPUTime, systemCPUTime } = process.resourceUsage();
  const cpu = ((userCPUTime + systemCPUTime) / 1e6).toFixed(1);
  // On a shared machine, only CPU time is comparable between runs.
  console.log(`${what} in ${((Date.now() - startMs) / 1000).toFixed(1)} s, ${cpu} s of CPU so far`);
}

function formatMib(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(0)} MiB`;
}

/**
 * Returns a series. `labels` includes the tenant label, as in an ingester's index file, and `streamLabels`
 * does not.
 */
function createSeries(number: number) {
  const labels = createLabels({
    app: `app-${number % 200}`,
    cluster: "prod-eu",
    namespace: `team-${number % 40}`,
    container: `main-${number % 7}`,
    level: ["info", "warn", "error"][number % 3]!,
    pod: `pod-${number.toString(36)}-x7k2p`,
  });
  return {
    labels: withTenant(labels, TENANT),
    streamLabels: labels,
    fingerprint: fingerprint(labels),
  };
}

/** Fills one index table with files that each reference one chunk of every series. */
async function createCompactionBucket(folder: string): Promise<void> {
  const store = new DiskObjectStore(folder);
  const random = new Random(1);
  const writer = new IndexWriter({ version: 2 });
  for (let number = 0; number < SERIES; number++) {
    const { labels, fingerprint } = createSeries(number);
    writer.add(labels, fingerprint, [
      createChunkRef(TABLE_DAY * DAY_MS + random.int(0, 50_000), random),
    ]);
  }
  const file = writer.finish();
  const files = Number(flags.files);
  for (let index = 0; index < files; index++) {
    // Building every file from scratch would take nearly an hour, so the previous file is reused
    // with new chunk times and checksums.
    shiftChunkTimes(file, Math.floor(DAY_MS / (files + 1)), random);
    const stored = gzipSync(file, { level: 1 });
    await store.put(`index/index_${TABLE_DAY}/${1_698_000_000 + index}-ingester-0.tsdb.gz`, stored);
  }
}

/**
 * Patches an index file in place: shifts the only chunk of every series by `byMs` and gives it a
 * new checksum. Each series is aligned to 16 bytes and holds its size, an 8-byte fingerprint, its
 * label references, its chunk count, the chunk (start time first, checksum last) and a CRC.
 */
function shiftChunkTimes(file: Uint8Array, byMs: number, random: Random): void {
  const { toc } = readToc(file);
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  const cursor = new ByteCursor(file, alignSeries(toc.series));
  while (cursor.offset < toc.labelIndices) {
    const size = cursor.uvarint();
    const start = cursor.offset;
    cursor.skip(8); // The fingerprint.
    const labelRefCount = 2 * cursor.uvarint();
    for (let ref = 0; ref < labelRefCount; ref++) cursor.uvarint();
    cursor.uvarint(); // The chunk count.
    const timestampOffset = cursor.offset;
    // Zigzag encoding doubles the value. Current timestamps take six bytes both before and after
    // the shift.
    let timestamp = cursor.uvarint() + 2 * byMs;
    // Overwrite the varint: seven bits per byte, with the high bit set on all but the last.
    for (let byte = timestampOffset; byte < cursor.offset; byte++) {
      file[byte] = (timestamp % 128) + (byte < cursor.offset - 1 ? 128 : 0);
      timestamp = Math.floor(timestamp / 128);
    }
    // Replace the chunk's checksum, and then the series' CRC that follows it.
    view.setUint32(start + size - 4, random.int(0, 2 ** 32));
    view.setUint32(start + size, crc32c(file, start, start + size));
    cursor.offset = alignSeries(start + size + 4);
  }
}

function alignSeries(offset: number): number {
  return Math.ceil(offset / 16) * 16;
}

/**
 * Writes one compacted index file for each of the last `DAYS` days. No chunk objects are stored.
 */
async function createRetentionBucket(folder: string): Promise<void> {
  const store = new DiskObjectStore(folder);
  const random = new Random(1);
  const today = Math.floor(Date.now() / DAY_MS);
  for (let day = today - DAYS + 1; day <= today; day++) {
    const writer = new IndexWriter({ version: 2 });
    for (let number = 0; number < SERIES; number++) {
      const { streamLabels, fingerprint } = createSeries(number);
      const chunks = Array.from({ length: CHUNKS_PER_DAY }, (_, chunk) =>
        createChunkRef(day * DAY_MS + chunk * 4 * 3_600_000 + random.int(0, 50_000), random),
      );
      writer.add(streamLabels, fingerprint, chunks);
    }
    const stored = gzipSync(writer.finish(), { level: 1 });
    await store.put(
      `index/index_${day}/${TENANT}/1698000000-compactor-1-${day}-abc.tsdb.gz`,
      stored,
    );
  }
}

function createChunkRef(fromMs: number, random: Random) {
  return {
    fromMs,
    throughMs: fromMs + random.int(1000, 80_000),
    checksum: random.int(0, 2 ** 32),
    kb: random.int(1, 1500),
    entries: random.int(1, 10_000),
  };
}

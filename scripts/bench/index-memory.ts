/**
 * Compares the real heap usage of an open index file with the estimate that counts toward
 * `open_files_bytes`. Lookups make the file grow in memory, so both are printed after each one.
 *
 * Usage: bun scripts/bench/index-memory.ts [series]
 * With `--build` after the number, it writes the index file to standard output instead.
 */
import { heapStats } from "bun:jsc";
import { fingerprint } from "../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import { OpenIndex } from "../../core/storage/store/index/open-index.ts";
import { IndexReader } from "../../core/storage/tsdb/reader.ts";
import { IndexWriter } from "../../core/storage/tsdb/writer.ts";

const [seriesCount = 50_000] = process.argv.slice(2).map(Number);
const EVERYTHING = { tenant: SINGLE_TENANT, matchers: [], fromMs: 0, throughMs: 1e13 };
const STEPS: Readonly<Record<string, (file: OpenIndex) => void>> = {
  opened: () => {},
  "label values read": (file) => void file.reader.labelValues("pod"),
  "series found": findAllSeries,
  "series found again": findAllSeries,
};

if (process.argv.includes("--build")) await Bun.write(Bun.stdout, buildIndexFile(seriesCount));
else await reportHeapUsage();

async function reportHeapUsage(): Promise<void> {
  // Warm up first, so that compiled code is not attributed to the file.
  const warmUpFile = open(buildInChildProcess(1000));
  for (const step of Object.values(STEPS)) step(warmUpFile);

  const bytes = buildInChildProcess(seriesCount);
  const before = await measureHeap();
  const file = open(bytes);
  for (const [name, step] of Object.entries(STEPS)) {
    step(file);
    // The file's content was allocated before the baseline was taken, so its size is added.
    const usedBytes = (await measureHeap()) - before + bytes.length;
    console.log(`${name}: ${usedBytes} bytes used, ${file.bytes} estimated`);
  }
}

/** The collector is conservative, so a writer in this process could still be in the baseline. */
function buildInChildProcess(count: number): Uint8Array {
  return Bun.spawnSync([process.execPath, import.meta.path, `${count}`, "--build"]).stdout;
}

function findAllSeries(index: OpenIndex): void {
  index.find(EVERYTHING, []);
}

function open(content: Uint8Array): OpenIndex {
  const options = { isMultiTenant: false, maxBytes: Number.POSITIVE_INFINITY };
  return new OpenIndex(IndexReader.open(content), options);
}

function buildIndexFile(count: number): Uint8Array {
  const writer = new IndexWriter({ version: 3 });
  for (let index = 0; index < count; index++) {
    const app = `app-${index % 500}`;
    const labels = createLabels({ cluster: "eu-1", app, pod: `${app}-${index.toString(36)}` });
    const ref = {
      fromMs: 1e12 + index,
      throughMs: 1e12 + index + 500,
      checksum: index,
      kb: 3,
      entries: 20,
    };
    writer.add(labels, fingerprint(labels), [ref]);
  }
  return writer.finish().slice();
}

/** Stale stack slots and running compilations can keep garbage alive, but not in every round. */
async function measureHeap(): Promise<number> {
  let smallest = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 3; round++) {
    await Bun.sleep(1);
    Bun.gc(true);
    smallest = Math.min(smallest, heapStats().heapSize);
  }
  return smallest;
}

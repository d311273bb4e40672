/**
 * What an open index file takes of memory beside what it is counted as, at each step that makes it grow:
 * `bun scripts/bench/index-memory.ts [series]`. The count is what `open_files_bytes` bounds.
 */
import { heapStats } from "bun:jsc";
import { fingerprint } from "../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import { OpenIndex } from "../../core/storage/store/index/open-index.ts";
import { IndexReader } from "../../core/storage/tsdb/reader.ts";
import { IndexWriter } from "../../core/storage/tsdb/writer.ts";

const [series = 50_000] = process.argv.slice(2).map(Number);
const EVERYTHING = { tenant: SINGLE_TENANT, matchers: [], fromMs: 0, throughMs: 1e13 };
const STEPS: Readonly<Record<string, (file: OpenIndex) => void>> = {
  opened: () => {},
  "values asked": (file) => void file.reader.labelValues("pod"),
  "series asked": find,
  "asked again": find,
};

// Once before anything is measured: code that is compiled on the way is no file's.
const other = open(fileOf(1000));
for (const step of Object.values(STEPS)) step(other);

const bytes = fileOf(series);
const before = held();
const file = open(bytes);
for (const [name, step] of Object.entries(STEPS)) {
  step(file);
  const taken = held() - before + bytes.length;
  console.log(`${name}: ${taken} bytes held, ${file.bytes} counted`);
}

function find(one: OpenIndex): void {
  one.find(EVERYTHING, []);
}

function open(content: Uint8Array): OpenIndex {
  const options = { common: false, bytesMax: Number.POSITIVE_INFINITY };
  return new OpenIndex(IndexReader.open(content), options);
}

function fileOf(count: number): Uint8Array {
  const writer = new IndexWriter({ version: 3 });
  for (let at = 0; at < count; at++) {
    const app = `app-${at % 500}`;
    const labels = createLabels({ cluster: "eu-1", app, pod: `${app}-${at.toString(36)}` });
    const ref = { fromMs: 1e12 + at, throughMs: 1e12 + at + 500, checksum: at, kb: 3, entries: 20 };
    writer.add(labels, fingerprint(labels), [ref]);
  }
  return writer.finish().slice();
}

function held(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}

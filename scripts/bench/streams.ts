/**
 * Times repeated label, series, stats and volume requests over many streams. The streams are in
 * ingester memory, in index files before or after compaction, or in a mix of these. Requests use
 * the HTTP API without a socket.
 *
 * bun scripts/bench/streams.ts [streams]
 */

import { Ingester } from "../../core/ingest/ingester/ingester.ts";
import { IngesterLifecycle } from "../../core/ingest/ingester/lifecycle.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import { IngesterSource } from "../../core/ingest/ingester/source.ts";
import { portableSearch } from "../../core/lib/bytes/search.ts";
import { utf8 } from "../../core/lib/bytes/text.ts";
import { portableCodecs } from "../../core/lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../core/lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { DAY_MS, type Schema } from "../../core/model/schema.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { LogSource } from "../../core/ports/log-source.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import { Querier } from "../../core/query/engine/querier.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../core/server/http/services.ts";
import { createHttpApp } from "../../core/server/routes/app.ts";
import { SimClock } from "../../core/sim/clock.ts";
import { MemoryObjectStore } from "../../core/sim/store.ts";
import { Bucket } from "../../core/storage/store/bucket.ts";
import { withoutTenant } from "../../core/storage/tsdb/table.ts";
import { IndexWriter } from "../../core/storage/tsdb/writer.ts";
import { testServices } from "../../fixtures/http/fakes.ts";

/** An optional second argument, such as `memory`, filters the scenarios by name. */
const SCENARIO_FILTER = process.argv[3] ?? "";

const START = 1_700_000_000_000_000_000n;
const STREAMS = Number(process.argv[2] ?? 100_000);
const STREAMS_PER_PUSH = 1000;
const ROUNDS = 7;

const schema: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "memory",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];
const clock = new SimClock(START);
const limits = {
  forTenant: () => ({
    ...DEFAULT_LIMITS,
    maxGlobalStreamsPerUser: 0,
    volumeEnabled: true,
    volumeMaxSeries: 1_000_000,
  }),
};
const deps = { schema, limits, codecs: portableCodecs, clock, logger: NOOP_LOGGER };

/** Returns Kubernetes-style labels. Only `pod` is unique to the stream. */
function createStreamLabels(index: number) {
  return createLabels({
    cluster: "eu-1",
    namespace: `ns-${index % 50}`,
    app: `app-${index % 500}`,
    container: `c-${index % 7}`,
    pod: `app-${index % 500}-${index.toString(36)}`,
    stream: index % 2 === 0 ? "stdout" : "stderr",
  });
}

const ingester = new Ingester({
  ...deps,
  meter: NOOP_METER,
  settings: { ...DEFAULT_INGESTER, chunkEncoding: "none" },
});
const objects = new MemoryObjectStore();
const bucket = new Bucket({
  ...deps,
  objects,
  form: "plain",
  indexPrefix: "index/",
  uploader: "u",
});
const lifecycle = new IngesterLifecycle(ingester, bucket, undefined);
await lifecycle.start();
const memory = new IngesterSource(ingester);

await pushAll(0);
await measure("memory", [memory]);
await flush();
await measure("bucket", [bucket.source]);
await compact();
bucket.files.clearCaches();
await measure("bucket, compacted", [bucket.source]);
await pushAll(1);
await measure("memory and bucket, compacted", [memory, bucket.source]);
await flush();
await measure("bucket, compacted and one file", [bucket.source]);
await pushAll(2);
await flush();
await pushAll(3);
await flush();
await measure("bucket, compacted and three files", [bucket.source]);
await pushAll(4);
await measure("memory and bucket, compacted and three files", [memory, bucket.source]);
process.exit(0);

/** Pushes one line to every stream. Each round is one second later than the previous one. */
async function pushAll(round: number): Promise<void> {
  for (let done = 0; done < STREAMS; done += STREAMS_PER_PUSH) {
    const streams = Array.from(
      { length: Math.min(STREAMS_PER_PUSH, STREAMS - done) },
      (_, offset) => {
        const labels = createStreamLabels(done + offset);
        const text = utf8(`line of stream ${done + offset}`);
        const time = START + BigInt(round) * 1_000_000_000n + BigInt(done + offset);
        const rows = {
          rows: 1,
          times: BigInt64Array.of(time),
          text,
          starts: Uint32Array.of(0),
          ends: Uint32Array.of(text.length),
        };
        return { labels, labelText: printLabels(labels), rows };
      },
    );
    await ingester.push(SINGLE_TENANT, streams);
  }
}

async function flush(): Promise<void> {
  await lifecycle.flusher.sweep({ force: true });
  await bucket.uploadIndex();
  // The ingester briefly keeps flushed chunks for running queries. Sweep again to release them.
  await clock.advance(1000);
  await lifecycle.flusher.sweep();
}

/** Replaces the multi-tenant index files with a per-tenant file. */
async function compact(): Promise<void> {
  const { files } = bucket;
  for (const table of await files.tables()) {
    for (const key of await files.list(table, SINGLE_TENANT)) {
      const writer = new IndexWriter({ version: 3 });
      const { reader } = (await files.open(key))!;
      for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
        writer.add(withoutTenant(labels), fingerprint, chunks);
      }
      await files.upload(table, `${SINGLE_TENANT}/1-compacted.tsdb`, writer.finish());
      await objects.delete(key);
    }
  }
}

async function measure(name: string, sources: readonly LogSource[]): Promise<void> {
  if (!name.includes(SCENARIO_FILTER)) return;
  const querier = new Querier({ sources, limits, clock, search: portableSearch });
  const app = createHttpApp(testServices({ query: querier, limits, clock }), {
    ...DEFAULT_HTTP_SETTINGS,
    authEnabled: false,
  });
  console.log(`${name}, ${STREAMS} streams`);
  const allStreams = encodeURIComponent('{cluster="eu-1"}');
  const regex = encodeURIComponent('{app=~"app-.*"}');
  const oneApp = encodeURIComponent('{app="app-7"}');
  for (const path of [
    "labels",
    `labels?query=${allStreams}`,
    "label/app/values",
    "label/pod/values",
    `label/app/values?query=${allStreams}`,
    "series",
    `series?match[]=${allStreams}`,
    `series?match[]=${regex}`,
    `series?match[]=${oneApp}`,
    `series?match[]=${oneApp}&match[]=${allStreams}`,
    "detected_labels",
    `index/stats?query=${allStreams}`,
    `index/stats?query=${regex}`,
    `index/stats?query=${oneApp}`,
    `index/volume?query=${allStreams}`,
    `index/volume?query=${allStreams}&targetLabels=app`,
    `index/volume?query=${allStreams}&targetLabels=pod`,
    `index/volume?query=${allStreams}&aggregateBy=labels`,
  ]) {
    const bounds = `start=${START - 3_600_000_000_000n}&end=${START + 3_600_000_000_000n}`;
    const url = `/loki/api/v1/${path}${path.includes("?") ? "&" : "?"}${bounds}`;
    const wall: number[] = [];
    const cpu: number[] = [];
    let size = 0;
    for (let round = 0; round < ROUNDS; round++) {
      const used = process.cpuUsage();
      const started = performance.now();
      const response = await app.request(url);
      size = (await response.arrayBuffer()).byteLength;
      wall.push(performance.now() - started);
      const { user, system } = process.cpuUsage(used);
      cpu.push((user + system) / 1000);
      if (response.status !== 200) throw new Error(`${url}: ${response.status}`);
    }
    const formatBestWarmMs = (times: number[]) =>
      Math.min(...times.slice(1))
        .toFixed(0)
        .padStart(5);
    console.log(
      `${formatBestWarmMs(wall)} ms (${formatBestWarmMs(cpu)} of CPU) ${decodeURIComponent(path)} ${(size / 1024).toFixed(0)} KiB`,
    );
  }
}

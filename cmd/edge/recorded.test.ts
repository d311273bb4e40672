/**
 * Runs the serverless worker in workerd, Cloudflare's runtime, on a local S3 server, and checks it
 * against buckets and responses recorded from Loki.
 */
import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { test } from "node:test";
import { readRecorded, replay } from "../../fixtures/golden/recordings.ts";
import { diffWithRecording, type Recorded, readCorpus } from "../../fixtures/logql/recorded.ts";
import { WITHOUT_WORKERD } from "../../scripts/integration/miniflare.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { BUCKETS, corpusEntries, entryText, getCorpusOptions } from "../testing/corpus.ts";
import { LISTING_TTL_MS } from "./limits.ts";
import { buildS3Bindings, type WorkerClient, withWorker } from "./testing/worker-harness.ts";

const options = { skip: WITHOUT_WORKERD, timeout: 300_000 };
/** The time range of the recorded lines, in Unix seconds. */
const WINDOW = { start: "1698462000", end: "1698483600" };

test("the worker reads, extends and compacts a bucket that Loki wrote", options, async () => {
  const name = "s3-v12-snappy";
  const s3 = await new MockS3("S3").listen();
  await s3.makeBucket("loki");
  for (const item of await readdir(join(BUCKETS, name), {
    recursive: true,
    withFileTypes: true,
  })) {
    if (!item.isFile()) continue;
    const path = join(item.parentPath, item.name);
    await fetch(`${s3.endpoint}/loki/${relative(join(BUCKETS, name), path)}`, {
      method: "PUT",
      body: await readFile(path),
    });
  }
  const indexFiles = () =>
    [...s3.buckets.get("loki")!.keys()].filter((key) => key.startsWith("index/"));
  const bindings = buildS3Bindings(s3, "loki");
  const recorded = corpusEntries(getCorpusOptions(name));
  const stream = { app: "late" };
  const time = "1698470000000000001";
  const expectedEntries = [...recorded, entryText(stream, time, "pushed")].sort();
  // As in production, HTTP requests and cron triggers go to separate worker instances that share
  // only the bucket.
  await withWorker({ bindings }, (serving) =>
    withWorker({ bindings }, async (scheduled) => {
      assert.deepEqual(await queryEntries(serving), recorded);
      await serving.push([{ stream, values: [[time, "pushed"]] }]);
      await scheduled.triggerCron("store");
      await Bun.sleep(2 * LISTING_TTL_MS);
      assert.deepEqual(await queryEntries(serving), expectedEntries);
      // One file is Loki's and one is the worker's. Compaction merges them.
      assert.equal(indexFiles().length, 2);
      await scheduled.triggerCron("compact");
      assert.match(indexFiles().join(" "), /^index\/\w+\/fake\/\S+compactor\S+$/);
      assert.deepEqual(await queryEntries(serving), expectedEntries);
      assert.deepEqual(await queryEntries(scheduled), expectedEntries);
    }),
  ).finally(() => s3.close());
});

test(
  "pushed data gives Loki's responses after a scheduled run and after compaction",
  options,
  async () => {
    const requests = readRecorded("answers.json");
    const s3 = await new MockS3("S3").listen();
    await s3.makeBucket("logs");
    await withWorker({ bindings: buildS3Bindings(s3, "logs/edge") }, async (worker) => {
      // `false` reads the corpus without structured metadata.
      const streams = readCorpus(false).map(({ labels, time, line }) => {
        return { stream: Object.fromEntries(labels), values: [[`${time}`, line] as const] };
      });
      for (let offset = 0; offset < streams.length; offset += 1000)
        await worker.push(streams.slice(offset, offset + 1000));
      await worker.triggerCron("store");
      // Concurrent queries share downloads, and each must still get the full result.
      const concurrentResults = await Promise.all(
        Array.from({ length: 20 }, () => worker.queryStreams({ ...WINDOW, query: '{app=~".+"}' })),
      );
      // The default limit is 100 lines.
      assert.equal(concurrentResults[0]!.flatMap(({ values }) => values).length, 100);
      for (const result of concurrentResults) assert.deepEqual(result, concurrentResults[0]);
      assert.deepEqual(await differences(worker, requests), []);
      await worker.triggerCron("compact");
      // After compaction, only every tenth request is repeated.
      assert.deepEqual(
        await differences(
          worker,
          requests.filter((_, index) => index % 10 === 1),
        ),
        [],
      );
    }).finally(() => s3.close());
  },
);

async function queryEntries(worker: WorkerClient): Promise<string[]> {
  const streams = await worker.queryStreams({ ...WINDOW, query: '{app=~".+"}', limit: "5000" });
  return streams
    .flatMap(({ stream, values }) => values.map((value) => entryText(stream, ...value)))
    .sort();
}

async function differences(worker: WorkerClient, requests: readonly Recorded[]): Promise<string[]> {
  const results = await replay(requests, (path) => worker.request(path), diffWithRecording);
  return results.flatMap(({ difference }) => difference ?? []);
}

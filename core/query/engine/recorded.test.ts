/**
 * Asks what was asked of Loki 2.9.1 (fixtures/golden) of lines that went the whole way: pushed to an
 * ingester, flushed into a bucket, and read from that bucket alone by a querier, as `query --store`
 * does; of the ingester alone, before it flushes; and of the bucket once its index was lost and made
 * again from the chunks.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertRecordedResponses,
  CORPUS_DEPS,
  createCorpusQuerier,
  createLoadedIngester,
  flush,
  openCorpusBucket,
} from "../../../fixtures/logql/corpus-querier.ts";
import { readCorpus, recordedGroups } from "../../../fixtures/logql/recorded.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { rebuildIndex } from "../../storage/repair/rebuild.ts";

for (const [file, withMetadata] of [
  ["answers.json", false],
  ["answers-3x.json", true],
] as const) {
  test(`${file}: a bucket alone, memory alone, and a rebuilt index give Loki's answers`, {
    timeout: 120_000,
  }, async () => {
    const requests = [...recordedGroups(file).values()].flat();
    const objects = new MemoryObjectStore();
    const bucket = openCorpusBucket(objects);
    const ingester = await createLoadedIngester(readCorpus(withMetadata));
    await assertRecordedResponses(
      requests,
      createCorpusQuerier(new IngesterSource(ingester)),
      "memory",
    );
    await flush(ingester, bucket);
    await assertRecordedResponses(requests, createCorpusQuerier(bucket.source), "store");
    await loseIndex(objects);
    await assertRecordedResponses(
      requests,
      createCorpusQuerier(openCorpusBucket(objects).source),
      "rebuilt",
    );
  });
}

/** Deletes the whole index, and makes it again from the chunks. */
async function loseIndex(objects: MemoryObjectStore): Promise<void> {
  const lost = (await Array.fromAsync(objects.list("index/"))).map(({ key }) => key);
  assert.ok(lost.length > 0);
  for (const key of lost) await objects.delete(key);
  const report = await rebuildIndex({
    ...CORPUS_DEPS,
    store: objects,
    indexPrefix: "index/",
    tablePrefix: "index_",
    replace: false,
    onFinding: (finding) => assert.fail(JSON.stringify(finding)),
  });
  assert.equal(report.complete, true);
}

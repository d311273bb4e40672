/**
 * Replays the queries recorded from Loki against an ingester before it flushes, against the bucket
 * alone, and against the bucket after its index is rebuilt from the chunks.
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
  test(`${file}: results from memory, a bucket and a rebuilt index match Loki's`, {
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
    await deleteAndRebuildIndex(objects);
    await assertRecordedResponses(
      requests,
      createCorpusQuerier(openCorpusBucket(objects).source),
      "rebuilt",
    );
  });
}

async function deleteAndRebuildIndex(objects: MemoryObjectStore): Promise<void> {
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

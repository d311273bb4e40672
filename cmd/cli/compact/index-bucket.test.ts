/** Tests indexBucket(), which builds the missing full-text index segments of a bucket. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import { verifyBucket } from "../../../core/storage/repair/verify.ts";
import { SEGMENTS_PREFIX } from "../../../core/storage/store/segments/keys.ts";
import { openTestBucket, smallBucket } from "../../../fixtures/repair/small-bucket.ts";
import { startSegmentBuild } from "../../platform/background.ts";
import { runtime } from "../../platform/runtime.ts";
import { type IndexBucketOptions, indexBucket } from "./index-bucket.ts";

/** Creates a bucket with five unindexed chunks, and helpers to index, verify and list it. */
async function setUp() {
  const { objects, chunks } = await smallBucket({ form: "plain" });
  const bucket = openTestBucket(objects, {
    segments: { enabled: true, startBuild: startSegmentBuild },
  });
  const findingKinds: string[] = [];
  const onFinding = ({ kind }: Finding) => void findingKinds.push(kind);
  const runIndexing = (overrides: Partial<IndexBucketOptions> = {}) =>
    indexBucket(bucket, {
      dryRun: false,
      signal: new AbortController().signal,
      onFinding,
      ...overrides,
    });
  const verify = async () => {
    const options = {
      store: objects,
      indexPrefix: "index/",
      sample: { share: 1, seed: 1 },
      graceMs: 0,
      onFinding,
    };
    return (await verifyBucket({ ...runtime, ...options })).indexSegments;
  };
  const listKeys = (prefix = SEGMENTS_PREFIX) =>
    Array.fromAsync(objects.list(prefix), ({ key }) => key);
  return { objects, chunks, runIndexing, verify, listKeys, findingKinds };
}

test("a dry run only counts the unindexed chunks, a real run indexes them, and a second run changes nothing", async () => {
  const { objects, chunks, runIndexing, listKeys } = await setUp();
  let bytes = 0;
  for (const key of chunks) bytes += (await objects.get(key))!.length;
  const expectedReport = {
    complete: true,
    chunks: 5,
    missing: 5,
    missingBytes: bytes,
    strays: 0,
  };
  assert.deepEqual(await runIndexing({ dryRun: true }), { ...expectedReport, made: 0 });
  assert.deepEqual(await listKeys(), []);
  assert.deepEqual(await runIndexing(), { ...expectedReport, made: 5 });
  const segments = await listKeys();
  assert.deepEqual(await runIndexing(), {
    ...expectedReport,
    missing: 0,
    missingBytes: 0,
    made: 0,
  });
  assert.deepEqual(await listKeys(), segments);
});

test("an interrupted run resumes", async () => {
  const { runIndexing } = await setUp();
  const stop = new AbortController();
  let chunksRead = 0;
  const { complete, made: indexedCount } = await runIndexing({
    signal: stop.signal,
    // Interrupt when the last of the five chunks has been read.
    onChunk: () => ++chunksRead === 5 && stop.abort(),
  });
  assert.ok(!complete && indexedCount > 0 && indexedCount < 5, `${indexedCount} were made`);
  assert.equal((await runIndexing()).made, 5 - indexedCount);
});

test("a damaged chunk is reported and the others are indexed", async () => {
  const { objects, chunks, runIndexing, findingKinds } = await setUp();
  await objects.put(chunks[0]!, (await objects.get(chunks[0]!))!.subarray(0, 40));
  assert.deepEqual([(await runIndexing()).made, findingKinds], [4, ["damaged"]]);
});

test("verify reports a corrupted segment, and indexing again repairs it", async () => {
  const { objects, runIndexing, verify, listKeys, findingKinds } = await setUp();
  await runIndexing();
  const key = (await listKeys())[0]!;
  const bytes = (await objects.get(key))!;
  bytes[10]! ^= 1;
  await objects.put(key, bytes);
  await verify();
  assert.deepEqual(findingKinds.splice(0), ["unusual"]);
  assert.ok((await runIndexing()).made > 0);
  await verify();
  assert.deepEqual(findingKinds, []);
});

/**
 * Tests that index segments, the files with which queries avoid fetching chunks, never affect
 * results. The queries recorded from Loki must give Loki's responses with intact, corrupt and
 * missing segments.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertRecordedResponses,
  createCorpusQuerier,
  createLoadedIngester,
  flush,
  openCorpusBucket,
} from "../../../fixtures/logql/corpus-querier.ts";
import { readCorpus, recordedGroups } from "../../../fixtures/logql/recorded.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import type { GetOptions } from "../../ports/object-store.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { startInlineBuild } from "../../storage/store/segments/build.ts";
import { SEGMENTS_PREFIX } from "../../storage/store/segments/keys.ts";

/** Counts how often chunks are fetched. */
class CountingStore extends MemoryObjectStore {
  chunkFetches = 0;
  override get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    // Every object outside these two prefixes is a chunk.
    if (!/^(index|lokits)\//.test(key)) this.chunkFetches++;
    return super.get(key, options);
  }
}

/**
 * These overwrite the first half, cut off the second half, flip a bit in the last byte, and empty
 * the segment.
 */
const CORRUPTIONS: readonly ((bytes: Uint8Array) => Uint8Array)[] = [
  (bytes) => bytes.slice().fill(1, 0, bytes.length >> 1),
  (bytes) => bytes.subarray(0, bytes.length >> 1),
  (bytes) => bytes.with(-1, bytes.at(-1)! ^ 1),
  () => new Uint8Array(0),
];

for (const [file, withMetadata] of [
  ["answers.json", false],
  ["answers-3x.json", true],
] as const) {
  test(`${file}: results are the same with intact, corrupt and missing index segments`, {
    timeout: 120_000,
  }, async () => {
    const requests = [...recordedGroups(file).values()].flat();
    const objects = new CountingStore();
    await flush(
      await createLoadedIngester(readCorpus(withMetadata)),
      openCorpusBucket(objects, {
        segments: { startBuild: () => startInlineBuild(portableCodecs) },
      }),
    );
    const segments = await readSegments(objects);
    assert.ok(segments.size > 0);

    /** Returns the number of chunks fetched for all queries. */
    const replayAll = async (scenario: string) => {
      objects.chunkFetches = 0;
      const { source } = openCorpusBucket(objects);
      await assertRecordedResponses(
        requests,
        createCorpusQuerier(source, { inParts: true }),
        scenario,
      );
      return objects.chunkFetches;
    };
    const fetchedWhenIntact = await replayAll("intact");

    [...segments].forEach(([key, bytes], index) => {
      void objects.put(key, CORRUPTIONS[index % CORRUPTIONS.length]!(bytes));
    });
    const fetchedWhenCorrupt = await replayAll("damaged");
    assert.ok(
      fetchedWhenIntact < fetchedWhenCorrupt,
      `${fetchedWhenIntact} chunks fetched, ${fetchedWhenCorrupt} without`,
    );

    for (const key of segments.keys()) await objects.delete(key);
    assert.ok((await replayAll("deleted")) >= fetchedWhenCorrupt);
  });
}

async function readSegments(objects: MemoryObjectStore): Promise<Map<string, Uint8Array>> {
  const found = new Map<string, Uint8Array>();
  for await (const { key } of objects.list(SEGMENTS_PREFIX))
    found.set(key, (await objects.get(key))!);
  return found;
}

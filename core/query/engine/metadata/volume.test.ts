/**
 * Tests `computeVolume`, which ranks labels or label sets by their bytes of logs. Its results for
 * random streams are compared with a naive implementation that sums, sorts and truncates.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import { createLabels, printLabels } from "../../../lib/labels/labels.ts";
import type { StreamId } from "../../../model/block.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { StreamVolume } from "../../../ports/log-source.ts";
import type { VolumeRequest } from "../../../ports/query-service.ts";
import { computeVolume } from "./volume.ts";

const PROPERTY_OPTIONS = { seed: 20231202, numRuns: 500 };

const name = fc.constantFrom<string[]>("a", "b", "c");
/**
 * These values test tie-breaking. `!` sorts before a closing quote, `"` is escaped, and the last
 * two sort differently in UTF-8 and UTF-16.
 */
const value = fc.constantFrom("x", "y", "x!", 'x"', "\u{1f600}", "\uff5e");
const volume: fc.Arbitrary<StreamVolume> = fc
  .record({
    pairs: fc.dictionary(name, value, { minKeys: 1, maxKeys: 3 }),
    bytes: fc.integer({ min: 0, max: 3 }),
  })
  .map(({ pairs, bytes }) => ({
    stream: { labels: createLabels(pairs), fingerprint: 0n },
    chunks: 1,
    entries: 1,
    bytes,
  }));
const volumes = fc.array(volume, { maxLength: 40 });
const names = fc.uniqueArray(name, { maxLength: 3 });
const limit = fc.integer({ min: 1, max: 12 });

test("volume by series sums bytes by the target labels", async () => {
  await fc.assert(
    fc.property(volumes, names, limit, async (streamVolumes, targetLabels, limit) => {
      const sums = new Map<string, number>();
      for (const { stream, bytes } of streamVolumes.filter(({ stream }) =>
        hasAllLabels(stream, targetLabels),
      )) {
        const kept = stream.labels.filter(
          ([name]) => targetLabels.length === 0 || targetLabels.includes(name),
        );
        if (kept.length > 0) add(sums, printLabels(kept), bytes);
      }
      const got = await queryVolume(streamVolumes, { targetLabels, limit, aggregateBy: "series" });
      assert.deepEqual(got, rankSums(sums, limit));
    }),
    PROPERTY_OPTIONS,
  );
});

test("volume by labels sums the bytes of all streams that have each name", async () => {
  await fc.assert(
    fc.property(volumes, names, limit, async (streamVolumes, targetLabels, limit) => {
      const sums = new Map<string, number>();
      for (const { stream, bytes } of streamVolumes.filter(({ stream }) =>
        hasAllLabels(stream, targetLabels),
      )) {
        for (const [name] of stream.labels) {
          if (targetLabels.length === 0 || targetLabels.includes(name)) add(sums, name, bytes);
        }
      }
      const got = await queryVolume(streamVolumes, { targetLabels, limit, aggregateBy: "labels" });
      const expected = rankSums(sums, limit).map(([name, bytes]) => [`{${name}=""}`, bytes]);
      assert.deepEqual(got, expected);
    }),
    PROPERTY_OPTIONS,
  );
});

test("a volume request is rejected only above volume_max_series", async () => {
  const streamVolumes = ["x", "y", "z"].map((value) => ({
    stream: { labels: createLabels({ a: value }), fingerprint: 0n },
    chunks: 1,
    entries: 1,
    bytes: 1,
  }));
  const request = { targetLabels: ["a"], limit: 1, aggregateBy: "series" } as const;
  assert.deepEqual(await queryVolume(streamVolumes, request, 3), [['{a="x"}', 1]]);
  await assert.rejects(queryVolume(streamVolumes, request, 2), LimitExceeded);
});

function hasAllLabels({ labels }: StreamId, names: readonly string[]): boolean {
  return names.every((name) => labels.some(([labelName]) => labelName === name));
}

async function queryVolume(
  streamVolumes: readonly StreamVolume[],
  request: Pick<VolumeRequest, "targetLabels" | "limit" | "aggregateBy">,
  volumeMaxSeries = 0,
): Promise<[string, number][]> {
  const bounds = { start: 0n, end: 1_000_000n, matchers: [] };
  const limits = { ...DEFAULT_LIMITS, volumeMaxSeries };
  const result = await computeVolume({ ...bounds, ...request }, limits, async () => streamVolumes);
  assert.ok(result.kind === "vector");
  return result.samples.map(({ labels, value }) => [printLabels(labels), value]);
}

function add(sums: Map<string, number>, key: string, bytes: number): void {
  sums.set(key, (sums.get(key) ?? 0) + bytes);
}

/** Sorts by descending size, then by UTF-8 bytes. */
function rankSums(sums: ReadonlyMap<string, number>, limit: number): [string, number][] {
  return [...sums].sort(([a, x], [b, y]) => y - x || compareBytes(a, b)).slice(0, limit);
}

function compareBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

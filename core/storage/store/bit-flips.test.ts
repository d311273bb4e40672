/**
 * Flips random bits in stored objects. A query must either be complete or warn about the object and
 * return all other lines. It must never invent a line.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { Querier } from "../../query/engine/querier.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "./bucket.ts";

const SEED = 20261123;
const FLIPS = rounds(1000);

/** Stores three streams, each with its own index file. */
async function setUp(): Promise<MemoryObjectStore> {
  const server = await new InMemoryServer({ indexSegments: false }).start();
  for (let app = 0; app < 3; app++) {
    const lines = Array.from({ length: 20 }, (_, row) => {
      const line = `${app} status=${200 + row} path=/some/where/${row % 5}`;
      return [app * 100 + row, line, row % 3 === 0 ? { trace: `t${row}` } : {}] as const;
    });
    await server.push({ app: `app${app}`, env: "prod" }, lines);
    await server.flush();
  }
  return server.objects;
}

/** Queries every line with empty caches. */
async function queryAllLines(
  objects: MemoryObjectStore,
): Promise<{ lines: string[]; warnings: string[] }> {
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0 }) };
  const clock = new SimClock(START);
  const bucket = new Bucket({
    objects,
    codecs: portableCodecs,
    clock,
    limits,
    logger: NOOP_LOGGER,
    form: "plain",
    indexPrefix: "index/",
    uploader: "u",
  });
  const querier = new Querier({ sources: [bucket.source], limits, clock });
  const result = querier.lines(
    [SINGLE_TENANT],
    {
      kind: "range",
      query: '{app=~".+"}',
      start: START,
      end: START + 10n ** 13n,
      stepMs: 1000,
      interval: 0n,
      limit: 10_000,
      direction: "forward",
    },
    new AbortController().signal,
  );
  const lines: string[] = [];
  for await (const batch of result.batches) {
    for (const { time, line, labels } of batch) {
      lines.push(JSON.stringify([String(time), line, labels.labels]));
    }
  }
  return { lines, warnings: result.scan.warnings };
}

/** Returns the decompressed content. Gzip header fields have no checksum and are never used. */
function decompressIfGzipped(key: string, bytes: Uint8Array) {
  if (!key.endsWith(".gz")) return bytes;
  return portableCodecs.decompress(ENCODINGS.gzip, bytes, { maxBytes: 1 << 20 });
}

test(`a bit flip is detected, affects only its object and invents no line (seed ${SEED})`, async () => {
  const objects = await setUp();
  const original = await queryAllLines(objects);
  assert.equal(original.lines.length, 60);
  assert.deepEqual(original.warnings, []);
  const originalLines = new Set(original.lines);
  // Of the store's identity, only the key is ever used.
  const keys = (await Array.fromAsync(objects.list("")))
    .map(({ key }) => key)
    .filter((key) => !key.startsWith("lokits/identity/"));
  const random = new Random(SEED);
  for (let flip = 0; flip < FLIPS; flip++) {
    const key = keys[flip % keys.length]!;
    const bytes = (await objects.get(key))!;
    const bit = random.int(0, bytes.length * 8);
    const corrupted = bytes.slice();
    corrupted[bit >> 3]! ^= 1 << (bit & 7);
    await objects.put(key, corrupted);
    const { lines, warnings } = await queryAllLines(objects);
    await objects.put(key, bytes);
    const context = `bit ${bit} of ${key}`;
    assert.ok(
      lines.every((line) => originalLines.has(line)),
      `${context}: lines that were not there`,
    );
    assert.equal(new Set(lines).size, lines.length, `${context}: a line twice`);
    assert.ok(
      warnings.every((text) => text.includes(key)),
      `${context}: ${warnings}`,
    );
    // One object affects only one of the three 20-line streams.
    if (warnings.length > 0)
      assert.ok(lines.length >= 40, `${context}: ${lines.length} lines left`);
    else assert.deepEqual(lines, original.lines, context);
    if (warnings.length === 0)
      assert.deepEqual(
        await decompressIfGzipped(key, corrupted),
        await decompressIfGzipped(key, bytes),
      );
  }
});

/**
 * Damages a bucket's chunks and index files, one at a time, by flipping a random bit. Queries must
 * return no wrong line, and must still read the undamaged files. LOKITS_FLIPS sets the number of
 * rounds.
 *
 * `verifyBucket` must detect every flip in a chunk, because the key holds a checksum of the whole
 * object. In a compressed index file, no checksum covers the gzip header or padding. There a flip
 * may go undetected, provided that the decompressed bytes are unchanged.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cloneStore,
  openTestBucket,
  queryAllLines,
  smallBucket,
  WRITTEN_MS,
} from "../../../fixtures/repair/small-bucket.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { Corrupt } from "../../model/errors.ts";
import type { SchemaVersion } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import { ENCODINGS, type EncodingName } from "../../ports/codecs.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { MemoryObjectStore } from "../../sim/store.ts";
import type { Finding } from "./finding.ts";
import { verifyBucket } from "./verify.ts";

const ROUNDS = Number(globalThis.process?.env["LOKITS_FLIPS"] ?? rounds(30));
const SEED = 20231028;
const TENANTS = ["team-a", "team-b"];
const BUCKETS: readonly [SchemaVersion, EncodingName][] = [
  ["v13", "none"],
  ["v13", "snappy"],
  ["v13", "gzip"],
  ["v12", "flate"],
  ["v12", "lz4-256k"],
  ["v11", "none"],
];

test(`every bit flip in a chunk is detected and affects no other chunk (seed ${SEED})`, async () => {
  const random = new Random(SEED);
  for (const [schema, encoding] of BUCKETS) {
    const { objects, chunks } = await smallBucket({ schema, encoding });
    const original = await linesByTenant(objects);
    const linesOfChunk = await linesByChunk(objects, chunks);
    for (let round = 0; round < ROUNDS / BUCKETS.length; round++) {
      const store = await cloneStore(objects);
      const bits = new Map<string, number>();
      for (const key of chunks) bits.set(key, await flipRandomBit(store, key, random));
      const context = `${schema} ${encoding} ${JSON.stringify([...bits])}`;

      const found = new Set((await runVerify(store)).map(({ key }) => key));
      assert.deepEqual([...found].sort(), [...chunks].sort(), context);

      for (const tenant of TENANTS) {
        const { lines, warnings } = await queryAllLines(openTestBucket(store), tenant);
        const wrong = lines.filter((line) => !original.get(tenant)!.has(line));
        assert.deepEqual(wrong, [], context);
        const got = new Set(lines);
        for (const key of chunks.filter((chunk) => chunk.startsWith(`${tenant}/`))) {
          // A chunk without a warning must return all its lines.
          if (warnings.some((text) => text.includes(key))) continue;
          for (const line of linesOfChunk.get(key)!) assert.ok(got.has(line), `${key}: ${context}`);
        }
      }
    }
  }
});

test(`a bit flip in an index file is detected or harmless (seed ${SEED})`, async () => {
  const random = new Random(SEED);
  for (const schema of ["v12", "v13"] as const) {
    const { objects } = await smallBucket({ schema });
    const original = await linesByTenant(objects);
    const keys: string[] = [];
    for await (const { key } of objects.list("index/")) keys.push(key);
    for (let round = 0; round < ROUNDS / 2; round++) {
      for (const key of keys) {
        const store = await cloneStore(objects);
        const bit = await flipRandomBit(store, key, random);
        const context = `${schema} ${key} bit ${bit}`;
        const seen = (await runVerify(store)).some((finding) => finding.key === key);
        const same = await sameContent(objects, store, key);
        assert.ok(seen || same, context);
        for (const tenant of TENANTS) {
          const { lines, warnings } = await queryAllLines(openTestBucket(store), tenant);
          assert.ok(
            lines.every((line) => original.get(tenant)!.has(line)),
            context,
          );
          // If lines are missing, a warning must name the damaged file.
          if (lines.length === original.get(tenant)!.size) continue;
          assert.ok(
            warnings.some((text) => text.includes(key)),
            context,
          );
        }
      }
    }
  }
});

test("verify detects every bit flip in an uncompressed index file", async () => {
  const { objects } = await smallBucket();
  const keys: string[] = [];
  for await (const { key } of objects.list("index/")) keys.push(key);
  const compressedKey = keys[0]!;
  const bytes = await decompress(objects, compressedKey);
  const key = compressedKey.slice(0, -".gz".length);
  await objects.delete(compressedKey);
  await objects.put(key, bytes);
  assert.deepEqual(await runVerify(objects), []);
  const random = new Random(SEED);
  for (let round = 0; round < 2 * ROUNDS; round++) {
    const store = await cloneStore(objects);
    const bit = await flipRandomBit(store, key, random);
    assert.ok(
      (await runVerify(store)).some((finding) => finding.key === key),
      `bit ${bit}`,
    );
  }
});

test("a chunk with the wrong encoding byte yields a warning and no wrong lines", async () => {
  for (const encoding of ["none", "snappy", "gzip", "flate", "lz4"] as const) {
    const { objects, chunks } = await smallBucket({ schema: "v12", encoding });
    const original = await linesByTenant(objects);
    for (const key of chunks) {
      const bytes = (await objects.get(key))!;
      const offset = bytes.findIndex((_, index) =>
        CHUNK_MAGIC.every((byte, next) => bytes[index + next] === byte),
      );
      const originalEncoding = bytes[offset + ENCODING_OFFSET]!;
      for (const other of Object.values(ENCODINGS)) {
        if (other === originalEncoding || (LZ4.has(other) && LZ4.has(originalEncoding))) continue;
        bytes[offset + ENCODING_OFFSET] = other;
        await objects.put(key, bytes);
        const tenant = key.split("/")[0]!;
        const { lines, warnings } = await queryAllLines(openTestBucket(objects), tenant);
        assert.ok(
          lines.every((line) => original.get(tenant)!.has(line)),
          `${encoding} as ${other}`,
        );
        assert.ok(lines.length < original.get(tenant)!.size);
        assert.ok(
          warnings.some((text) => text.includes(key)),
          `${encoding} as ${other}`,
        );
      }
      bytes[offset + ENCODING_OFFSET] = originalEncoding;
      await objects.put(key, bytes);
    }
  }
});

const CHUNK_MAGIC = [0x01, 0x2e, 0xe5, 0x6a];
/** The encoding byte follows the four magic bytes and the format byte. */
const ENCODING_OFFSET = 5;
/** The LZ4 variants differ only in block size and decode identically. */
const LZ4: ReadonlySet<number> = new Set([
  ENCODINGS["lz4-64k"],
  ENCODINGS["lz4-256k"],
  ENCODINGS["lz4-1M"],
  ENCODINGS.lz4,
]);

async function flipRandomBit(
  store: MemoryObjectStore,
  key: string,
  random: Random,
): Promise<number> {
  const bytes = (await store.get(key))!;
  const bit = random.int(0, 8 * bytes.length);
  bytes[bit >> 3]! ^= 1 << (bit & 7);
  await store.put(key, bytes);
  return bit;
}

async function runVerify(store: MemoryObjectStore): Promise<Finding[]> {
  const findings: Finding[] = [];
  await verifyBucket({
    store,
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS)),
    indexPrefix: "index/",
    sample: { share: 1, seed: 1 },
    graceMs: 3_600_000,
    onFinding: (finding) => {
      findings.push(finding);
    },
  });
  return findings;
}

async function linesByTenant(store: MemoryObjectStore): Promise<Map<string, Set<string>>> {
  const lines = new Map<string, Set<string>>();
  for (const tenant of TENANTS) {
    const result = await queryAllLines(openTestBucket(store), tenant);
    assert.deepEqual(result.warnings, []);
    lines.set(tenant, new Set(result.lines));
  }
  return lines;
}

/** Finds each chunk's lines by deleting all other chunks. */
async function linesByChunk(store: MemoryObjectStore, chunks: readonly string[]) {
  const lines = new Map<string, string[]>();
  for (const chunk of chunks) {
    const alone = await cloneStore(store);
    for (const other of chunks) if (other !== chunk) await alone.delete(other);
    lines.set(chunk, (await queryAllLines(openTestBucket(alone), chunk.split("/")[0]!)).lines);
  }
  return lines;
}

async function decompress(store: MemoryObjectStore, key: string): Promise<Uint8Array> {
  return await portableCodecs.decompress(ENCODINGS.gzip, (await store.get(key))!, {
    maxBytes: 1 << 24,
  });
}

async function sameContent(
  a: MemoryObjectStore,
  b: MemoryObjectStore,
  key: string,
): Promise<boolean> {
  try {
    const one = await decompress(a, key);
    const other = await decompress(b, key);
    return one.length === other.length && one.every((byte, offset) => byte === other[offset]);
  } catch (error) {
    if (error instanceof Corrupt) return false;
    throw error;
  }
}

/**
 * Tests that written BoltDB files can be read back, by our reader and by the `bbolt` tool, and that
 * damaged files are detected.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { bbolt, WITHOUT_BBOLT } from "../../../scripts/integration/bbolt.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { Corrupt } from "../../model/errors.ts";
import { EntryList } from "./entry-list.ts";
import { readBoltFile } from "./read-file.ts";
import type { ByteSource } from "./scan-pages.ts";
import { writeBoltFile } from "./write-file.ts";

const PAGE_SIZE = 4096;

/** Maps each bucket name to the bucket's keys and values. */
type Buckets = ReadonlyMap<string, ReadonlyMap<string, string>>;

async function encodeFile(content: Buckets): Promise<Uint8Array> {
  const buckets = [...content].map(([name, pairs]) => {
    const entries = new EntryList();
    for (const [key, value] of pairs) {
      entries.add(
        (out) => out.text(key),
        (out) => out.text(value),
      );
    }
    entries.sort();
    return { name, entries };
  });
  const pieces: Uint8Array[] = [];
  await writeBoltFile(buckets, (piece) => void pieces.push(piece.slice()));
  return new Uint8Array(await new Blob(pieces as BlobPart[]).arrayBuffer());
}

async function decodeFile(pieces: ByteSource): Promise<Buckets> {
  const content = new Map<string, Map<string, string>>();
  await readBoltFile(pieces, (bucket, { bytes, keyStart, valueStart, end }) => {
    const pairs = content.get(bucket) ?? new Map<string, string>();
    content.set(bucket, pairs);
    const key = fromUtf8(bytes, keyStart, valueStart);
    assert.ok(!pairs.has(key), `${key} comes twice`);
    pairs.set(key, fromUtf8(bytes, valueStart, end));
  });
  return content;
}

/** Generates mostly short keys and some long ones. Some values are longer than a page. */
function generatePairs(count: number, seed: number): ReadonlyMap<string, string> {
  const pairs = new Map<string, string>();
  let state = seed;
  // A linear congruential generator.
  const randomInt = (below: number) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % below;
  };
  for (let index = 0; index < count; index++) {
    const keyPrefix = randomInt(1 << 24).toString(36);
    const keyPadding = randomInt(20) === 0 ? randomInt(3000) : randomInt(60);
    const valueSize = randomInt(50) === 0 ? randomInt(20_000) : randomInt(40);
    pairs.set(`${keyPrefix}-${"k".repeat(keyPadding)}`, "v".repeat(valueSize));
  }
  return pairs;
}

const SAMPLES: readonly Buckets[] = [
  new Map([["index", new Map([["a", "1"]])]]),
  new Map([["index", generatePairs(3000, 7)]]),
  new Map([
    ["team-a", generatePairs(200, 1)],
    ["team-b", generatePairs(1, 2)],
    ["index", generatePairs(9000, 3)],
  ]),
];

test("readBoltFile() reads what writeBoltFile() wrote, at any buffer size", async () => {
  for (const content of SAMPLES) {
    const bytes = await encodeFile(content);
    assert.equal(bytes.length % PAGE_SIZE, 0);
    for (const size of [bytes.length, PAGE_SIZE, 5000]) {
      const pieces = function* () {
        for (let offset = 0; offset < bytes.length; offset += size)
          yield bytes.subarray(offset, offset + size);
      };
      assert.deepEqual(await decodeFile(pieces), content);
    }
  }
});

test("arbitrary keys and values round-trip through a bolt file", async () => {
  const key = fc.string({ minLength: 1, maxLength: 300, unit: "binary-ascii" });
  const pairs = fc.array(fc.tuple(key, fc.string({ unit: "binary-ascii" })), { minLength: 1 });
  const property = fc.property(pairs, async (list) => {
    const content = new Map([["index", new Map(list)]]);
    const bytes = await encodeFile(content);
    assert.deepEqual(await decodeFile(() => [bytes]), content);
  });
  await fc.assert(property, { seed: 16, numRuns: 60 });
});

test("the output of writeBoltFile() passes bbolt's consistency check", {
  skip: WITHOUT_BBOLT,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), "lokits-bolt-"));
  try {
    for (const [index, content] of SAMPLES.entries()) {
      const path = join(folder, `${index}.db`);
      writeFileSync(path, await encodeFile(content));
      assert.equal(bbolt("check", path), "OK\n");
      const keys = bbolt("keys", path, "index");
      assert.equal(keys.trim().split("\n").length, content.get("index")!.size);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a damaged bolt file is read through its other meta page, or rejected with a reason", async () => {
  const content = SAMPLES[1]!;
  const intact = await encodeFile(content);
  const readDamaged = async (corrupt: (bytes: Uint8Array) => Uint8Array | undefined) => {
    const bytes = intact.slice();
    const damaged = corrupt(bytes) ?? bytes;
    return await decodeFile(() => [damaged]);
  };
  assert.deepEqual(await readDamaged((bytes) => void bytes.fill(0, 0, PAGE_SIZE)), content);
  assert.deepEqual(
    await readDamaged((bytes) => void bytes.fill(0, PAGE_SIZE, 2 * PAGE_SIZE)),
    content,
  );
  const expectCorrupt = async (corrupt: Parameters<typeof readDamaged>[0], message: RegExp) =>
    await assert.rejects(
      readDamaged(corrupt),
      (error) => error instanceof Corrupt && message.test(error.message),
    );
  await expectCorrupt((bytes) => void bytes.fill(0, 0, 2 * PAGE_SIZE), /neither of its meta pages/);
  // 50,000 bytes hold 12 whole pages.
  await expectCorrupt(
    (bytes) => bytes.subarray(0, 50_000),
    /file is truncated: \d+ pages are in use, 12 are/,
  );
  await expectCorrupt(() => utf8("no bolt at all"), /neither of its meta pages/);
  await expectCorrupt(() => new Uint8Array(), /neither of its meta pages/);
  // The first leaf, page 3, claims more entries than fit in it. The count is at bytes 10 and 11.
  await expectCorrupt(
    (bytes) => void bytes.fill(0xff, 3 * PAGE_SIZE + 10, 3 * PAGE_SIZE + 12),
    /entries claimed/,
  );
});

/** Checks that the streaming index merge produces the same bytes as IndexWriter. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { ByteWindow } from "../../lib/spill/byte-window.ts";
import { Scratch } from "../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimScratchDisk } from "../../sim/scratch-disk.ts";
import { withTenant } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { IndexMerge } from "./merge-index.ts";

type Series = readonly [labels: Record<string, string>, chunks: readonly ChunkRef[]];

const DEPS = { clock: new SimClock() };

interface MergeSetup {
  readonly version: 2 | 3;
  readonly bufferBytes: number;
  /** The disk is full after this many bytes. */
  readonly diskBytes?: number;
}

/** Returns the file of each tenant. */
async function mergeFiles(
  { version, bufferBytes, diskBytes = Infinity }: MergeSetup,
  add: (merge: IndexMerge) => Promise<void>,
): Promise<Record<string, Uint8Array>> {
  const disk = new SimScratchDisk(bufferBytes);
  disk.beforeWrite = (bytes) => assert.ok(disk.usedBytes + bytes <= diskBytes, "ENOSPC");
  const scratch = new Scratch({ disk, bufferBytes });
  const merge = new IndexMerge(scratch, DEPS);
  await add(merge);
  const files: Record<string, Uint8Array> = {};
  for (const tenant of merge.tenants) {
    const { file } = await merge.write(tenant, version);
    const pieces = Array.from(new ByteWindow(file).pieces(), (piece) => piece.slice());
    files[tenant] = new Uint8Array(Buffer.concat(pieces));
  }
  scratch.close();
  assert.deepEqual([disk.usedBytes, scratch.memory.usedBytes], [0, 0]);
  return files;
}

/** Builds the reference file with IndexWriter. */
function buildIndex(
  version: 2 | 3,
  files: readonly (readonly Series[])[],
  tenant?: string,
  mask = -1n,
): Uint8Array {
  const writer = new IndexWriter({ version });
  for (const [labels, chunks] of files.flat()) {
    const set = createLabels(labels);
    writer.add(
      tenant === undefined ? set : withTenant(set, tenant),
      fingerprint(set) & mask,
      chunks,
    );
  }
  return writer.finish();
}

const CHUNK = fc.record({
  fromMs: fc.integer({ min: 1_698_000_000_000, max: 1_698_000_090_000 }),
  throughMs: fc.integer({ min: 1_698_000_100_000, max: 1_698_000_200_000 }),
  checksum: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  kb: fc.nat(5000),
  entries: fc.nat(1_000_000),
});
const LABELS = fc.dictionary(
  fc.constantFrom("app", "env", "pod", "zone"),
  fc.constantFrom("a", "b", "é", "漢字", "\u{1f600}", "\uff5e", "app", "longer value"),
  { minKeys: 1 },
);
// Long chunk lists are included because version 3 splits them into pages.
const CHUNKS = fc.oneof(
  fc.array(CHUNK, { minLength: 1, maxLength: 4 }),
  fc.array(CHUNK, { minLength: 60, maxLength: 100 }),
);
const FILES = fc.array(fc.array(fc.tuple(LABELS, CHUNKS), { minLength: 1, maxLength: 6 }), {
  minLength: 1,
  maxLength: 5,
});

test("merging files one by one gives the same bytes as writing all series at once", async () => {
  await fc.assert(
    fc.property(
      FILES,
      fc.constantFrom<2 | 3>(2, 3),
      fc.constantFrom<2 | 3>(2, 3),
      fc.constantFrom(1, 100, 3000, 1 << 20),
      fc.constantFrom(0, 2000, Infinity),
      // With the second mask, most fingerprints collide.
      fc.constantFrom(-1n, 1n << 40n),
      async (files, inputVersion, version, bufferBytes, diskBytes, mask) => {
        const setup = { version, bufferBytes, diskBytes };
        const expected = buildIndex(version, files, undefined, mask);
        const fromSingleTenant = await mergeFiles(setup, async (merge) => {
          for (const file of files) {
            const bytes = buildIndex(inputVersion, [file], undefined, mask);
            await merge.addSingleTenant(bytes, "t" as Tenant);
          }
        });
        assert.deepEqual(fromSingleTenant, { t: expected });
        const fromMultiTenant = await mergeFiles(setup, async (merge) => {
          for (const file of files) {
            await merge.addMultiTenant(buildIndex(inputVersion, [file], "t", mask));
            await merge.addMultiTenant(buildIndex(inputVersion, [files[0]!], "u", mask));
          }
        });
        const first = buildIndex(version, [files[0]!], undefined, mask);
        assert.deepEqual(fromMultiTenant, { t: expected, u: first });
      },
    ),
    { seed: 20231028, numRuns: 100 },
  );
});

test("a large index streamed in several writes matches the reference", async () => {
  const files = [0, 1].map((part) =>
    Array.from({ length: 1900 }, (_, number): Series => {
      const labels = { app: `app-${number % 100}`, pod: `pod-${number}` };
      const chunks = Array.from({ length: 100 }, (_, chunk) => {
        const fromMs = 1_698_000_000_000 + 2 * chunk * 60_000 + part * 60_000;
        return { fromMs, throughMs: fromMs + 50_000, checksum: number, kb: 700, entries: 900 };
      });
      return [labels, chunks];
    }),
  );
  const merged = await mergeFiles({ version: 3, bufferBytes: 100_000 }, async (merge) => {
    for (const file of files) await merge.addSingleTenant(buildIndex(3, [file]), "t" as Tenant);
  });
  const bytes = merged["t"]!;
  // The file must be large enough to be written in several pieces.
  assert.ok(bytes.length > 4.2 * 2 ** 20);
  assert.ok(Buffer.from(bytes).equals(buildIndex(3, files)));
});

test("the merge counts a single-tenant file's contents and rejects a multi-tenant series without a tenant", async () => {
  const chunk = { fromMs: 5, throughMs: 6, checksum: 1, kb: 1, entries: 1 };
  const file = buildIndex(2, [
    [
      [{ app: "x" }, [chunk, { ...chunk, checksum: 2 }]],
      [{ app: "y" }, [chunk]],
    ],
  ]);
  const merge = new IndexMerge(new Scratch({ bufferBytes: 1 << 20 }), DEPS);
  assert.deepEqual(await merge.addSingleTenant(file, "t" as Tenant), {
    version: 2,
    series: 2,
    chunks: 3,
  });
  await assert.rejects(merge.addMultiTenant(file), Corrupt);
});

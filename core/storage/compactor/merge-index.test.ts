/** Checks that the incremental index merge produces the same bytes as IndexWriter. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { concatBytes } from "../../lib/compress/concat.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { withTenant } from "../tsdb/table.ts";
import { writeIndex } from "../tsdb/write-merged.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { IndexMerge } from "./merge-index.ts";

type Series = readonly [labels: Record<string, string>, chunks: readonly ChunkRef[]];

async function mergeFiles(
  version: 2 | 3,
  add: (merge: IndexMerge) => void,
  tenant = "t",
): Promise<Uint8Array> {
  const merge = new IndexMerge();
  add(merge);
  const pieces: Uint8Array[] = [];
  await writeIndex(
    merge.tenants.get(tenant as Tenant)!,
    version,
    (piece) => void pieces.push(piece.slice()),
  );
  return concatBytes(
    pieces,
    pieces.reduce((sum, piece) => sum + piece.length, 0),
  );
}

/** Builds the reference file with IndexWriter. */
function buildIndex(
  version: 2 | 3,
  files: readonly (readonly Series[])[],
  tenant?: string,
): Uint8Array {
  const writer = new IndexWriter({ version });
  for (const [labels, chunks] of files.flat()) {
    const set = createLabels(labels);
    writer.add(tenant === undefined ? set : withTenant(set, tenant), fingerprint(set), chunks);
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
  fc.constantFrom("a", "b", "é", "漢字", "\u{1f600}", "longer value"),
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
    fc.asyncProperty(
      FILES,
      fc.constantFrom<2 | 3>(2, 3),
      fc.constantFrom<2 | 3>(2, 3),
      async (files, inputVersion, outputVersion) => {
        const expected = buildIndex(outputVersion, files);
        const fromSingleTenant = await mergeFiles(outputVersion, (merge) => {
          for (const file of files)
            merge.addSingleTenant(buildIndex(inputVersion, [file]), "t" as Tenant);
        });
        assert.deepEqual(fromSingleTenant, expected);
        const fromMultiTenant = await mergeFiles(outputVersion, (merge) => {
          for (const file of files) {
            merge.addMultiTenant(buildIndex(inputVersion, [file], "t"));
            merge.addMultiTenant(buildIndex(inputVersion, [file], "u"));
          }
        });
        assert.deepEqual(fromMultiTenant, expected);
      },
    ),
    { seed: 20231028, numRuns: 60 },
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
  const bytes = await mergeFiles(3, (merge) => {
    for (const file of files) merge.addSingleTenant(buildIndex(3, [file]), "t" as Tenant);
  });
  // The file must be large enough to be written in several pieces.
  assert.ok(bytes.length > 4.2 * 2 ** 20);
  assert.ok(Buffer.from(bytes).equals(buildIndex(3, files)));
});

test("the merge counts a single-tenant file's contents and rejects a multi-tenant series without a tenant", () => {
  const chunk = { fromMs: 5, throughMs: 6, checksum: 1, kb: 1, entries: 1 };
  const file = buildIndex(2, [
    [
      [{ app: "x" }, [chunk, { ...chunk, checksum: 2 }]],
      [{ app: "y" }, [chunk]],
    ],
  ]);
  const merge = new IndexMerge();
  assert.deepEqual(merge.addSingleTenant(file, "t" as Tenant), {
    version: 2,
    series: 2,
    chunks: 3,
  });
  assert.throws(() => new IndexMerge().addMultiTenant(file), Corrupt);
});

/**
 * Tests log queries on short lines with unique structured metadata. Once decoded, such metadata takes
 * many times the memory of the chunks.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import type { Querier } from "./querier.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const MB = 1 << 20;
const STREAMS = 10;
const LINES = 4000;
const METADATA_NAMES = [..."abcdefghij"];
const QUERY = '{app="x"}';
const STORED_LAYOUT = { ...MEMORY, flushedTenths: 10 };

const ENTRIES = Array.from(
  { length: LINES },
  (_, index): TestEntry => ({
    labels: createLabels({ app: "x", pod: `${index % STREAMS}` }),
    time: EPOCH + BigInt(index) * 1_000_000n,
    line: `line ${index}`,
    metadata: METADATA_NAMES.map((name) => [name, `${name}${index}`]),
  }),
);

function exportLines(querier: Querier) {
  const request = {
    kind: "range",
    query: QUERY,
    start: EPOCH,
    end: EPOCH + 60n * SECOND,
    stepMs: 1000,
    interval: 0n,
    limit: Infinity,
    direction: "forward",
  } as const;
  return querier.lines([SINGLE_TENANT], request, new AbortController().signal);
}

test("chunks whose metadata does not fit are freed, and their lines keep the right values", async () => {
  const layout = { ...STORED_LAYOUT, blockSize: 1024, queryMemoryBytes: 4 * MB };
  const querier = await createLayoutQuerier(ENTRIES, layout);
  const { batches, scan } = exportLines(querier);
  const exported = [];
  for await (const batch of batches) exported.push(...batch.map(({ labels }) => labels.metadata));
  assert.deepEqual(
    exported,
    ENTRIES.map(({ metadata }) => metadata),
  );
  assert.ok(scan.chunksDownloaded > STREAMS, "no chunk was fetched again");
  const reference = await createLayoutQuerier(ENTRIES, MEMORY);
  const options = { direction: "backward", limit: 100 } as const;
  assert.deepEqual(
    await runRangeQuery(querier, QUERY, options),
    await runRangeQuery(reference, QUERY, options),
  );
});

test("an export does not build the labels of a whole block of every stream at once", async () => {
  const layout = { ...STORED_LAYOUT, queryMemoryBytes: 8 * MB };
  const { batches, scan } = exportLines(await createLayoutQuerier(ENTRIES, layout));
  let returnedLines = 0;
  for await (const batch of batches) {
    returnedLines += batch.length;
    assert.ok(scan.postFilterLines - returnedLines < LINES / 4);
  }
  assert.equal(returnedLines, LINES);
});

/** Tests how the in-memory index reads the blocks of a chunk. live-index.test.ts tests its content. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { SimClock } from "../../sim/clock.ts";
import { ChunkBuilder } from "../../storage/chunk/builder.ts";
import { ChunkCoverage } from "./chunk-coverage.ts";
import { LiveSegments } from "./live-segments.ts";
import { Stream } from "./stream.ts";

const TIME = 1_700_000_000_000_000_000n;

test("indexing a spilled chunk reads its block and its symbols once each", async () => {
  const builder = new ChunkBuilder({
    format: 4,
    encoding: ENCODINGS.snappy,
    codecs: portableCodecs,
    blockSize: 1 << 10,
    targetSize: 1 << 20,
  });
  builder.append(rowsToBlock([[TIME, "line"]]), 0);
  await builder.seal();
  let reads = 0;
  const commitSpill = builder.prepareSpill((bytes) => ({
    async read() {
      reads++;
      return bytes.slice();
    },
  }));
  commitSpill();

  const stream = new Stream({ labels: createLabels({}), labelText: "{}", fingerprint: 1n });
  const coverage = new ChunkCoverage(stream, TIME);
  const segments = new LiveSegments(new MemoryBudget().holder("live_segments"));
  await segments.cut([{ builder, coverage }], new Pacer(new SimClock(TIME, 0)));

  assert.equal(coverage.runs[0]?.rows, 1);
  assert.equal(reads, 2);
});

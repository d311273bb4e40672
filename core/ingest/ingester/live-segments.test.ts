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
import { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import { ChunkCoverage } from "./chunk-coverage.ts";
import { LiveSegments } from "./live-segments.ts";
import { SegmentStorage } from "./segment-storage.ts";
import { Stream } from "./stream.ts";

const TIME = 1_700_000_000_000_000_000n;

test("indexing a spilled chunk reads its part once", async () => {
  const builder = new UnflushedChunk({
    format: 4,
    encoding: ENCODINGS.snappy,
    codecs: portableCodecs,
    blockSize: 1 << 10,
    targetSize: 1 << 20,
  });
  builder.append(rowsToBlock([[TIME, "line"]]), 0);
  await builder.freeze();
  const [part] = builder.parts!.list;
  const bytes = await part!.read();
  let reads = 0;
  const read = async () => {
    reads++;
    return bytes.slice();
  };
  part!.moveTo({ read, createDamageError: assert.fail }, 0);

  const stream = new Stream({ labels: createLabels({}), labelText: "{}", fingerprint: 1n });
  const coverage = new ChunkCoverage(stream, TIME);
  const clock = new SimClock(TIME, 0);
  const memory = new MemoryBudget().holder("live_segments");
  const segments = new LiveSegments(new SegmentStorage({ memory, clock }));
  await segments.cut([{ builder, coverage }], new Pacer(clock));

  assert.equal(coverage.runs[0]?.rows, 1);
  assert.equal(reads, 1);
});

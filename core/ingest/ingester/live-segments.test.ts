/** Tests how the in-memory index reads its inputs. live-index.test.ts tests its content. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { copyLargeArrays, listLargeBuffers } from "../../lib/bytes/transfer.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { nsToMsCeil } from "../../model/time.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { SimClock } from "../../sim/clock.ts";
import { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import { type OffloadGroupTask, runGroupTask } from "../../storage/segment/memory-group-task.ts";
import { SourceReceiver, SourceSender } from "../../storage/segment/retained-sources.ts";
import { ChunkCoverage } from "./chunk-coverage.ts";
import { LiveSegments } from "./live-segments.ts";
import { SegmentStorage } from "./segment-storage.ts";
import { Stream } from "./stream.ts";

const TIME = 1_700_000_000_000_000_000n;

function createChunk(): UnflushedChunk {
  const sizes = { blockSize: 1 << 10, targetSize: 1 << 20 };
  return new UnflushedChunk({
    format: 4,
    encoding: ENCODINGS.snappy,
    codecs: portableCodecs,
    ...sizes,
  });
}

test("indexing a spilled chunk reads its part once", async () => {
  const builder = createChunk();
  builder.append(rowsToBlock([[TIME, "line"]]), 0);
  await builder.freeze();
  const [part] = builder.encodedParts;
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

/** Makes four cuts of 21 rows for each of 1,000 pods, or 100 if it is busy, and regroups them. */
async function regroup(offload?: OffloadGroupTask, busyPods = 0) {
  const clock = new SimClock(TIME, 0);
  const pacer = new Pacer(clock);
  const storage = new SegmentStorage({ memory: new MemoryBudget().holder("live_segments"), clock });
  const segments = new LiveSegments(storage, offload);
  const chunks = Array.from({ length: 1000 }, (_, pod) => {
    const stream = { labels: [], labelText: `{pod="${pod}"}`, fingerprint: 1n };
    return { builder: createChunk(), coverage: new ChunkCoverage(stream, TIME) };
  });
  for (let cut = 0; cut < 4; cut++) {
    for (const [pod, { builder, coverage }] of chunks.entries()) {
      const start = TIME + BigInt(cut) * 1_000_000_000n;
      const rows = rowsToBlock(
        Array.from({ length: pod < busyPods ? 100 : 21 }, (_, row) => [
          start + BigInt(row),
          `n=${pod % 7} r=${row}`,
        ]),
      );
      for (let row = 0; row < rows.rows; row++) builder.append(rows, row);
      coverage.noteAppended(nsToMsCeil(start), 0);
    }
    await segments.cut(chunks, pacer);
  }
  await segments.merge(pacer, { betweenSegments() {}, onMerged() {} });
  const { list } = segments;
  const reservedBytes = list.reduce((sum, segment) => sum + segment.reservedBytes, 0);
  assert.equal(storage.memory.usedBytes, reservedBytes);
  return list.map(({ group }) => group.data);
}

test("a merge on another thread gets each source once, or again if the thread has dropped it", async () => {
  const receiver = new SourceReceiver();
  const sentSources: number[] = [];
  const sender = new SourceSender(async (sent) => {
    if (sent.sources.length > 0) sentSources.push(sent.sources.filter(({ data }) => data).length);
    if (sentSources.length === 3) receiver.clear();
    const task = receiver.restore(structuredClone(sent));
    return task && (await runGroupTask(task, () => {}));
  });
  assert.deepEqual(await regroup((task) => sender.run(task)), await regroup());
  assert.deepEqual(sentSources, [4, 0, 0, 4]);
});

test("transferring the arrays of tasks and results changes no segment", async () => {
  let transfers = 0;
  const post = <T>(value: T): T => {
    const transfer = listLargeBuffers(value);
    transfers += transfer.length;
    return structuredClone(value, { transfer });
  };
  const offload: OffloadGroupTask = (task) =>
    runGroupTask(post({ ...task, sources: copyLargeArrays(task.sources) }), () => {}).then(post);
  assert.deepEqual(await regroup(offload), await regroup());
  assert.ok(transfers > 0);
});

test("a regrouping of large cuts copies only the rows of slow streams", async () => {
  let copiedRows = 0;
  const countCopies: OffloadGroupTask = ({ sources, rows }) => {
    if (sources.length > 0) copiedRows += rows;
    return undefined;
  };
  const groups = await regroup(countCopies, 150);
  assert.equal(copiedRows, 4 * 850 * 21);
  const indexedRows = groups.reduce((sum, group) => sum + group!.lengths.length, 0);
  assert.equal(indexedRows, copiedRows + 4 * 150 * 100);
});

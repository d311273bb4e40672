import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import type { LiveSegment } from "./chunk-coverage.ts";
import { SegmentStorage } from "./segment-storage.ts";
import { SpillFiles } from "./spill-files.ts";

const SEGMENT_BYTES = 1000;
const FITTING_SEGMENTS = 16;

/** Adds segments one by one, and returns how many are in memory after each. */
async function countResident(hasManyStreams: boolean, count: number): Promise<number[]> {
  const clock = new SimClock();
  const memory = new MemoryBudget(4 * FITTING_SEGMENTS * SEGMENT_BYTES).holder("live_segments");
  const storage = new SegmentStorage({ memory, clock });
  storage.spillFiles = new SpillFiles(new SimDisk(), { clock, meter: NOOP_METER });
  storage.hasManyStreams = hasManyStreams;
  const spill = ({ write }: { write: SpillFiles["write"] }) => write(new Uint8Array(SEGMENT_BYTES));
  const segments: LiveSegment[] = [];
  const counts: number[] = [];
  while (segments.length < count) {
    const group = { dataBytes: SEGMENT_BYTES, spill };
    segments.push({ group, generation: { level: 0 }, memoryBytes: 0 } as unknown as LiveSegment);
    storage.add(segments.at(-1)!);
    await storage.spillExcess();
    counts.push(segments.filter(({ file }) => file === undefined).length);
  }
  return counts;
}

test("an index of many streams stays in memory if it fits, and otherwise keeps a quarter", async () => {
  const around = async (hasManyStreams: boolean) =>
    (await countResident(hasManyStreams, FITTING_SEGMENTS + 2)).slice(-3);
  assert.deepEqual(await around(false), [16, 16, 16]);
  assert.deepEqual(await around(true), [16, 4, 4]);
});

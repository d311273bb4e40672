/**
 * Keeps the building of index segments (search indexes over the lines of many chunks) within the
 * memory limit. A build's memory is estimated from the weight of its chunks, which is roughly their
 * uncompressed size in KiB (see `chunkWeight`).
 */
import type { MemoryHolder, MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { Clock } from "../../../ports/clock.ts";
import { chunkWeight, type StartBuild } from "./build.ts";

/** The memory, per unit of weight, of the batch of lines (row group) that is being indexed. */
const GROUP_BYTES_PER_WEIGHT = 4096;
/** Row groups are built one at a time, so their memory stops growing at this size. */
const MAX_GROUP_BYTES = 20 << 20;
/** The memory that the finished part of a segment takes for each unit. */
const BYTES_PER_WEIGHT = 300;
/** The share of the limit for the segments that a merge copies from. */
const COPY_SHARE = 1 / 3;

/**
 * Wraps `startBuild` so that a build waits until it can reserve its memory, and reports its segment
 * as full once its estimate reaches the limit.
 */
export function withMemoryBudget(
  startBuild: StartBuild,
  memory: MemoryHolder,
  clock: Clock,
): StartBuild {
  const estimateBytes = (weight: number) =>
    Math.min(MAX_GROUP_BYTES, GROUP_BYTES_PER_WEIGHT * weight) + BYTES_PER_WEIGHT * weight;
  return (expectedKb) => {
    const build = startBuild(expectedKb);
    let reserving: Promise<MemoryReservation> | undefined;
    let weight = 0;
    const release = () => void reserving?.then((reservation) => reservation.close());
    return {
      maxCopyBytes: COPY_SHARE * memory.maxBytes,
      async add(inputs, copyBytes = 0) {
        reserving ??= memory.reserveForBackground(estimateBytes(expectedKb) + copyBytes, clock);
        await reserving;
        for (const { ref } of inputs) weight += chunkWeight(ref);
        const isFull = await build.add(inputs);
        return isFull || estimateBytes(weight) + copyBytes >= memory.maxBytes;
      },
      finish: () => build.finish().finally(release),
      cancel() {
        build.cancel();
        release();
      },
    };
  };
}

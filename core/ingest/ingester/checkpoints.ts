/**
 * Writes WAL checkpoints, which keep replays short: all chunks that are not yet indexed are saved,
 * and the older WAL segments are removed. A crash in between leaves both, and replay skips the
 * duplicates by their streams' entry counters.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { writeCheckpoint } from "../../storage/wal/checkpoint.ts";
import type { CheckpointSeries } from "../../storage/wal/checkpoint-record.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { Instance } from "./instance.ts";
import type { Stream } from "./stream.ts";

/**
 * Closes the current WAL segment and replaces it and all earlier ones with a checkpoint. This is
 * safe because a push is added to memory before it is written to the WAL.
 */
export async function checkpoint(
  instances: Iterable<Instance>,
  wal: WalWriter,
  disk: WalDisk,
  clock: Clock,
): Promise<void> {
  const lastSegment = await wal.roll();
  if (lastSegment < 0) return;
  await writeCheckpoint(disk, lastSegment, iterateSeries(instances, clock));
  await wal.truncate(lastSegment);
}

async function* iterateSeries(
  instances: Iterable<Instance>,
  clock: Clock,
): AsyncGenerator<CheckpointSeries> {
  const pacer = new Pacer(clock, undefined, "ingest");
  for (const instance of instances) {
    for (const stream of instance.streams()) {
      // Waits for background compression. Entries that arrive meanwhile are included in the record.
      for (const { builder } of stream.chunks) await builder.settle();
      yield seriesRecord(instance, stream);
      await pacer.step();
    }
  }
}

/**
 * Builds a stream's checkpoint record. Streams without chunks get one too, because later WAL
 * records refer to them.
 */
function seriesRecord({ tenant }: Instance, stream: Stream): CheckpointSeries {
  const { fingerprint, labels, lastTime, lastLine, entryCount, highestTime } = stream;
  const chunks = stream.chunks
    .filter(({ indexed, builder }) => !indexed && builder.rows > 0)
    .map(({ builder, lastUpdatedMs, closed, lateDay }) => {
      const { minTime: from, maxTime: to } = builder.bounds();
      return {
        from,
        to,
        lastUpdated: msToNs(lastUpdatedMs),
        // The format cannot mark a chunk as holding late lines. Saving it as closed keeps current
        // lines out of it after a replay.
        closed: closed || lateDay !== undefined,
        synced: false,
        ...builder.toCheckpoint(),
      };
    });
  return {
    kind: "checkpoint",
    tenant,
    fingerprint,
    labels,
    chunks,
    lastLine,
    to: lastTime ?? 0n,
    entryCt: BigInt(entryCount),
    highestTs: highestTime ?? 0n,
  };
}

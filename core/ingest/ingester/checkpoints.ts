/**
 * Bounds the WAL replay: writes all unindexed chunks to a checkpoint, then removes the older
 * segments. A crash in between leaves both, and replay deduplicates by the streams' counters.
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
 * Pushes enter memory before the WAL, so memory covers every segment up to the one that is closed
 * here.
 */
export async function checkpoint(
  instances: Iterable<Instance>,
  wal: WalWriter,
  disk: WalDisk,
  clock: Clock,
): Promise<void> {
  const through = await wal.roll();
  if (through < 0) return;
  await writeCheckpoint(disk, through, iterateSeries(instances, clock));
  await wal.truncate(through);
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

/** Streams without a chunk to keep are written too: records that follow refer to them. */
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
        // The format cannot mark a late chunk, and after a replay it must not take current lines.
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

/**
 * Digests the inputs that a selector has in each of some time windows, without reading lines. A
 * frontend serves a cached result only while the digest of its window is unchanged.
 *
 * A stored chunk is immutable, and is identified by its checksum. Lines in memory are only ever
 * added, so their number identifies them. A flush or a compaction changes a digest needlessly.
 */

import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { filterPass } from "../../../lib/labels/stream-pass.ts";
import { minBigInt } from "../../../model/bigints.ts";
import type { LogSource, Select, Span, StreamPass } from "../../../ports/log-source.ts";
import type { DigestWindows } from "../../../ports/query-service.ts";
import { floorTo } from "../plan/steps.ts";
import { type PassContext, readInPasses } from "../runtime/stream-passes.ts";
import { RangeDigests } from "../scan/range-digests.ts";

/** Returns a digest for each window, or "" if an input has no identity or could not be listed. */
export async function digestInputs(
  source: LogSource,
  select: Select & Required<Pick<Select, "signal" | "stats">>,
  { first, step, length, count }: DigestWindows,
  context: PassContext & { readonly pacer: Pacer },
): Promise<string[]> {
  const digests = new RangeDigests(count);
  /** The later windows get no digest, so the remaining passes need not list their inputs. */
  let wantedCount = count;
  const findLastStarted = (time: bigint) => Number(floorTo(time - first, step) / step);
  const add = ({ minTime, maxTime }: Pick<Span, "minTime" | "maxTime">, identity?: number[]) => {
    const low = Math.max(0, findLastStarted(minTime - length) + 1);
    const high = Math.min(wantedCount - 1, findLastStarted(maxTime));
    if (low > high) return;
    digests.add(low, high, identity);
    if (identity === undefined && high === wantedCount - 1) wantedCount = low;
  };
  async function* list(pass: StreamPass) {
    const through = minBigInt(select.through, first + BigInt(wantedCount - 1) * step + length);
    // Remote ingesters keep their snapshots until the signal aborts.
    const done = new AbortController();
    const signal = deriveSignal(select.signal, done.signal);
    const memory = context.memory.child();
    try {
      const part = { ...select, through, pass, signal, memory };
      const listed = await source.streams(part, { listsOnly: true });
      yield { streams: filterPass(listed, pass, ({ stream }) => stream), areMany: pass.count > 1 };
    } finally {
      done.abort();
      memory.close();
    }
  }
  for await (const { streams, areMany } of readInPasses(
    list,
    { ...select, kind: "digest" },
    context,
  )) {
    for (const { stream, spans } of streams) {
      const streamId = toInt32(stream.fingerprint);
      for (const span of spans) {
        if (span.kind === "stored") {
          const { checksum, fromMs, throughMs } = span.chunk.ref;
          add(span, span.hasDeletes ? undefined : [checksum, fromMs, throughMs]);
        } else if (span.kind === "remote") {
          // Among so many streams, some chunk always has a new version by the next query.
          const version = areMany ? undefined : span.version;
          add(span, version && [streamId, version.a, version.b]);
        } else if (span.rows !== undefined) {
          add(span, [streamId, span.rows, span.lineBytes ?? 0, toInt32(span.minTime)]);
        } else {
          for (const block of await span.open())
            add(block, [streamId, block.rows, block.bytes, toInt32(block.minTime)]);
        }
      }
      await context.pacer.step();
    }
    if (wantedCount === 0) break;
  }
  digests.finish();
  const isComplete = select.stats.warnings.length === 0;
  return Array.from({ length: count }, (_, index) => (isComplete ? digests.print(index) : ""));
}

function toInt32(value: bigint): number {
  return Number(BigInt.asIntN(32, value));
}

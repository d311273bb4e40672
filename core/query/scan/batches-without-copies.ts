/** Fetches the digests of spans that overlap, for some streams at a time, and leaves out what replicas have twice. */

import type { Pacer } from "../../concurrency/pacer.ts";
import { pooled } from "../../concurrency/pooled.ts";
import { mostlyAlone } from "../count-outlines.ts";
import type { SpansInOrder } from "../exchange/partition.ts";
import { withoutCopies } from "./replicas.ts";
import type { OrderedSpan } from "./scan-order.ts";

/** Digests that are fetched at once. */
const AHEAD = 32;
/** Of chunks: their skip files are still in memory when their outlines are wanted. */
const BATCH_BYTES = 32 << 20;

/** All streams, in their order. Where nothing overlaps they are one batch, and nothing is fetched. */
export async function* batchesWithoutCopies(
  streams: readonly SpansInOrder[],
  pacer: Pacer,
): AsyncGenerator<readonly SpansInOrder[]> {
  for (let end = 0; end < streams.length; ) {
    const first = end;
    const doubtful: OrderedSpan[] = [];
    for (let bytes = 0; end < streams.length && bytes < BATCH_BYTES; end++) {
      for (const one of doubtfulOf(streams[end]!.spans)) {
        doubtful.push(one);
        bytes += one.span.bytes;
      }
    }
    const batch = streams.slice(first, end);
    if (doubtful.length > 0) {
      const digests = await pooled(doubtful, AHEAD, ({ span }) => span.digests!());
      const found = new Map(doubtful.map((one, index) => [one, digests[index]]));
      for (const [index, { stream, spans }] of batch.entries())
        batch[index] = { stream, spans: await withoutCopies(spans, found, pacer) };
    }
    yield batch;
  }
}

function doubtfulOf(spans: readonly OrderedSpan[]): readonly OrderedSpan[] {
  const stored = spans.filter(({ span }) => span.digests !== undefined);
  // Fast path: of very many streams most have one chunk.
  if (stored.length < 2) return [];
  const alone = new Set(mostlyAlone(stored));
  // One replica of three may have half of its time alone, and the other half in common with the others.
  return stored.filter((one, index) =>
    [stored[index - 1], one, stored[index + 1]].some((near) => near && !alone.has(near)),
  );
}

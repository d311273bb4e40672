/**
 * Completes the digests of a replica's chunks after a start, by reading their rows in the restored
 * parts. It runs in the background, because until then a chunk merely equals no other replica's copy.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { decodeEncodedBlock } from "../../storage/store/open-span.ts";
import { byKey } from "../recent/planned-chunk.ts";
import { splitChunks } from "./due-chunks.ts";
import type { Ingester } from "./ingester.ts";

const BATCH = { maxChunks: Number.POSITIVE_INFINITY, maxBytes: 16 << 20 };

/** `endPart` is the number of the first part that was not restored. It never rejects. */
export async function restoreDigests(
  { lines, deps }: Ingester,
  endPart: number,
  signal: AbortSignal,
): Promise<void> {
  const pacer = new Pacer(deps.clock, undefined, "flush");
  const restored = [...lines.chunks.values()].filter(({ partialDigests }) => partialDigests);
  for (const chunks of Map.groupBy(restored.sort(byKey), ({ stream }) => stream.tenant).values()) {
    for (const batch of splitChunks(chunks, BATCH)) {
      if (signal.aborted) return;
      const found = await lines.readChunks(batch, pacer, endPart).catch(() => []);
      for (const [index, blocks] of found.entries()) {
        const chunk = batch[index]!;
        // The newest come first, because a gap before the later rows would widen the cells.
        for (const rows of blocks.reverse().map(decodeEncodedBlock))
          chunk.partialDigests!.addRows({ batch: rows, first: 0, end: rows.rows });
        // The rows of a released chunk may have left the parts.
        if (!chunk.isDamaged && lines.chunks.has(chunk.key)) chunk.digests = chunk.partialDigests;
        chunk.partialDigests = undefined;
        await pacer.step();
      }
    }
  }
}

/**
 * Time range and size of what a stream has in memory, over all its chunks: asked over a hundred thousand streams, a
 * look into the rows of every chunk is far more than the answer. Summed up when it is first asked for and kept until
 * the chunks change; whoever changes them clears `Stream.held`.
 */
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select } from "../../ports/log-source.ts";
import { kbOf, SMALL_BYTES } from "../../storage/store/index/weigh.ts";
import type { Held, Stream } from "./stream.ts";

/** The milliseconds that lie wholly within the time asked for; the end is not part of them. */
export interface Inner {
  readonly fromMs: number;
  readonly throughMs: number;
}

export function innerOf({ from, through }: Select): Inner {
  return { fromMs: nsToMsCeil(from), throughMs: nsToMs(through) };
}

/** What a stream has, when it has rows and all are within; undefined when each chunk has to be looked at. */
export function heldInside(stream: Stream, { fromMs, throughMs }: Inner): Held | undefined {
  stream.held ??= heldOf(stream);
  const { held } = stream;
  return held.fromMs >= fromMs && held.throughMs < throughMs ? held : undefined;
}

/** Whole KiB, as an index will have it; of small chunks that would be far off. */
export function indexedSize(bytes: number): number {
  return bytes < SMALL_BYTES ? bytes : kbOf(bytes) * 1024;
}

function heldOf(stream: Stream): Held {
  let chunks = 0;
  let entries = 0;
  let bytes = 0;
  let first: bigint | undefined;
  let last: bigint | undefined;
  for (const { builder, flushedMs } of stream.chunks) {
    if (builder.rows === 0) continue;
    const { minTime, maxTime } = builder.bounds();
    if (first === undefined || minTime < first) first = minTime;
    if (last === undefined || maxTime > last) last = maxTime;
    if (flushedMs !== undefined) continue;
    chunks++;
    entries += builder.rows;
    bytes += indexedSize(builder.uncompressedSize);
  }
  const fromMs = first === undefined ? -Infinity : nsToMs(first);
  const throughMs = last === undefined ? Infinity : nsToMsCeil(last);
  return { stream, chunks, entries, bytes, fromMs, throughMs };
}

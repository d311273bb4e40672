/** Reads a log in batches of about a megabyte of decoded, timestamped lines. */

import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import type { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import { messageLevel } from "../../../core/analysis/logfile/message-level.ts";
import { joinEvents } from "../../../core/analysis/logfile/multiline.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import type { TimedLines } from "./line-reader.ts";

export interface LineBatch extends TimedLines {
  readonly bytes: number;
}

/** Yields complete lines until the log ends or the signal aborts. */
export async function* readLineBatches(
  reader: LogReader,
  {
    isMultiline,
    detectsLevel,
    signal,
  }: { isMultiline: boolean; detectsLevel: boolean; signal: AbortSignal },
): AsyncGenerator<LineBatch> {
  const bounds = new LineBounds();
  const stopped = new Promise<undefined>((resolve) => {
    signal.addEventListener("abort", () => resolve(undefined), { once: true });
  });
  while (!signal.aborted) {
    const text = await Promise.race([reader.next(), stopped]);
    if (text === undefined) return;
    bounds.split(text);
    if (isMultiline) joinEvents(text, bounds, reader.clock);
    const { count, starts, ends } = bounds;
    const times = new BigInt64Array(count);
    const own = new Uint8Array(count);
    reader.clock.fill(text, bounds, times, own);
    const lines = Array.from({ length: count }, (_, row) =>
      fromUtf8(text, starts[row]!, ends[row]!),
    );
    const metadata: Labels[] = [];
    reader.clock.labels.read(text, bounds, ({ labels, message }) => {
      const level = detectsLevel ? messageLevel(message) : "";
      metadata.push(level === "" ? labels : [...labels, [DETECTED_LEVEL, level]]);
    });
    yield { lines, times, own, metadata, bytes: text.length };
  }
}

/** Time spent waiting for a pipe, in total, after which the lines read so far are delivered. */
const LIVE_WAIT_MS = 1000;

/** Calls `deliver` whenever the input has kept us waiting: `tail -f` is sent as it comes, `cat` is sorted whole. */
export async function* deliverWhileWaiting(
  batches: AsyncIterator<LineBatch>,
  deliver: () => Promise<void> | undefined,
): AsyncGenerator<LineBatch> {
  let waitedMs = 0;
  for (;;) {
    const next = batches.next();
    const beganMs = performance.now();
    const timeout = Promise.withResolvers<undefined>();
    const timer = setTimeout(timeout.resolve, Math.max(0, LIVE_WAIT_MS - waitedMs));
    const early = await Promise.race([next, timeout.promise]).finally(() => clearTimeout(timer));
    waitedMs += performance.now() - beganMs;
    if (early === undefined) {
      await deliver();
      waitedMs = 0;
    }
    const { value, done } = await next;
    if (done === true) return;
    yield value;
  }
}

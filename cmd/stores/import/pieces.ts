/** The lines of a log as texts with their times, a megabyte or so at a time. */

import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import type { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import { messageLevel } from "../../../core/analysis/logfile/message-level.ts";
import { joinEvents } from "../../../core/analysis/logfile/multiline.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import type { TimedLines } from "./lines.ts";

export interface Piece extends TimedLines {
  readonly bytes: number;
}

/** Until the log or the signal ends them; what has come until then was whole lines. */
export async function* piecesOf(
  reader: LogReader,
  {
    isMultiline,
    detectsLevel,
    signal,
  }: { isMultiline: boolean; detectsLevel: boolean; signal: AbortSignal },
): AsyncGenerator<Piece> {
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
  pieces: AsyncIterator<Piece>,
  deliver: () => Promise<void> | undefined,
): AsyncGenerator<Piece> {
  let waitedMs = 0;
  for (;;) {
    const next = pieces.next();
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

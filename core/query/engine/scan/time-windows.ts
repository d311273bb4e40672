/**
 * Reads a log query with a limit in growing windows of time, if it lists many unflushed lines or many
 * indexed chunks of the same time. Ordering such chunks rules none out, so each would be opened.
 * Within a window, only the rows of that time are searched. If the index finds more matches in it than
 * the limit, the window is shortened before any text is read.
 */
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { EMPTY_BLOCK } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { msToNs, startOfMs } from "../../../model/time.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { sliceRows } from "../../../storage/chunk/replicas.ts";
import type { ScanContext } from "../runtime/context.ts";
import {
  estimateBytesWithin,
  overlapsWindow,
  type ScanBounds,
  type ScanTarget,
  type SourceSpan,
} from "../spans/scan-order.ts";
import type { ScannedBlock, ScanRequest } from "../spans/scan-request.ts";
import { searchesForId } from "./id-filter.ts";
import { type IndexScan, locateChunks } from "./index-scan.ts";

/** Each window visits every span, so there are few, and each is many times as long as the last. */
const GROWTH = 8;
const MIN_FIRST_FRACTION = 1 / GROWTH ** 4;
const MAX_FRACTION = 1 / 4;
const MIN_INDEXED_FRACTION = 7 / 8;
/** The first window assumes that a filter accepts one of this many lines. */
const LINES_PER_MATCH = 32;
/** A shortened window has this many times the limit, since some matches may turn out to be duplicates. */
const MATCHES_PER_WANTED_LINE = 9 / 8;

/** Searches the index for the rows that the targets have in a window. */
export type SearchWindow = (targets: readonly ScanTarget[]) => Promise<void>;

interface TimeWindow extends ScanRequest {
  from: bigint;
  through: bigint;
  /** Set until the first of its rows is read. The rest of a shortened window is read whole. */
  mayShorten: boolean;
}

export function toBounds({ from, through }: ScanRequest): ScanBounds {
  return { low: from, high: through - 1n };
}

async function searchAndShorten(
  index: IndexScan,
  window: TimeWindow,
  targets: readonly ScanTarget[],
): Promise<void> {
  if (!window.mayShorten) return await index.run(targets, toBounds(window));
  window.mayShorten = false;
  const { from, through } = window;
  await index.run(targets, toBounds(window), (matchTimesMs) => {
    shortenWindow(window, matchTimesMs);
    // The ordered scan would guess from these counts that it needs only some of the spans.
    if (window.from > from || window.through < through)
      for (const target of targets) target.selectedRows = 0;
    return toBounds(window);
  });
}

/** Ends a window after enough of these matches. `readTimeWindows` goes on with its rest if need be. */
function shortenWindow(window: TimeWindow, matchTimesMs: readonly number[]): void {
  const count = Math.ceil(MATCHES_PER_WANTED_LINE * window.limit!);
  if (matchTimesMs.length <= count) return;
  const sorted = Float64Array.from(matchTimesMs).sort();
  if (window.direction === "forward")
    window.through = minBigInt(window.through, msToNs(sorted[count - 1]!) + 1n);
  else window.from = maxBigInt(window.from, startOfMs(sorted.at(-count)!));
}

/** Returns the windows in the order of the scan, or undefined if the range is best read whole. */
export async function planTimeWindows(
  spans: readonly SourceSpan[],
  request: ScanRequest,
  context: ScanContext,
): Promise<ScanRequest[] | undefined> {
  const { consumer, cutoff, limit, byStream } = request;
  const { timeWindows } = FAST_PATHS;
  const { minChunks, minBytes, minStoredChunks } = timeWindows.thresholds;
  if (!consumer || !cutoff || !limit || byStream || searchesForId(consumer)) return undefined;
  // A remote span can be opened only once.
  if (!timeWindows.isEnabled || spans.some(({ span }) => span!.kind === "remote")) return undefined;
  const recent = spans.filter(({ span }) => span!.kind === "memory" && span!.indexed);
  const lines = measureLines(recent, request);
  const hasManyRecent = lines.chunks > 0 && (lines.chunks >= minChunks || lines.bytes >= minBytes);
  let windows = hasManyRecent ? divideRange(lines, request) : undefined;
  if (windows === undefined && spans.length >= minStoredChunks) {
    windows = divideRange(measureLines(spans, request), request);
    const first = spans.filter(({ span }) => windows && overlapsWindow(span!, windows[0]!));
    if (first.length < minStoredChunks) return undefined;
    // A chunk without an index segment would be fetched again for each window.
    await locateChunks(first, context);
    if (first.filter(({ chunk }) => chunk).length < MIN_INDEXED_FRACTION * first.length)
      return undefined;
  }
  return windows && timeWindows.take() ? windows : undefined;
}

function divideRange(
  lines: ReturnType<typeof measureLines>,
  request: ScanRequest,
): ScanRequest[] | undefined {
  const { consumer, limit, direction } = request;
  const { bytesPerLine } = FAST_PATHS.timeWindows.thresholds;
  const wantedBytes = limit! * bytesPerLine * (consumer!.hasFilter ? LINES_PER_MATCH : 1);
  let fraction = Math.max(MIN_FIRST_FRACTION, wantedBytes / lines.bytes);
  if (!(fraction <= MAX_FRACTION)) return undefined;
  const windows: ScanRequest[] = [];
  let { from, through } = request;
  for (; fraction <= MAX_FRACTION; fraction *= GROWTH) {
    const length = BigInt(Math.floor(fraction * Number(lines.through - lines.from)));
    if (direction === "forward") {
      windows.push({ ...request, from, through: lines.from + length });
      from = lines.from + length;
    } else {
      windows.push({ ...request, from: lines.through - length, through });
      through = lines.through - length;
    }
  }
  windows.push({ ...request, from, through });
  return windows.filter((window) => window.from < window.through);
}

function measureLines(spans: readonly SourceSpan[], request: ScanRequest) {
  const lines = { chunks: 0, bytes: 0, from: request.through, through: request.from };
  for (const input of spans) {
    const span = input.span!;
    if (!overlapsWindow(span, request)) continue;
    lines.chunks++;
    const from = maxBigInt(input.neededFrom ?? span.minTime, request.from);
    const through = minBigInt(span.maxTime + 1n, request.through);
    lines.bytes += estimateBytesWithin(span, { from, through });
    lines.from = minBigInt(lines.from, from);
    lines.through = maxBigInt(lines.through, through);
  }
  return lines;
}

/** Joins the scans of the windows into one. `read` may change the spans that it is given. */
export async function* readTimeWindows(
  spans: readonly SourceSpan[],
  windows: readonly ScanRequest[],
  index: IndexScan,
  read: (
    spans: SourceSpan[],
    window: ScanRequest,
    search: SearchWindow,
  ) => AsyncIterable<ScannedBlock>,
): AsyncGenerator<ScannedBlock> {
  index.clipByTime();
  const queue = windows.map((window): TimeWindow => ({ ...window, mayShorten: true }));
  for (let window = queue.shift(); window !== undefined; window = queue.shift()) {
    const { from, through } = window;
    const isForward = window.direction === "forward";
    const start = isForward ? window.from : window.through - 1n;
    // This lets the consumer emit the rows of the previous window, and stop if they are enough.
    yield { stream: spans[0]!.stream, block: EMPTY_BLOCK, watermark: start };
    const inputs = spans
      .filter(
        ({ span, neededFrom = from }) =>
          neededFrom < through && overlapsWindow(span!, { from, through }),
      )
      .map(({ stream, span, age, chunk, neededFrom }) => ({
        stream,
        span,
        age,
        chunk,
        neededFrom,
      }));
    const search = searchAndShorten.bind(undefined, index, window);
    for await (const { stream, block, watermark } of read(inputs, window, search)) {
      const { first, end } = rowsWithin(block, window.from, window.through);
      if (first === end) continue;
      // Blocks are ordered by their start before they were clipped.
      const position = watermark ?? block.times[isForward ? 0 : block.rows - 1]!;
      yield {
        stream,
        block: end - first === block.rows ? block : sliceRows(block, first, end),
        watermark: isForward ? maxBigInt(position, start) : minBigInt(position, start),
      };
    }
    if (window.from > from) queue.unshift({ ...window, from, through: window.from });
    if (window.through < through) queue.unshift({ ...window, from: window.through, through });
  }
}

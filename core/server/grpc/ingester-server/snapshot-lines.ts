/**
 * Sends the lines of a snapshot that pass a query's pipeline: the first ones of all streams in time
 * order (a page), or those of single windows.
 */

import type { SizedStreamWindow } from "../../../cluster/rpc/snapshot.ts";
import { encodeWindows, MESSAGE_BYTES } from "../../../cluster/rpc/snapshot.ts";
import { encodeColumns } from "../../../ingest/codec/push-columns.ts";
import { type MemoryReservation, unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import type { Block, StreamBlock, StreamId } from "../../../model/block.ts";
import { type BlockRow, buildBlock, readRowMetadata } from "../../../model/build-block.ts";
import type { PushStream } from "../../../model/push.ts";
import { newScanStats } from "../../../model/stats.ts";
import type {
  BlockHandle,
  Select,
  Span,
  SpanBounds,
  StreamSpans,
  StreamWindow,
} from "../../../ports/log-source.ts";
import { deriveMemorySpan } from "../../../ports/log-source.ts";
import type { Direction } from "../../../ports/query-service.ts";
import { type RowItems, readOrderedRows } from "../../../query/engine/lines/ordered-rows.ts";
import { groupingForLabels } from "../../../query/engine/lines/unordered-rows.ts";
import { LinePipeline } from "../../../query/engine/operators/pipeline.ts";
import { planLogScan } from "../../../query/engine/plan/physical.ts";
import type { PartialResultCache } from "../../../query/engine/scan/partial-results.ts";
import type { PushdownOptions } from "../../../query/engine/scan/pushdown-server.ts";
import { SourceScanner } from "../../../query/engine/scan/scanner.ts";
import { clipBlock, estimateBytesWithin } from "../../../query/engine/spans/scan-order.ts";
import { clipWindow, coverBlocks, type SizedWindow } from "../../../query/remote/windows.ts";
import { narrowByIndex, openWindows, readBlocks, splitRowsByMessageSize, toRange } from "./rows.ts";
import type { IngesterQueryDeps } from "./scope.ts";

type Deps = IngesterQueryDeps & Pick<PushdownOptions, "workers" | "memory">;

interface LineScan {
  readonly select: Select & { readonly signal: AbortSignal };
  readonly log: LogExpr;
  readonly direction: Direction;
}

interface Page extends Pick<Select, "from" | "through"> {
  /** 0 is no limit. */
  readonly limit: number;
  readonly maxBytes: number;
  /** Lets a repeated query scan only what has changed. */
  readonly cache?: PartialResultCache | undefined;
}

interface LinesResponse {
  readonly rows?: Uint8Array;
  readonly unsent?: Uint8Array;
  readonly isLast?: boolean;
}

type GetStream = (window: StreamWindow) => StreamSpans;

interface PageRows {
  readonly byPosition: ReadonlyMap<number, readonly PageRow[]>;
  /** Set if lines remain from this time on. `isFull` if the page has reached `maxBytes`. */
  readonly end: { readonly time: bigint; readonly isFull: boolean } | undefined;
}

/** A page ends between two timestamps, so it reads this many lines past its limit to find one. */
const SPARE_LINES = 32;
const ROW_OVERHEAD_BYTES = 100;
const UNSENT_PER_MESSAGE = 8000;
/** Rows are sent as they are stored, and the querier computes their labels. */
const NO_LABELS = groupingForLabels([]);

export class SnapshotLines {
  readonly #scan: LineScan;
  readonly #deps: Deps;
  readonly #pacer: Pacer;
  /** The spans of the fetched streams, without the rows that the index rules out. */
  readonly #narrowed = new Map<StreamId, readonly Span[]>();
  #fetchPipeline: LinePipeline | undefined;

  constructor(scan: LineScan, deps: Deps) {
    this.#scan = scan;
    this.#deps = deps;
    this.#pacer = new Pacer(deps.clock, scan.select.signal);
  }

  /** Runs the same ordered scan as a single process does. */
  async readPage(
    windows: readonly StreamWindow[],
    getStream: GetStream,
    page: Page,
  ): Promise<PageRows> {
    const { memory } = this.#deps;
    const streams = windows.map((window) => clipStream(getStream(window), window, page));
    const read = (reservation: MemoryReservation) => this.#readRows(streams, page, reservation);
    const { rows, end } = await (memory?.runPart(read, this.#scan.select.signal) ??
      read(unlimitedMemory()));
    const byStream = new Map<StreamId, PageRow[]>();
    if (this.#scan.direction === "backward") rows.reverse();
    for (const row of rows)
      if (row.time !== end?.time) byStream.getOrInsertComputed(row.stream, () => []).push(row);
    const byPosition = new Map<number, PageRow[]>();
    for (let index = 0; byStream.size > 0 && index < windows.length; index++) {
      const { stream } = streams[index]!;
      const streamRows = byStream.get(stream);
      if (streamRows === undefined) continue;
      byStream.delete(stream);
      byPosition.set(windows[index]!.stream, streamRows);
    }
    return { byPosition, end };
  }

  /**
   * Sends each window's rows, block by block in the scan's direction. Once a window has reached
   * `maxBytes`, its remaining blocks are only listed.
   */
  async *fetch(
    windows: readonly StreamWindow[],
    getStream: GetStream,
    maxBytes: number,
  ): AsyncGenerator<LinesResponse> {
    const { select, log, direction } = this.#scan;
    const streams = windows.map(getStream);
    await this.#narrow(streams);
    const context = { ...this.#deps, signal: select.signal };
    this.#fetchPipeline ??= new LinePipeline(log, context, NO_LABELS);
    const batch = new RowBatch();
    const unsent: SizedStreamWindow[] = [];
    const narrowed = windows.map(({ minTime, maxTime }, index) => {
      const { stream } = streams[index]!;
      return { index, stream, spans: this.#narrowed.get(stream)!, minTime, maxTime };
    });
    for await (const [window, handles] of openWindows(narrowed)) {
      const { index, stream } = window;
      const pieces = maxBytes === 0 ? [window] : listPieces(handles, window);
      if (direction === "backward") pieces.reverse();
      const bytesBefore = batch.totalBytes;
      for (const piece of pieces) {
        if (maxBytes > 0 && batch.totalBytes - bytesBefore >= maxBytes) {
          unsent.push({ ...piece, stream: index });
          continue;
        }
        for await (const { block, range } of readBlocks(handles, piece, this.#pacer)) {
          const passed = await this.#fetchPipeline.run({ stream, block }, range);
          yield* batch.add(index, block, passed.rows.slice());
        }
      }
      while (unsent.length >= UNSENT_PER_MESSAGE)
        yield { unsent: encodeWindows(unsent.splice(0, UNSENT_PER_MESSAGE)) };
    }
    yield { ...batch.take(), unsent: encodeWindows(unsent), isLast: true };
  }

  /** `end` is the timestamp of the last row, unless there are no more. */
  async #readRows(streams: StreamSpans[], page: Page, memory: MemoryReservation) {
    const { select, log, direction } = this.#scan;
    const { clock, workers } = this.#deps;
    const { tenant, matchers, signal } = select;
    const { from, through, cache } = page;
    const source = { streams: async () => streams };
    const scanner = new SourceScanner(tenant, [source], { workers, cache });
    const context = { scanner, clock, signal, memory, stats: newScanStats() };
    const consumer = planLogScan(log);
    const limit = page.limit === 0 ? Infinity : page.limit + SPARE_LINES;
    const input = {
      pipeline: new LinePipeline(consumer.log, context, NO_LABELS),
      request: { matchers, from, through, direction, consumer },
      limit,
      budget: memory,
      context,
    };
    const rows: PageRow[] = [];
    let bytes = 0;
    for await (const batch of readOrderedRows(input, PAGE_ROWS)) {
      for (const row of batch) {
        rows.push(row);
        bytes += sizeOfRow(row);
        const isFull = bytes >= page.maxBytes;
        if (isFull || rows.length >= limit) return { rows, end: { time: row.time, isFull } };
      }
      memory.reserve(batch.reduce((sum, row) => sum + sizeOfRow(row), 0));
    }
    return { rows, end: undefined };
  }

  async #narrow(all: readonly StreamSpans[]): Promise<void> {
    const streams = [...new Set(all)].filter(({ stream }) => !this.#narrowed.has(stream));
    for (const { stream } of streams) this.#narrowed.set(stream, []);
    const { log, select } = this.#scan;
    for (const { stream, spans } of await narrowByIndex(streams, log, select, this.#deps))
      this.#narrowed.set(stream, spans);
  }
}

/** Returns the positions of the streams that have lines in the page, and its end. */
export function* sendPage({ byPosition, end }: PageRows) {
  const batch = new RowBatch();
  for (const [position, rows] of byPosition)
    yield* batch.add(position, buildBlock(rows), Uint32Array.from(rows.keys()));
  if (byPosition.size > 0) yield batch.take();
  return { positions: new Set(byPosition.keys()), end };
}

/** Returns disjoint windows of about one block each, which cover the lines within a window. */
function listPieces(handles: readonly BlockHandle[], window: SpanBounds): SizedWindow[] {
  return coverBlocks(
    handles.flatMap(
      ({ minTime, maxTime, bytes }) =>
        clipWindow({ minTime, maxTime, lineBytes: bytes }, window) ?? [],
    ),
  );
}

/** A span that the window cuts within the page's range loses its index. */
function clipStream(
  whole: StreamSpans,
  window: StreamWindow,
  { from, through }: Page,
): StreamSpans {
  if (window.minTime <= from && window.maxTime >= through - 1n) return whole;
  const spans = whole.spans.flatMap((span) => {
    const minTime = maxBigInt(span.minTime, window.minTime);
    const maxTime = minBigInt(span.maxTime, window.maxTime);
    if (minTime > maxTime || span.kind !== "memory") return [];
    if (
      minTime <= maxBigInt(span.minTime, from) &&
      maxTime >= minBigInt(span.maxTime, through - 1n)
    )
      return [span];
    const open = async () =>
      (await span.open(window)).flatMap((handle) => clipBlock(handle, window));
    const bytes = Math.ceil(estimateBytesWithin(span, toRange(window)));
    const sizes = { bytes: Math.min(span.bytes, bytes), lineBytes: bytes };
    return [deriveMemorySpan(span, { minTime, maxTime, ...sizes, open, data: undefined })];
  });
  return { stream: whole.stream, spans };
}

/** A row that no longer depends on its block. */
interface PageRow extends BlockRow {
  readonly stream: StreamId;
}

const PAGE_ROWS: RowItems<PageRow> = {
  take: copyRow,
  size: sizeOfRow,
  retainedSize: (row) => 2 * (ROW_OVERHEAD_BYTES + sizeOfRow(row)) - row.text.length,
};

function copyRow(matched: MatchedRows, index: number, { stream, block }: StreamBlock): PageRow {
  const row = matched.rows[index]!;
  const text = block.text.slice(block.starts[row]!, block.ends[row]!);
  return { stream, time: block.times[row]!, text, metadata: readRowMetadata(block, row) };
}

function sizeOfRow({ text, metadata }: PageRow): number {
  let bytes = ROW_OVERHEAD_BYTES + text.length;
  for (const [name, value] of metadata) bytes += name.length + value.length;
  return bytes;
}

/** Collects rows into messages. */
class RowBatch {
  totalBytes = 0;
  readonly #streams: PushStream[] = [];
  #bytes = 0;

  *add(position: number, block: Block, selection: Uint32Array): Generator<LinesResponse> {
    for (const { rows, bytes } of splitRowsByMessageSize(block, selection)) {
      if (this.#bytes > 0 && this.#bytes + bytes > MESSAGE_BYTES) yield this.take();
      this.#streams.push({ labels: [], labelText: `${position}`, rows });
      this.#bytes += bytes;
      this.totalBytes += bytes;
    }
  }

  take(): LinesResponse {
    this.#bytes = 0;
    return { rows: encodeColumns(this.#streams.splice(0)) };
  }
}

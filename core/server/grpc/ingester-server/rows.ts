/**
 * A faster implementation of the ingester's `Query` gRPC method, used when the caller is a lokits
 * querier. Such queriers sort and deduplicate lines themselves, so matching rows are sent unsorted
 * and without being decoded to strings. The message format is the same as Loki's.
 *
 * A stream's data is a list of spans (here, in-memory chunks). A span consists of blocks, which
 * store rows (log entries) column by column.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { QUERY_REQUEST } from "../../../cluster/rpc/logproto.ts";
import { MESSAGE_BYTES } from "../../../cluster/rpc/snapshot.ts";
import { encodePush } from "../../../ingest/codec/encode-proto.ts";
import type { MessageOf } from "../../../lib/bytes/proto-message.ts";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { PushStream } from "../../../model/push.ts";
import { newScanStats } from "../../../model/stats.ts";
import type {
  BlockHandle,
  Select,
  Span,
  SpanBounds,
  StreamSpans,
} from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import { LinePipeline } from "../../../query/engine/operators/pipeline.ts";
import { decodeMessage } from "../../../query/engine/plan/message.ts";
import { planLogScan } from "../../../query/engine/plan/physical.ts";
import { IndexScan } from "../../../query/engine/scan/index-scan.ts";
import {
  estimateBytesWithin,
  listSpans,
  overlapsWindow,
} from "../../../query/engine/spans/scan-order.ts";
import { UNMERGED_LABELS_MARKER } from "../../../query/remote/response-streams.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { pickRows } from "../../../storage/chunk/sort.ts";
import { createSourceRestrictor, type IngesterQueryDeps } from "./scope.ts";

/** The encoding overhead of an entry, and of a metadata name or value. */
const ENTRY_OVERHEAD_BYTES = 20;
const SYMBOL_OVERHEAD_BYTES = 3;
/** The windows that are open at once take less memory than one full chunk, unless the last is larger. */
const MAX_OPEN_BYTES = 4 << 20;
const OPEN_SPAN_BYTES = 1024;

/**
 * Yields encoded response messages with the rows that pass the query's pipeline. If the querier
 * runs the same release, its serialized query (`request.reader`) is used; otherwise the pipeline is
 * parsed from `request.selector`.
 */
export async function* serveRows(
  request: MessageOf<typeof QUERY_REQUEST>,
  call: ServerCallContext,
  deps: IngesterQueryDeps & { readonly release: string | undefined },
): AsyncGenerator<Uint8Array> {
  const { selector, reader, start: from = 0n, end: through = 0n } = request;
  const { signal } = call;
  const parsed = parseLogQuery(selector);
  const hasPlan = reader !== undefined && reader.release === deps.release;
  const expr = hasPlan ? decodeMessage<LogExpr>(reader.log) : parsed;
  const pipeline = new LinePipeline(expr, { ...deps, signal });
  const pacer = new Pacer(deps.clock, signal);
  const source = createSourceRestrictor(request, call, deps)(deps.source);
  const select = { tenant: getCallTenant(call), matchers: parsed.matchers, from, through, signal };
  const batch: PushStream[] = [];
  let batchBytes = 0;
  const streams = await narrowByIndex(await source.streams(select), expr, select, deps);
  const bounds = { minTime: from, maxTime: through - 1n };
  const windows = streams.map(({ stream, spans }) => ({ stream, spans, ...bounds }));
  for await (const [{ stream }, handles] of openWindows(windows)) {
    for await (const { block, range } of readBlocks(handles, bounds, pacer)) {
      const passed = await pipeline.run({ stream, block }, range);
      for (const { rows, bytes } of splitRowsByMessageSize(block, passed.rows.slice())) {
        if (batchBytes > 0 && batchBytes + bytes > MESSAGE_BYTES) {
          yield encodePush(batch.splice(0));
          batchBytes = 0;
        }
        const labelText = printLabels(stream.labels) + UNMERGED_LABELS_MARKER;
        batch.push({ labels: stream.labels, labelText, rows });
        batchBytes += labelText.length + bytes;
      }
    }
  }
  if (batch.length > 0) yield encodePush(batch);
}

/** Cuts the streams down to the rows that the in-memory index cannot rule out. */
export async function narrowByIndex(
  streams: StreamSpans[],
  expr: LogExpr,
  { from, through, signal }: Select & { readonly signal: AbortSignal },
  { clock }: IngesterQueryDeps,
): Promise<StreamSpans[]> {
  const consumer = planLogScan(expr);
  if (!consumer.hasFilter) return streams;
  const targets = listSpans([streams]);
  const index = new IndexScan([consumer], [], {
    clock,
    signal,
    stats: newScanStats(),
    memory: unlimitedMemory(),
  });
  await index.run(targets, { low: from, high: through - 1n });
  const narrowed = new Map<StreamId, Span[]>();
  for (const { stream, span } of targets)
    if (span !== undefined) narrowed.getOrInsertComputed(stream, () => []).push(span);
  return Array.from(narrowed, ([stream, spans]) => ({ stream, spans }));
}

/**
 * Yields each window with the blocks of its spans. An ingester's chunks share frames, so many small
 * windows are opened together.
 */
export async function* openWindows<Window extends SpanBounds & Pick<StreamSpans, "spans">>(
  windows: readonly Window[],
): AsyncGenerator<[Window, BlockHandle[]]> {
  for (let next = 0; next < windows.length;) {
    const opening: Promise<[Window, BlockHandle[]]>[] = [];
    for (let bytes = 0; bytes < MAX_OPEN_BYTES && next < windows.length; next++) {
      const window = windows[next]!;
      const range = toRange(window);
      const spans = window.spans.filter((span) => overlapsWindow(span, range));
      for (const span of spans) bytes += OPEN_SPAN_BYTES + estimateBytesWithin(span, range);
      const blocks = spans.map((span) =>
        span.kind === "memory" ? span.open(window) : span.open(),
      );
      opening.push(Promise.all(blocks).then((lists) => [window, lists.flat()]));
    }
    yield* await Promise.all(opening);
  }
}

/** Yields each block that overlaps the bounds, together with the block's rows within them. */
export async function* readBlocks(
  handles: readonly BlockHandle[],
  bounds: SpanBounds,
  pacer: Pacer,
) {
  const range = toRange(bounds);
  for (const handle of handles.filter((candidate) => overlapsWindow(candidate, range))) {
    await pacer.step();
    const block = await handle.read();
    yield { block, range: rowsWithin(block, range.from, range.through) };
  }
}

export function toRange({ minTime, maxTime }: SpanBounds): Pick<Select, "from" | "through"> {
  return { from: minTime, through: maxTime + 1n };
}

/** Splits the selected rows into blocks that each fill about one gRPC message. */
export function* splitRowsByMessageSize(block: Block, selection: Uint32Array) {
  for (let first = 0, end = 0; first < selection.length; first = end) {
    let bytes = 0;
    while (end < selection.length && bytes < MESSAGE_BYTES)
      bytes += estimateRowBytes(block, selection[end++]!);
    yield { rows: pickRows(block, selection.subarray(first, end)), bytes };
  }
}

/**
 * Estimates a row's encoded size. The row's metadata pairs are those from `pairStarts[row]` up to
 * `pairStarts[row + 1]`; each is two indexes into `symbols`, for the name and the value.
 */
function estimateRowBytes({ starts, ends, metadata }: Block, row: number): number {
  let bytes = ENTRY_OVERHEAD_BYTES + ends[row]! - starts[row]!;
  if (metadata === undefined) return bytes;
  const { symbols, pairStarts, pairs } = metadata;
  for (let index = 2 * pairStarts[row]!; index < 2 * pairStarts[row + 1]!; index++)
    bytes += SYMBOL_OVERHEAD_BYTES + (symbols[pairs[index]!]?.length ?? 0);
  return bytes;
}

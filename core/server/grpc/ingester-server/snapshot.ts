/**
 * The ingester's handler for the snapshot call (see core/cluster/rpc/snapshot.ts), which lets a
 * querier push a metric query down to the ingesters without counting replicated lines twice.
 *
 * The ingester takes a snapshot of its in-memory lines and first sends their digests: sums of entry
 * hashes per fixed-width time cell. By comparing digests, the querier learns which lines other
 * replicas or stored chunks also have. It then requests windows (time ranges of single streams),
 * and the ingester returns either their partial aggregate or their rows.
 *
 * A querier that needs only lines gets a list of windows instead of the digests.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { MessageInit, MessageOf } from "../../../cluster/rpc/message.ts";
import {
  KEEPALIVE_INTERVAL_MS,
  MESSAGE_BYTES,
  type SNAPSHOT_REQUEST,
  type SNAPSHOT_RESPONSE,
  type SNAPSHOT_SPAN,
} from "../../../cluster/rpc/snapshot.ts";
import { encodePush } from "../../../ingest/codec/encode-proto.ts";
import { BufferLease } from "../../../lib/bytes/buffer-pool.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { type Digests, mergeDigests } from "../../../model/digests.ts";
import { BadRequest, Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { InMemoryBlock, Span, StreamWindow } from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import {
  aggregateWindows,
  type PushdownOptions,
} from "../../../query/engine/exchange/pushdown-server.ts";
import { LinePipeline } from "../../../query/engine/operators/pipeline.ts";
import { decodeMessage } from "../../../query/engine/plan/message.ts";
import { BlockDecoder } from "../../../query/engine/scan/block-decoder.ts";
import type { PartialResultRegion } from "../../../query/engine/scan/partial-results.ts";
import { type ScanBounds, widenToWholeMs } from "../../../query/engine/scan/scan-order.ts";
import { clipWindow, coverBlocks, type SizedWindow } from "../../../query/remote/windows.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { sliceRows } from "../../../storage/chunk/replicas.ts";
import { computeDigests, encodeDigests } from "../../../storage/segment/digests.ts";
import { inShards } from "../../../storage/store/index/shard.ts";
import { openSpan } from "../../../storage/store/open-span.ts";
import { narrowByIndex, readBlocks, splitRowsByMessageSize } from "./rows.ts";
import type { IngesterQueryDeps } from "./scope.ts";

type Request = MessageOf<typeof SNAPSHOT_REQUEST>;
type SpanMessage = MessageInit<typeof SNAPSHOT_SPAN>;
type Response = MessageInit<typeof SNAPSHOT_RESPONSE>;

export interface SnapshotOptions extends Pick<PushdownOptions, "workers" | "memory"> {
  readonly release: string;
  readonly codecs: Codecs;
  readonly partialResults?: PartialResultRegion;
}

interface Snapshot extends PushdownOptions {
  /**
   * The query's time range, extended to whole milliseconds like the querier's windows. Both ends
   * are inclusive.
   */
  readonly bounds: ScanBounds;
  readonly pacer: Pacer;
  readonly decoder: BlockDecoder;
  /** Selects the rows to send. */
  readonly pipeline: LinePipeline;
  readonly linesOnly: boolean;
}

/**
 * A run: consecutive blocks of a stream whose digests are merged and sent together. The protocol
 * calls this a span.
 */
interface BlockRun {
  minTime: bigint;
  maxTime: bigint;
  lineBytes: number;
  readonly digests: Digests[];
  /** The stored chunk that also holds these blocks, if they have been flushed. */
  readonly storedAs: ChunkRef | undefined;
}

/**
 * Size limits of a run. When the querier cannot match a run's digests, it fetches all of the run's
 * lines at once.
 */
const MAX_RUN_BYTES = 4 << 20;
const MAX_RUN_BLOCKS = 64;
/**
 * The maximum ratio between the digest cell widths in one run. Otherwise a burst of lines would be
 * merged into the coarse cells of a quiet period.
 */
const MAX_CELL_WIDTH_RATIO = 4;
/** The encoded size of a span without its digests. */
const SPAN_OVERHEAD_BYTES = 50;

/**
 * A request may have this many windows, plus `WINDOWS_PER_STREAM` for each stream. A querier that
 * needs more runs its query without pushdown.
 */
const BASE_WINDOW_LIMIT = 100_000;
const WINDOWS_PER_STREAM = 32;

/** Caches the digests of sealed blocks, keyed by the block's immutable bytes. */
const sealedDigests = new WeakMap<Uint8Array, Digests>();

/**
 * Serves one bidirectional call. The first message (`opening`) selects the streams, and is answered
 * with their digests. Each later request lists windows in one or more messages. `isLast` marks the
 * final message of a request or response.
 */
export async function* serveSnapshot(
  requests: AsyncGenerator<Request>,
  call: ServerCallContext,
  deps: IngesterQueryDeps & SnapshotOptions,
): AsyncGenerator<Response> {
  const opening: Request["opening"] = (await requests.next()).value?.opening;
  if (opening?.release !== deps.release)
    throw new BadRequest(`this ingester runs release ${deps.release}, not ${opening?.release}`);
  const { signal } = call;
  const tenant = getCallTenant(call);
  const { linesOnly, log } = opening;
  const parsed = parseLogQuery(opening.selector);
  const expr = log.length > 0 ? decodeMessage<LogExpr>(log) : parsed;
  const pipeline = new LinePipeline(expr, { ...deps, signal });
  const bounds = widenToWholeMs({ low: opening.from, high: opening.through - 1n });
  const maxMemoryBytes = deps.limits.forTenant(tenant).maxQueryMemoryBytes;
  const pacer = new Pacer(deps.clock, signal);
  const decoder = new BlockDecoder(deps, []);
  const lease = new BufferLease();
  try {
    const select = {
      tenant,
      matchers: parsed.matchers,
      from: bounds.low,
      through: bounds.high + 1n,
      signal,
      lease,
    };
    let streams = await inShards(deps.source, opening.shards).streams(select);
    if (linesOnly) streams = await narrowByIndex(streams, expr, select, deps);
    const scope = JSON.stringify(["pushdown", tenant, opening.shards]);
    const cache = deps.partialResults && { region: deps.partialResults, scope };
    const snapshot = {
      ...deps,
      streams,
      cache,
      signal,
      maxMemoryBytes,
      bounds,
      pacer,
      decoder,
      pipeline,
      linesOnly,
    };
    yield* describeStreams(snapshot);
    const windows: StreamWindow[] = [];
    for await (const request of requests) {
      checkWindows(request.windows, windows.length, streams.length);
      for (const window of request.windows) windows.push(window);
      if (!request.isLast) continue;
      yield* withKeepalives(respond(request.work, windows.splice(0), snapshot), deps.clock);
      yield { isLast: true };
    }
  } finally {
    lease.end();
  }
}

function checkWindows(
  windows: readonly StreamWindow[],
  receivedCount: number,
  streamCount: number,
): void {
  const max = BASE_WINDOW_LIMIT + WINDOWS_PER_STREAM * streamCount;
  if (receivedCount + windows.length > max)
    throw new BadRequest(`a snapshot request has more than ${max} windows`);
  const unknown = windows.find(({ stream }) => stream >= streamCount);
  if (unknown !== undefined)
    throw new BadRequest(`a window refers to stream ${unknown.stream} of ${streamCount}`);
}

/** Sends the partial aggregate of the windows if there is a plan, and their rows otherwise. */
async function* respond(
  plan: Uint8Array,
  windows: readonly StreamWindow[],
  snapshot: Snapshot,
): AsyncGenerator<Response> {
  if (plan.length > 0) {
    const result = await aggregateWindows(plan, windows, snapshot);
    for (let offset = 0; offset < result.length; offset += MESSAGE_BYTES)
      yield { result: result.subarray(offset, offset + MESSAGE_BYTES) };
    return;
  }
  const { streams, pacer, pipeline } = snapshot;
  for (const [window, { stream: streamIndex, minTime, maxTime }] of windows.entries()) {
    const { stream, spans } = streams[streamIndex]!;
    const bounds = { from: minTime, through: maxTime + 1n };
    for await (const { block, range } of readBlocks(spans, bounds, pacer)) {
      const passed = await pipeline.run({ stream, block }, range);
      // The labels are left empty, because the window's index already identifies the stream.
      for (const { rows } of splitRowsByMessageSize(block, passed.rows.slice()))
        yield { window, rows: encodePush([{ labels: [], labelText: "{}", rows }]) };
    }
  }
}

/** Inserts empty responses while the next one is not ready. */
async function* withKeepalives(responses: AsyncGenerator<Response>, clock: Clock) {
  let next = responses.next();
  while (true) {
    const ready = await waitAtMost({ clock, ms: KEEPALIVE_INTERVAL_MS }, next);
    if (ready?.done) return;
    yield ready?.value ?? {};
    if (ready !== undefined) next = responses.next();
  }
}

/** Sends the first response: each stream's labels, with its windows or the digests of its runs. */
async function* describeStreams(snapshot: Snapshot): AsyncGenerator<Response> {
  const streams = [];
  let bytes = 0;
  for (const { stream, spans: chunks } of snapshot.streams) {
    const labels = printLabels(stream.labels);
    const { spans, rows = 0 }: { spans: SpanMessage[]; rows?: number } = snapshot.linesOnly
      ? await listWindows(chunks, snapshot.bounds)
      : { spans: (await groupBlocksIntoRuns(chunks, snapshot)).map(toSpanMessage) };
    streams.push({ labels, spans, rows });
    bytes += labels.length;
    for (const { digests } of spans) bytes += SPAN_OVERHEAD_BYTES + (digests?.length ?? 0);
    await snapshot.pacer.step();
    if (bytes < MESSAGE_BYTES) continue;
    yield { streams: streams.splice(0) };
    bytes = 0;
  }
  yield { streams, isLast: true };
}

/** Returns disjoint windows that cover the chunks' lines within the bounds. */
async function listWindows(chunks: readonly Span[], { low, high }: ScanBounds) {
  const blocks: SizedWindow[] = [];
  let totalRows = 0;
  for (const chunk of chunks)
    for (const { minTime, maxTime, rows, bytes: lineBytes } of await chunk.open()) {
      const part = clipWindow({ minTime, maxTime, lineBytes }, { minTime: low, maxTime: high });
      if (part === undefined) continue;
      blocks.push(part);
      totalRows += rows;
    }
  return { spans: coverBlocks(blocks), rows: totalRows };
}

function toSpanMessage({ storedAs, digests, ...run }: BlockRun) {
  return {
    ...run,
    digests: encodeDigests(mergeDigests(digests)),
    storedAs: storedAs && {
      from: storedAs.fromMs,
      through: storedAs.throughMs,
      checksum: storedAs.checksum,
    },
  };
}

async function groupBlocksIntoRuns(
  chunks: readonly Span[],
  snapshot: Snapshot,
): Promise<BlockRun[]> {
  const runs: BlockRun[] = [];
  for (const chunk of chunks) {
    const data = chunk.kind === "memory" ? await chunk.data?.() : undefined;
    if (chunk.kind !== "memory" || data?.kind !== "held")
      throw new Unavailable("these lines are not in memory");
    const { storedAs } = chunk;
    for (const block of data.blocks) {
      const digests = await getBlockDigests(block, snapshot);
      if (digests === undefined) continue;
      const { low: minTime, high: maxTime } = widenToWholeMs({
        low: block.minTime,
        high: block.maxTime,
      });
      const next = { minTime, maxTime, lineBytes: block.bytes, digests: [digests], storedAs };
      if (runs.length === 0 || !tryAppend(runs.at(-1)!, next)) runs.push(next);
    }
  }
  return runs;
}

/**
 * Extends `run` with `next` in place. Returns false, leaving `run` unchanged, if they must stay
 * separate.
 */
function tryAppend(run: BlockRun, next: BlockRun): boolean {
  if (run.storedAs !== next.storedAs || run.digests.length >= MAX_RUN_BLOCKS) return false;
  if (run.lineBytes + next.lineBytes > MAX_RUN_BYTES) return false;
  const widths = [...run.digests, ...next.digests].map(({ widthMs }) => widthMs);
  if (Math.max(...widths) > MAX_CELL_WIDTH_RATIO * Math.min(...widths)) return false;
  // Do not merge across a long gap, because the merged digests would need cells for the whole gap.
  const maxGap = next.maxTime - next.minTime;
  if (next.minTime > run.maxTime + maxGap || next.maxTime < run.minTime - maxGap) return false;
  if (next.minTime < run.minTime) run.minTime = next.minTime;
  if (next.maxTime > run.maxTime) run.maxTime = next.maxTime;
  run.lineBytes += next.lineBytes;
  run.digests.push(...next.digests);
  return true;
}

/**
 * Returns a block's digests, or undefined if the block is outside the query's range. A sealed block
 * is digested whole and cached. The head block still changes, so only its rows within the range are
 * digested.
 */
async function getBlockDigests(memoryBlock: InMemoryBlock, { bounds, decoder, pacer }: Snapshot) {
  if (memoryBlock.maxTime < bounds.low || memoryBlock.minTime > bounds.high) return undefined;
  // Only sealed blocks are compressed, so the head block has no cache key.
  const cacheKey = "compressed" in memoryBlock.content ? memoryBlock.content.compressed : undefined;
  // Check the cache again after yielding, because concurrent subqueries often need the same blocks.
  if (!(cacheKey && sealedDigests.has(cacheKey))) await pacer.step();
  if (cacheKey && sealedDigests.has(cacheKey)) return sealedDigests.get(cacheKey);
  const [handle] = await openSpan({ kind: "held", blocks: [memoryBlock] }, decoder);
  const whole = await handle!.read();
  const { first, end } = rowsWithin(whole, bounds.low, bounds.high + 1n);
  const block = cacheKey ? whole : sliceRows(whole, first, end);
  if (block.rows === 0) return undefined;
  const digests = computeDigests([block]);
  if (digests === undefined) throw new Unavailable("a block covers too much time for digests");
  decoder.release(whole);
  if (cacheKey) sealedDigests.set(cacheKey, digests);
  return digests;
}

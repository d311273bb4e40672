/**
 * The ingester's side of rpc/snapshot.ts: its lines as they were when a metric query began. They are
 * described by digests, from which the querier sees what replicas and stored chunks have too.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { MessageInit, MessageOf } from "../../../cluster/rpc/message.ts";
import {
  KEEPALIVE_INTERVAL_MS,
  MESSAGE_BYTES,
  type SNAPSHOT_REQUEST,
  type SNAPSHOT_RESPONSE,
} from "../../../cluster/rpc/snapshot.ts";
import { encodePush } from "../../../ingest/codec/encode-proto.ts";
import { BufferLease } from "../../../lib/bytes/buffer-pool.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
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
import { BlockDecoder } from "../../../query/engine/scan/block-decoder.ts";
import { inWholeMs, type ScanBounds } from "../../../query/engine/scan/scan-order.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { sliceRows } from "../../../storage/chunk/replicas.ts";
import { identityOrder } from "../../../storage/chunk/sort.ts";
import { computeDigests, encodeDigests } from "../../../storage/segment/digests.ts";
import { inShards } from "../../../storage/store/index/shard.ts";
import { openSpan } from "../../../storage/store/open-span.ts";
import { cutRows, readBlocks } from "./rows.ts";
import type { IngesterQueryDeps } from "./scope.ts";

type Request = MessageOf<typeof SNAPSHOT_REQUEST>;
type Response = MessageInit<typeof SNAPSHOT_RESPONSE>;

export interface SnapshotOptions extends Pick<PushdownOptions, "workers" | "memory"> {
  readonly release: string;
  readonly codecs: Codecs;
}

interface Snapshot extends PushdownOptions {
  /** In whole milliseconds, like the querier's windows. */
  readonly bounds: ScanBounds;
  readonly pacer: Pacer;
  readonly decoder: BlockDecoder;
}

/** Consecutive blocks of a chunk, which become one span. */
interface Run {
  minTime: bigint;
  maxTime: bigint;
  lineBytes: number;
  readonly digests: Digests[];
  readonly storedAs: ChunkRef | undefined;
}

/** Where digests do not help, all lines of a run are fetched at once. */
const RUN_BYTES_MAX = 4 << 20;
const RUN_BLOCKS_MAX = 64;
/** The cells of a run have similar widths, so that a burst does not get those of a quiet hour. */
const WIDTH_RATIO_MAX = 4;
/** The encoded size of a span without its digests. */
const SPAN_BYTES = 50;

/** The windows of one request. A querier that needs more runs its query without pushdown. */
const WINDOWS_BASE = 100_000;
const WINDOWS_PER_STREAM = 32;

/** By the bytes of a sealed block, which never change. */
const sealedDigests = new WeakMap<Uint8Array, Digests>();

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
  const { matchers } = parseLogQuery(opening.selector);
  const bounds = inWholeMs({ low: opening.from, high: opening.through - 1n });
  const memoryBytesMax = deps.limits.of(tenant).maxQueryMemoryBytes;
  const pacer = new Pacer(deps.clock, signal);
  const decoder = new BlockDecoder(deps, []);
  const loan = new BufferLease();
  try {
    const select = { tenant, matchers, from: bounds.low, through: bounds.high + 1n, signal, loan };
    const streams = await inShards(deps.source, opening.shards).streams(select);
    const snapshot = { ...deps, streams, signal, memoryBytesMax, bounds, pacer, decoder };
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
    loan.end();
  }
}

function checkWindows(
  windows: readonly StreamWindow[],
  earlier: number,
  streamCount: number,
): void {
  const max = WINDOWS_BASE + WINDOWS_PER_STREAM * streamCount;
  if (earlier + windows.length > max)
    throw new BadRequest(`a snapshot request has more than ${max} windows`);
  const unknown = windows.find(({ stream }) => stream >= streamCount);
  if (unknown !== undefined)
    throw new BadRequest(`a window refers to stream ${unknown.stream} of ${streamCount}`);
}

/** The partial aggregation of the windows or, without a plan, their rows. */
async function* respond(
  plan: Uint8Array,
  windows: readonly StreamWindow[],
  snapshot: Snapshot,
): AsyncGenerator<Response> {
  if (plan.length > 0) {
    const result = await aggregateWindows(plan, windows, snapshot);
    for (let at = 0; at < result.length; at += MESSAGE_BYTES)
      yield { result: result.subarray(at, at + MESSAGE_BYTES) };
    return;
  }
  const { streams, pacer } = snapshot;
  for (const [window, { stream, minTime, maxTime }] of windows.entries()) {
    const bounds = { from: minTime, through: maxTime + 1n };
    for await (const { block, range } of readBlocks(streams[stream]!.spans, bounds, pacer)) {
      for (const { rows } of cutRows(block, identityOrder(range.end).subarray(range.first)))
        yield { window, rows: encodePush([{ labels: [], labelText: "{}", rows }]) };
    }
  }
}

/** Inserts empty responses while the next one is not ready. */
async function* withKeepalives(responses: AsyncGenerator<Response>, clock: Clock) {
  for (let next = responses.next(); ; ) {
    const ready = await waitAtMost({ clock, ms: KEEPALIVE_INTERVAL_MS }, next);
    if (ready?.done) return;
    yield ready?.value ?? {};
    if (ready !== undefined) next = responses.next();
  }
}

async function* describeStreams(snapshot: Snapshot): AsyncGenerator<Response> {
  const streams = [];
  let bytes = 0;
  for (const { stream, spans: chunks } of snapshot.streams) {
    const labels = printLabels(stream.labels);
    const spans = (await findRuns(chunks, snapshot)).map(({ storedAs: ref, ...run }) => ({
      ...run,
      digests: encodeDigests(mergeDigests(run.digests)),
      storedAs: ref && { from: ref.fromMs, through: ref.throughMs, checksum: ref.checksum },
    }));
    streams.push({ labels, spans });
    bytes += spans.reduce((sum, { digests }) => sum + SPAN_BYTES + digests.length, labels.length);
    await snapshot.pacer.step();
    if (bytes < MESSAGE_BYTES) continue;
    yield { streams: streams.splice(0) };
    bytes = 0;
  }
  yield { streams, isLast: true };
}

async function findRuns(chunks: readonly Span[], snapshot: Snapshot): Promise<Run[]> {
  const runs: Run[] = [];
  for (const chunk of chunks) {
    const data = chunk.kind === "memory" ? await chunk.data?.() : undefined;
    if (chunk.kind !== "memory" || data?.kind !== "held")
      throw new Unavailable("these lines are not in memory");
    const { storedAs } = chunk;
    for (const block of data.blocks) {
      const digests = await blockDigests(block, snapshot);
      if (digests === undefined) continue;
      const { low: minTime, high: maxTime } = inWholeMs({
        low: block.minTime,
        high: block.maxTime,
      });
      const next = { minTime, maxTime, lineBytes: block.bytes, digests: [digests], storedAs };
      if (runs.length === 0 || !tryAppend(runs.at(-1)!, next)) runs.push(next);
    }
  }
  return runs;
}

function tryAppend(run: Run, next: Run): boolean {
  if (run.storedAs !== next.storedAs || run.digests.length >= RUN_BLOCKS_MAX) return false;
  if (run.lineBytes + next.lineBytes > RUN_BYTES_MAX) return false;
  const widths = [...run.digests, ...next.digests].map(({ widthMs }) => widthMs);
  if (Math.max(...widths) > WIDTH_RATIO_MAX * Math.min(...widths)) return false;
  // A gap between them would get cells too.
  const gapMax = next.maxTime - next.minTime;
  if (next.minTime > run.maxTime + gapMax || next.maxTime < run.minTime - gapMax) return false;
  if (next.minTime < run.minTime) run.minTime = next.minTime;
  if (next.maxTime > run.maxTime) run.maxTime = next.maxTime;
  run.lineBytes += next.lineBytes;
  run.digests.push(...next.digests);
  return true;
}

/** Undefined without rows in bounds. A head block cannot be cached, so only those rows are digested. */
async function blockDigests(held: InMemoryBlock, { bounds, decoder, pacer }: Snapshot) {
  if (held.maxTime < bounds.low || held.minTime > bounds.high) return undefined;
  const key = "packed" in held.content ? held.content.packed : undefined;
  // Look again after yielding: the splits of one query want the same blocks.
  if (!(key && sealedDigests.has(key))) await pacer.step();
  if (key && sealedDigests.has(key)) return sealedDigests.get(key);
  const [handle] = await openSpan({ kind: "held", blocks: [held] }, decoder);
  const whole = await handle!.read();
  const { first, end } = rowsWithin(whole, bounds.low, bounds.high + 1n);
  const block = key ? whole : sliceRows(whole, first, end);
  if (block.rows === 0) return undefined;
  const digests = computeDigests([block]);
  if (digests === undefined) throw new Unavailable("a block covers too much time for digests");
  decoder.release(whole);
  if (key) sealedDigests.set(key, digests);
  return digests;
}

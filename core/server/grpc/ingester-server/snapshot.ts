/**
 * The ingester's handler for the snapshot call, through which a lokits querier runs its scan where
 * the lines are. core/cluster/rpc/snapshot.ts describes the messages, and
 * core/query/remote/read-snapshots.ts is the querier's side.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import type { MessageInit } from "../../../cluster/rpc/message.ts";
import {
  decodeWindows,
  encodeFlushed,
  encodeStreams,
  encodeSummaries,
  FLUSHED_BYTES,
  KEEPALIVE_INTERVAL_MS,
  MESSAGE_BYTES,
  type SNAPSHOT_RESPONSE,
  type SnapshotRequest,
  type StreamDescription,
  SUMMARY_BYTES,
  WINDOW_BYTES,
} from "../../../cluster/rpc/snapshot.ts";
import type { Ingester } from "../../../ingest/ingester/ingester.ts";
import type { StreamCopy } from "../../../ingest/ingester/stream-copies.ts";
import { listCopies, takeSnapshot } from "../../../ingest/ingester/stream-copies.ts";
import { BufferLease } from "../../../lib/bytes/buffer-pool.ts";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { hashLabels } from "../../../lib/labels/stream-interner.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { BadRequest, TooManyStreams } from "../../../model/errors.ts";
import { nsToMsCeil } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Select, StreamSpans, StreamWindow } from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import {
  aggregateWindows,
  type PushdownOptions,
} from "../../../query/engine/exchange/pushdown-server.ts";
import { decodeMessage } from "../../../query/engine/plan/message.ts";
import type { PartialResultRegion } from "../../../query/engine/scan/partial-results.ts";
import { widenToWholeMs } from "../../../query/engine/scan/scan-order.ts";
import { encodeDigests } from "../../../storage/segment/digests.ts";
import { compileShards } from "../../../storage/store/index/shard.ts";
import type { IngesterQueryDeps } from "./scope.ts";
import type { SnapshotAdmission } from "./snapshot-admission.ts";
import { SnapshotLines } from "./snapshot-lines.ts";

export type Response = MessageInit<typeof SNAPSHOT_RESPONSE>;

type PageRequest = NonNullable<SnapshotRequest["page"]>;

export interface SnapshotOptions extends Pick<PushdownOptions, "workers" | "memory"> {
  readonly release: string;
  readonly partialResults?: PartialResultRegion;
}

export type SnapshotDeps = IngesterQueryDeps &
  SnapshotOptions & { readonly ingester: Ingester; readonly admission: SnapshotAdmission };

/**
 * A request may have this many windows, plus `WINDOWS_PER_STREAM` for each stream. A querier that
 * needs more runs its query without pushdown.
 */
const BASE_WINDOW_LIMIT = 100_000;
const WINDOWS_PER_STREAM = 32;
/** The encoded size of a chunk's description without its digests. */
const CHUNK_OVERHEAD_BYTES = 64;
/** The first page has this multiple of the lines that the owned streams are expected to contribute. */
const SHARE_MARGIN = 1.25;
const NO_DIGESTS = new Uint8Array(0);

export async function* serveSnapshot(
  requests: AsyncGenerator<SnapshotRequest>,
  call: ServerCallContext,
  deps: SnapshotDeps,
): AsyncGenerator<Response> {
  const first: SnapshotRequest | undefined = (await requests.next()).value;
  const opening = first?.opening;
  if (opening?.release !== deps.release)
    throw new BadRequest(`this ingester runs release ${deps.release}, not ${opening?.release}`);
  // This throws until the WAL has been replayed.
  deps.getStatus?.();
  const lease = new BufferLease();
  const memory = deps.memory?.createReservation() ?? unlimitedMemory();
  let leave = () => {};
  const admit = (streams: number) => {
    leave = deps.admission.admit(streams);
  };
  try {
    const parsed = parseLogQuery(opening.selector);
    const { low, high } = widenToWholeMs({ low: opening.from, high: opening.through - 1n });
    const { signal } = call;
    const select = {
      tenant: getCallTenant(call),
      matchers: parsed.matchers,
      from: low,
      through: high + 1n,
      ...(opening.shards.length > 0 && { wants: compileShards(opening.shards) }),
      pass: opening.pass,
      signal,
      lease,
      memory,
    };
    const copies = await listCopies(deps.ingester, select, new Pacer(deps.clock, signal), admit);
    const log = opening.log.length > 0 ? decodeMessage<LogExpr>(opening.log) : parsed;
    const snapshot = new Snapshot(copies, { select, opening, log }, deps);
    const { page } = first!;
    yield* snapshot.list({ describes: page === undefined });
    if (page !== undefined) yield* withKeepalives(snapshot.sendFirstPage(page), deps.clock);
    const windows: StreamWindow[] = [];
    for await (const request of requests) {
      addWindows(windows, request.windows, copies.length);
      if (request.isLast)
        yield* withKeepalives(snapshot.respond(request, windows.splice(0)), deps.clock);
    }
  } catch (error) {
    if (!(error instanceof TooManyStreams)) throw error;
    yield { tooManyStreams: error.streams, isLast: true };
  } finally {
    lease.end();
    memory.close();
    leave();
  }
}

interface Scan {
  readonly select: Select & { readonly signal: AbortSignal };
  readonly opening: NonNullable<SnapshotRequest["opening"]>;
  /** Selects the rows to send. */
  readonly log: LogExpr;
}

class Snapshot {
  readonly #copies: readonly StreamCopy[];
  readonly #scan: Scan;
  readonly #deps: SnapshotDeps;
  /** By position, for the streams that have been read. */
  readonly #streams: StreamSpans[] = [];
  #lines: SnapshotLines | undefined;

  constructor(copies: readonly StreamCopy[], scan: Scan, deps: SnapshotDeps) {
    this.#copies = copies;
    this.#scan = scan;
    this.#deps = deps;
  }

  /** The status is taken after the lines, as the rule for complete reads requires. */
  *list({ describes }: { describes: boolean }): Generator<Response> {
    const { getStatus, uploaded } = this.#deps;
    const copies = this.#copies;
    const summariesPerMessage = Math.floor(MESSAGE_BYTES / SUMMARY_BYTES);
    let first = 0;
    for (; first + summariesPerMessage < copies.length; first += summariesPerMessage)
      yield { summaries: encodeSummaries(copies.slice(first, first + summariesPerMessage)) };
    const status = getStatus?.();
    const chunks = uploaded?.list(this.#scan.select) ?? [];
    const chunksPerMessage = Math.floor(MESSAGE_BYTES / FLUSHED_BYTES);
    while (chunks.length > chunksPerMessage)
      yield { flushed: encodeFlushed(chunks.splice(-chunksPerMessage)) };
    const flushed = encodeFlushed(chunks);
    const last = { summaries: encodeSummaries(copies.slice(first)), status, flushed };
    yield* this.#describe(describes ? this.#listOwnedWindows() : [], { withDigests: false, last });
  }

  /**
   * If the page is complete, the querier needs to know only its streams, and those whose stored
   * chunks it can skip.
   */
  async *sendFirstPage({ limit, maxBytes }: PageRequest): AsyncGenerator<Response> {
    const windows = this.#listOwnedWindows();
    const share = Math.min(limit, Math.ceil(SHARE_MARGIN * limit * this.#estimateOwnedFraction()));
    const { end, positions } = yield* this.#sendPage(windows, { limit: share, maxBytes });
    const needed = windows.filter(
      ({ stream }) =>
        end !== undefined ||
        positions.has(stream) ||
        this.#copies[stream]!.chunks!.some(({ span }) => span.storedAs !== undefined),
    );
    const pageEnd = end && { time: end.time, isShare: share < limit && !end.isFull };
    yield* this.#describe(needed, { withDigests: false, last: { pageEnd } });
  }

  #estimateOwnedFraction(): number {
    let ownedRows = 1;
    let allRows = 1;
    for (const { rank, rows } of this.#copies) {
      allRows += Math.abs(rows);
      if (rank === 0) ownedRows += Math.abs(rows);
    }
    return ownedRows / allRows;
  }

  #listOwnedWindows(): StreamWindow[] {
    const { from: minTime, through } = this.#scan.select;
    const maxTime = through - 1n;
    const windows: StreamWindow[] = [];
    this.#copies.forEach(({ rank }, stream) => {
      if (rank === 0) windows.push({ stream, minTime, maxTime });
    });
    return windows;
  }

  async *respond(request: SnapshotRequest, windows: StreamWindow[]): AsyncGenerator<Response> {
    if (request.describe) return yield* this.#describe(windows, { withDigests: true, last: {} });
    const { work, page, maxBytes } = request;
    if (page !== undefined) {
      const { end } = yield* this.#sendPage(page.start ? this.#listOwnedWindows() : windows, page);
      return yield { pageEnd: end && { time: end.time }, isLast: true };
    }
    for (const window of windows) this.#prepareRead(window);
    yield* work.length > 0
      ? this.#aggregate(work, windows)
      : this.#getLines().fetch(windows, maxBytes);
  }

  #sendPage(
    windows: readonly StreamWindow[],
    { limit, maxBytes, start }: Omit<PageRequest, "start"> & Partial<PageRequest>,
  ) {
    // The ends of the range are exact here, so that no other line counts toward the limit.
    let { from, through, isBackward } = this.#scan.opening;
    if (start !== undefined && isBackward) through = start.time + 1n;
    else if (start !== undefined) from = start.time;
    for (const window of windows) this.#prepareRead(window);
    return this.#getLines().page(windows, { limit, maxBytes, from, through });
  }

  #getLines(): SnapshotLines {
    const { select, opening, log } = this.#scan;
    const direction = opening.isBackward ? "backward" : "forward";
    this.#lines ??= new SnapshotLines({ select, log, direction }, this.#streams, this.#deps);
    return this.#lines;
  }

  *#describe(
    windows: readonly StreamWindow[],
    { withDigests, last }: { withDigests: boolean; last: Response },
  ): Generator<Response> {
    const streams: StreamDescription[] = [];
    let bytes = 0;
    for (const { stream: position } of windows) {
      if (bytes >= MESSAGE_BYTES) {
        yield { streams: encodeStreams(streams.splice(0)) };
        bytes = 0;
      }
      const copy = this.#copies[position]!;
      const snapshot = takeSnapshot(this.#deps.ingester, copy, this.#scan.select);
      const chunks = snapshot.map(({ span, version, digests }) => ({
        minMs: nsToMsCeil(span.minTime),
        maxMs: nsToMsCeil(span.maxTime),
        lineBytes: span.lineBytes,
        storedAs: span.storedAs,
        version,
        digests: withDigests ? (digests ? encodeDigests(digests) : NO_DIGESTS) : undefined,
      }));
      const labels = copy.stream.labelText;
      streams.push({ position, labels, hash: hashLabels(copy.stream), chunks });
      bytes += labels.length;
      for (const { digests } of chunks) bytes += CHUNK_OVERHEAD_BYTES + (digests?.length ?? 0);
    }
    yield {
      ...last,
      streams: streams.length > 0 ? encodeStreams(streams) : undefined,
      isLast: true,
    };
  }

  /** A replica that is asked for most of a stream is standing in for its owner, and should index it. */
  #prepareRead({ stream: position, minTime, maxTime }: StreamWindow): void {
    const { ingester, clock } = this.#deps;
    const { select } = this.#scan;
    const copy = this.#copies[position]!;
    const { stream } = copy;
    const spans = takeSnapshot(ingester, copy, select).map(({ span }) => span);
    this.#streams[position] ??= { stream, spans };
    if (copy.rank === 0 || spans.length === 0) return;
    const start = maxBigInt(select.from, spans[0]!.minTime);
    const end = minBigInt(select.through, spans.at(-1)!.maxTime);
    if (2n * (maxTime - minTime) >= end - start) stream.answeredMs = clock.ticksMs();
  }

  async *#aggregate(work: Uint8Array, windows: readonly StreamWindow[]): AsyncGenerator<Response> {
    const { select, opening } = this.#scan;
    const { limits, partialResults: region } = this.#deps;
    const { shards, pass } = opening;
    const scope = JSON.stringify(["pushdown", select.tenant, shards, pass?.index, pass?.count]);
    const result = await aggregateWindows(work, windows, {
      ...this.#deps,
      streams: this.#streams,
      cache: region && { region, scope },
      signal: select.signal,
      maxMemoryBytes: limits.forTenant(select.tenant).maxQueryMemoryBytes,
    });
    for (let offset = 0; offset < result.length; offset += MESSAGE_BYTES) {
      const end = offset + MESSAGE_BYTES;
      yield { result: result.subarray(offset, end), isLast: end >= result.length };
    }
  }
}

function addWindows(windows: StreamWindow[], encoded: Uint8Array, streamCount: number): void {
  const max = BASE_WINDOW_LIMIT + WINDOWS_PER_STREAM * streamCount;
  if (windows.length + encoded.length / WINDOW_BYTES > max)
    throw new BadRequest(`a snapshot request has more than ${max} windows`);
  for (const window of decodeWindows(encoded)) {
    if (window.stream >= streamCount)
      throw new BadRequest(`a window refers to stream ${window.stream} of ${streamCount}`);
    windows.push(window);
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

/**
 * The ingester's handler for the snapshot call, through which a lokits querier runs its scan where
 * the lines are. core/cluster/rpc/snapshot.ts describes the messages, and
 * core/query/remote/read-snapshots.ts is the querier's side.
 */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import {
  decodeWindows,
  encodeStreams,
  KEEPALIVE_INTERVAL_MS,
  MESSAGE_BYTES,
  type SNAPSHOT_RESPONSE,
  SNAPSHOTS_BUSY,
  type SnapshotRequest,
  type StreamDescription,
  WINDOW_BYTES,
} from "../../../cluster/rpc/snapshot.ts";
import type { Ingester } from "../../../ingest/ingester/ingester.ts";
import { listCopies, type StreamCopies } from "../../../ingest/ingester/stream-copies.ts";
import type { MessageInit } from "../../../lib/bytes/proto-message.ts";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { hashLabels } from "../../../lib/labels/stream-interner.ts";
import { checkPassSize } from "../../../lib/labels/stream-pass.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { SUMMARY_BYTES } from "../../../model/digests.ts";
import { BadRequest, MemoryExhausted, TooManyStreams, Unavailable } from "../../../model/errors.ts";
import { FLUSHED_BYTES, NO_FLUSHED_CHUNKS } from "../../../model/flushed-chunks.ts";
import { joinRecords } from "../../../model/records.ts";
import { OUTLINE_BYTES } from "../../../model/stream-outlines.ts";
import { msToNs, nsToMsCeil, startOfMs } from "../../../model/time.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Select, StreamSpans, StreamWindow } from "../../../ports/log-source.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import { decodeFragment, decodeMessage } from "../../../query/engine/plan/message.ts";
import { planMetricScan } from "../../../query/engine/plan/physical.ts";
import type {
  PartialResultCache,
  PartialResultRegion,
} from "../../../query/engine/scan/partial-results.ts";
import {
  aggregateWindows,
  type PushdownOptions,
} from "../../../query/engine/scan/pushdown-server.ts";
import { widenToWholeMs } from "../../../query/engine/spans/scan-order.ts";
import { encodeDigests } from "../../../storage/segment/digests.ts";
import { hasRow } from "../../../storage/segment/row-set.ts";
import { compileShards } from "../../../storage/store/index/shard.ts";
import type { IngesterQueryDeps } from "./scope.ts";
import {
  type AdmittedSnapshot,
  NOT_COUNTED,
  type SnapshotAdmission,
} from "./snapshot-admission.ts";
import { SnapshotLines, sendPage } from "./snapshot-lines.ts";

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
/** A slower listing sends a keepalive, before the querier would turn to the other replicas. */
const LISTING_NOTICE_MS = 100;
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
  const memory = deps.memory?.createReservation() ?? unlimitedMemory();
  let admitted = NOT_COUNTED;
  let isUnlisted = false;
  const { pass, minUnlisted } = opening;
  const admit = (streams: number) => {
    isUnlisted = minUnlisted > 0 && streams >= minUnlisted;
    if (isUnlisted) deps.admission.checkUnlisted(streams, pass);
    else checkPassSize(streams, pass);
    admitted = deps.admission.admit(streams);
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
      pass: pass && { ...pass, maxStreams: 0 },
      signal,
      memory,
    };
    const pacer = new Pacer(deps.clock, signal);
    const listing = listCopies(deps.ingester, select, pacer, { admit }).catch((error) => {
      const isBusy = error instanceof MemoryExhausted && deps.admission.hasSeveralOpen;
      throw isBusy ? new Unavailable(SNAPSHOTS_BUSY) : error;
    });
    if (!(await waitAtMost({ clock: deps.clock, ms: LISTING_NOTICE_MS }, listing))) yield {};
    const copies = await listing;
    const log = opening.log.length > 0 ? decodeMessage<LogExpr>(opening.log) : parsed;
    const snapshot = new Snapshot(copies, { select, opening, log, isUnlisted }, deps);
    const { page } = first!;
    yield* snapshot.list({ describes: page === undefined });
    if (page !== undefined)
      yield* withKeepalives(snapshot.sendFirstPage(page), deps.clock, admitted);
    const windows: StreamWindow[] = [];
    for await (const request of requests) {
      addWindows(windows, request.windows, copies.streams.length);
      if (request.isLast)
        yield* withKeepalives(snapshot.respond(request, windows.splice(0)), deps.clock, admitted);
    }
  } catch (error) {
    if (!(error instanceof TooManyStreams)) throw error;
    yield { tooManyStreams: error.streams, isLast: true };
  } finally {
    memory.close();
    admitted.end();
  }
}

interface Scan {
  readonly select: Select & { readonly signal: AbortSignal };
  readonly opening: NonNullable<SnapshotRequest["opening"]>;
  /** Selects the rows to send. */
  readonly log: LogExpr;
  /** Whether only the streams that the querier must look at are described unasked. */
  readonly isUnlisted: boolean;
}

class Snapshot {
  readonly #copies: StreamCopies;
  readonly #scan: Scan;
  readonly #deps: SnapshotDeps;
  /** By position, for the streams whose snapshots have been read. */
  readonly #streams: (StreamSpans | undefined)[];
  #lines: SnapshotLines | undefined;
  #aggregations = 0;

  constructor(copies: StreamCopies, scan: Scan, deps: SnapshotDeps) {
    this.#copies = copies;
    this.#scan = scan;
    this.#deps = deps;
    this.#streams = new Array(copies.streams.length).fill(undefined);
  }

  /**
   * The status is taken after the lines, as the rule for complete reads requires. Throws
   * TooManyStreams before its first message.
   */
  *list({ describes }: { describes: boolean }): Generator<Response> {
    const { getStatus, uploaded, ingester } = this.#deps;
    const { select, opening } = this.#scan;
    const { owned, partlyStored, outlines } = this.#copies;
    // Outlined streams are aggregated apart from the others, which costs more than describing a few.
    const isUnlisted = this.#scan.isUnlisted && outlines.length >= opening.minUnlisted;
    const listed = isUnlisted ? [...partlyStored] : owned;
    // The owners of the other copies probably describe as large a part.
    const listedFraction = listed.length / Math.max(1, owned.length);
    checkPassSize(Math.floor(listedFraction * this.#copies.streams.length), opening.pass);
    const summaries = splitRecords(this.#copies.summaries.bytes, SUMMARY_BYTES);
    while (summaries.length > 1) yield { summaries: summaries.shift()! };
    for (const part of describes && isUnlisted ? splitRecords(outlines.bytes, OUTLINE_BYTES) : [])
      yield { outlines: part };
    const status = getStatus?.();
    const flushed = splitRecords(
      (uploaded?.list(select) ?? NO_FLUSHED_CHUNKS).bytes,
      FLUSHED_BYTES,
    );
    while (flushed.length > 1) yield { flushed: flushed.shift()! };
    let heldStreams = 0;
    for (const { streamCount } of ingester.instances()) heldStreams += streamCount;
    const last = { summaries: summaries[0]!, status, heldStreams, flushed: flushed[0]! };
    yield* this.#describe(describes ? listed : [], { withDigests: false, last });
  }

  /**
   * If the page is complete, or the rest is probably not needed, the querier has to know only the
   * page's streams, and those whose stored chunks it can skip.
   */
  async *sendFirstPage({ limit, maxBytes }: PageRequest): AsyncGenerator<Response> {
    const windows = this.#listOwnedWindows();
    if (windows.length === 0) return yield { isLast: true };
    const share = Math.min(limit, Math.ceil(SHARE_MARGIN * limit * this.#estimateOwnedFraction()));
    const { select, opening } = this.#scan;
    const { partialResults: region } = this.#deps;
    const { shards, pass } = opening;
    const scope = JSON.stringify(["page", select.tenant, shards, pass?.index, pass?.count]);
    const cache = region && { region, scope };
    const { end, positions } = yield* this.#sendPage(windows, { limit: share, maxBytes }, cache);
    const describesAll = end !== undefined && !this.#scan.isUnlisted;
    const { owned, partlyStored } = this.#copies;
    const needed = owned.filter(
      (position) => describesAll || positions.has(position) || partlyStored.has(position),
    );
    const pageEnd = end && { time: end.time, isShare: share < limit && !end.isFull };
    yield* this.#describe(needed, { withDigests: false, last: { pageEnd } });
  }

  #estimateOwnedFraction(): number {
    const { summaries } = this.#copies;
    let ownedRows = 1;
    let allRows = 1;
    for (let position = 0; position < summaries.length; position++) {
      const rows = Math.abs(summaries.rows(position));
      allRows += rows;
      if (summaries.rank(position) === 0) ownedRows += rows;
    }
    return ownedRows / allRows;
  }

  #listOwnedWindows(): StreamWindow[] {
    const { from: minTime, through } = this.#scan.select;
    const maxTime = through - 1n;
    return this.#copies.owned.map((stream) => ({ stream, minTime, maxTime }));
  }

  async *respond(request: SnapshotRequest, windows: StreamWindow[]): AsyncGenerator<Response> {
    const { work, page, maxBytes, describe, omitsDigests, standsIn } = request;
    if (describe) {
      const positions = windows.map(({ stream }) => stream);
      const nowMs = this.#deps.clock.ticksMs();
      for (const position of standsIn ? positions : [])
        this.#copies.streams[position]!.answeredMs = nowMs;
      return yield* this.#describe(positions, { withDigests: !omitsDigests, last: {} });
    }
    if (page !== undefined) {
      const paged = page.start ? this.#listOwnedWindows() : windows;
      const { end, positions } = yield* this.#sendPage(paged, page);
      const needed = page.start && this.#scan.isUnlisted ? positions : [];
      const last = { pageEnd: end && { time: end.time } };
      return yield* this.#describe(needed, { withDigests: false, last });
    }
    yield* work.length > 0
      ? this.#aggregate(work, windows, request.outlined)
      : this.#getLines().fetch(windows, this.#readSnapshot, maxBytes);
  }

  async *#sendPage(
    windows: readonly StreamWindow[],
    { limit, maxBytes, start }: Omit<PageRequest, "start"> & Partial<PageRequest>,
    cache?: PartialResultCache,
  ) {
    // The ends of the range are exact here, so that no other line counts toward the limit.
    let { from, through, isBackward } = this.#scan.opening;
    if (start !== undefined && isBackward) through = start.time + 1n;
    else if (start !== undefined) from = start.time;
    const page = { limit, maxBytes, from, through, cache };
    return yield* sendPage(await this.#getLines().readPage(windows, this.#readSnapshot, page));
  }

  #getLines(): SnapshotLines {
    const { select, opening, log } = this.#scan;
    const direction = opening.isBackward ? "backward" : "forward";
    this.#lines ??= new SnapshotLines({ select, log, direction }, this.#deps);
    return this.#lines;
  }

  *#describe(
    positions: Iterable<number>,
    { withDigests, last }: { withDigests: boolean; last: Response },
  ): Generator<Response> {
    const streams: StreamDescription[] = [];
    let bytes = 0;
    for (const position of positions) {
      if (bytes >= MESSAGE_BYTES) {
        yield { streams: encodeStreams(streams.splice(0)) };
        bytes = 0;
      }
      const stream = this.#copies.streams[position]!;
      const chunks = this.#copies.getChunks(position).map(({ span, a, b, digests }) => ({
        minMs: nsToMsCeil(span.minTime),
        maxMs: nsToMsCeil(span.maxTime),
        lineBytes: span.lineBytes!,
        storedAs: span.storedAs,
        version: { a, b },
        digests: withDigests ? (digests ? encodeDigests(digests) : NO_DIGESTS) : undefined,
      }));
      const labels = stream.labelText;
      const latestFirstMs = this.#copies.latestFirstMs[position]!;
      streams.push({ position, labels, hash: hashLabels(stream), latestFirstMs, chunks });
      bytes += labels.length;
      for (const { digests } of chunks) bytes += CHUNK_OVERHEAD_BYTES + (digests?.length ?? 0);
    }
    yield {
      ...last,
      streams: streams.length > 0 ? encodeStreams(streams) : undefined,
      isLast: true,
    };
  }

  readonly #readSnapshot = ({ stream: position }: StreamWindow): StreamSpans =>
    (this.#streams[position] ??= {
      stream: this.#copies.streams[position]!,
      spans: this.#copies.getChunks(position).map(({ span }) => span),
    });

  /** Returns the windows of the outlined streams in a bitmap. */
  #listOutlined(bitmap: Int32Array): StreamWindow[] {
    const { outlines } = this.#copies;
    const windows: StreamWindow[] = [];
    for (let index = 0; bitmap.length > 0 && index < outlines.length; index++) {
      const position = outlines.position(index);
      if (!hasRow(bitmap, position)) continue;
      const minTime = startOfMs(outlines.minMs(index));
      windows.push({ stream: position, minTime, maxTime: msToNs(outlines.maxMs(index)) });
    }
    return windows;
  }

  async *#aggregate(
    work: Uint8Array,
    windows: readonly StreamWindow[],
    outlined: Uint8Array,
  ): AsyncGenerator<Response> {
    const { select, opening } = this.#scan;
    const { limits, partialResults: region } = this.#deps;
    const { shards, pass } = opening;
    const plan = planMetricScan(decodeFragment(work));
    const bitmap = new Int32Array(joinRecords([outlined], Int32Array.BYTES_PER_ELEMENT));
    // Unlisted streams are aggregated apart from the others, and each part has its own cache entry.
    const part = [pass?.index, pass?.count, this.#aggregations++];
    const scope = JSON.stringify(["pushdown", select.tenant, shards, part]);
    const result = await aggregateWindows(plan, windows.concat(this.#listOutlined(bitmap)), {
      ...this.#deps,
      getStream: this.#readSnapshot,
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

/** Divides records among one or more messages. */
function splitRecords(bytes: Uint8Array, recordBytes: number): Uint8Array[] {
  const step = MESSAGE_BYTES - (MESSAGE_BYTES % recordBytes);
  return Array.from({ length: Math.ceil(bytes.length / step) || 1 }, (_, index) =>
    bytes.subarray(step * index, step * (index + 1)),
  );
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
async function* withKeepalives(
  responses: AsyncGenerator<Response>,
  clock: Clock,
  snapshot: AdmittedSnapshot,
) {
  let next = responses.next();
  while (true) {
    snapshot.noteWork();
    const ready = await waitAtMost({ clock, ms: KEEPALIVE_INTERVAL_MS }, next);
    if (ready?.done) return;
    yield ready?.value ?? {};
    if (ready !== undefined) next = responses.next();
  }
}

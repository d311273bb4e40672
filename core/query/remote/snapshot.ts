/**
 * The querier's client for ingester snapshots. A snapshot is a bidirectional RPC stream during
 * which an ingester retains the lines that a query selects. The ingester first lists the time ranges
 * in which each stream has lines. The querier then asks it to aggregate or to send those lines.
 */

import { callBidiStream } from "../../cluster/rpc/call.ts";
import type { MessageInit, MessageOf } from "../../cluster/rpc/message.ts";
import { SNAPSHOT } from "../../cluster/rpc/methods.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import type {
  SNAPSHOT_REQUEST,
  SNAPSHOT_RESPONSE,
  SNAPSHOT_SPAN,
} from "../../cluster/rpc/snapshot.ts";
import { KEEPALIVE_INTERVAL_MS } from "../../cluster/rpc/snapshot.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { bytesEqual } from "../../lib/bytes/equal.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { AsyncQueue } from "../../lib/concurrency/async-queue.ts";
import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { Block } from "../../model/block.ts";
import {
  BadRequest,
  Corrupt,
  MemoryExhausted,
  ReaderLost,
  Unavailable,
} from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  RemoteReader,
  RemoteSpan,
  Select,
  StreamSpans,
  StreamWindow,
} from "../../ports/log-source.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { trimBlockText } from "../../storage/chunk/replicas.ts";
import { decodeDigests } from "../../storage/segment/digests.ts";
import { toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { MAX_PARTIAL_RESULT_BYTES } from "../engine/plan/message.ts";
import type { StreamCache } from "./stream-cache.ts";

type Request = MessageInit<typeof SNAPSHOT_REQUEST>;
type Response = MessageOf<typeof SNAPSHOT_RESPONSE>;
type SpanMessage = MessageOf<typeof SNAPSHOT_SPAN>;

export interface SnapshotOptions {
  readonly select: Select;
  readonly quorum: Quorum;
  /** The streams seen so far, so that equal labels map to the same object. */
  readonly streamCache: StreamCache;
  readonly clock: Clock;
  /** The query plan version, which must match the ingester's. Undefined disables snapshots. */
  readonly release: string | undefined;
}

/**
 * An ingester is considered lost after this many missed keepalives. They are counted rather than
 * timed, so that a stall of this process counts only once.
 */
const MAX_MISSED_KEEPALIVES = 5;
const WINDOWS_PER_MESSAGE = 8000;

/** The estimated heap size of a listed span, without its digests. */
export const REMOTE_SPAN_BYTES = 400;

/** One ingester's copy of a stream. */
interface ListedStream {
  readonly labels: string;
  readonly spans: readonly SpanMessage[];
  readonly snapshot: Snapshot;
  /** The number by which the snapshot knows the stream. */
  readonly index: number;
  readonly rows: number;
}

/**
 * Lists the spans of a metric query, which the ingesters can aggregate themselves. Returns undefined
 * if snapshots are unavailable.
 */
export async function listPushdownSpans(
  request: SnapshotOptions,
): Promise<StreamSpans[] | undefined> {
  const { select, streamCache } = request;
  const listed = await openSnapshots(request, { selector: printMatchers(select.matchers) });
  // Fast path: skip a replica's copy of a stream if its spans are identical to those of the first
  // copy.
  const seen = new Map<string, readonly SpanMessage[]>();
  return listed?.flatMap(({ labels, spans: messages, snapshot, index }) => {
    const first = seen.get(labels);
    if (first === undefined) seen.set(labels, messages);
    const isCopy =
      first?.length === messages.length &&
      first.every((message, position) => isSameSpan(message, messages[position]!));
    if (isCopy) return [];
    const spans = messages.map((message) => snapshot.pushdownSpan(index, message));
    return [{ stream: streamCache.fromText(labels), spans }];
  });
}

/**
 * Opens snapshots on a quorum of ingesters. Returns undefined if a required ingester runs Loki, has
 * a different plan version, or fails.
 */
export async function openSnapshots(
  { select, quorum, clock, release }: SnapshotOptions,
  query: NonNullable<Request["opening"]>,
): Promise<(ListedStream & { readonly member: string })[] | undefined> {
  const { signal, from, through, shards = [] } = select;
  if (release === undefined || signal === undefined) return undefined;
  const opening = { ...query, release, from, through, shards };
  const failed = new AbortController();
  // The snapshots stay open until the query ends, or until opening them fails.
  const lease = deriveSignal(signal, failed.signal);
  try {
    const replicas = await quorum.callByMember((peer, options) =>
      new Snapshot(peer, options, lease, clock).open(opening, options.signal!, select),
    );
    return [...replicas].flatMap(([member, streams]) =>
      streams.map((stream) => ({ ...stream, member })),
    );
  } catch (error) {
    failed.abort(error);
    signal.throwIfAborted();
    if (error instanceof MemoryExhausted) throw error;
    return undefined;
  }
}

function isSameSpan(a: SpanMessage, b: SpanMessage): boolean {
  return a.minTime === b.minTime && a.maxTime === b.maxTime && bytesEqual(a.digests, b.digests);
}

/**
 * One ingester's snapshot. Each exchange sends request messages and then reads response messages,
 * and both sides mark their final message with `isLast`. Streams are identified by their index in
 * the opening response.
 */
class Snapshot implements RemoteReader {
  readonly #requests = new AsyncQueue<Request>();
  readonly #responses: AsyncGenerator<Response>;
  readonly #mutex = new Semaphore(1);
  readonly #closing = new AbortController();
  readonly #signal: AbortSignal;
  readonly #lease: AbortSignal;
  readonly #clock: Clock;
  #missedKeepalives = 0;
  /** The pending request for lines. Windows are added to it until it is sent. */
  #batch: { readonly windows: StreamWindow[]; readonly blocks: Promise<Block[][]> } | undefined;

  /** The ingester retains its lines until `lease` aborts. */
  constructor(peer: RpcPeer, options: CallOptions, lease: AbortSignal, clock: Clock) {
    const signal = AbortSignal.any([lease, this.#closing.signal]);
    this.#signal = signal;
    this.#lease = lease;
    this.#clock = clock;
    this.#responses = callBidiStream(peer, SNAPSHOT, this.#requests, { ...options, signal });
    // Close the stream explicitly, because the signal ends the call only while a response is
    // awaited.
    const end = () => {
      this.#requests.end();
      this.#responses.return(undefined).catch(() => {});
    };
    signal.addEventListener("abort", end, { once: true });
  }

  /**
   * Opens the snapshot and returns its streams. Keepalives are not checked, because the quorum
   * hedges slow calls. `signal` cancels only this step.
   */
  async open(opening: Request["opening"], signal: AbortSignal, { memory }: Select) {
    const cancel = () => this.#closing.abort(signal.reason);
    signal.addEventListener("abort", cancel);
    const streams: ListedStream[] = [];
    try {
      await this.#exchange({ opening }, (response) => {
        for (const { labels, spans, rows } of response.streams) {
          for (const { digests } of spans) memory?.reserve(REMOTE_SPAN_BYTES + digests.length);
          streams.push({ labels, spans, rows, snapshot: this, index: streams.length });
        }
      });
      return streams;
    } catch (error) {
      // Report an unsupported RPC as BadRequest, so that the quorum fails at once instead of
      // waiting for another ingester.
      throw isUnimplemented(error) ? new BadRequest(error.message) : error;
    } finally {
      signal.removeEventListener("abort", cancel);
    }
  }

  /**
   * Has the ingester run `work`, an encoded plan fragment, over the windows. Returns the encoded
   * partial result.
   */
  async collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array> {
    const out = new ByteWriter();
    const receive = ({ result }: Response) => {
      if (out.view().length + result.length > MAX_PARTIAL_RESULT_BYTES)
        throw new Corrupt(`a partial result has more than ${MAX_PARTIAL_RESULT_BYTES} bytes`);
      out.raw(result);
    };
    await this.#runWithKeepalives(() => this.#exchange({ work, windows }, receive));
    return out.view();
  }

  /** Returns a span that fetches the window's lines when it is opened. */
  windowSpan(window: StreamWindow, bytes: number): RemoteSpan {
    const open = async () => {
      this.#batch ??= { windows: [], blocks: this.#fetchBatch() };
      const index = this.#batch.windows.push(window) - 1;
      return ((await this.#batch.blocks)[index] ?? []).map(toBlockHandle);
    };
    return { kind: "remote", minTime: window.minTime, maxTime: window.maxTime, bytes, open };
  }

  pushdownSpan(stream: number, message: SpanMessage): RemoteSpan {
    const { minTime, maxTime, lineBytes, storedAs: ref } = message;
    return {
      ...this.windowSpan({ stream, minTime, maxTime }, lineBytes),
      storedAs:
        ref && toUnsizedRef({ fromMs: ref.from, throughMs: ref.through, checksum: ref.checksum }),
      digests: async () => decodeDigests(message.digests),
      pushdown: { reader: this, stream },
    };
  }

  async #fetchBatch(): Promise<Block[][]> {
    // Wait one tick, so that all spans that a task opens join this batch.
    await Promise.resolve();
    const blocks: Block[][] = [];
    await this.#runWithKeepalives(() => {
      const { windows } = this.#batch!;
      this.#batch = undefined;
      return this.#exchange({ windows }, ({ window, rows }) => {
        if (window >= windows.length)
          throw new Corrupt(`rows for window ${window} of ${windows.length}`);
        for (const stream of decodeProto(rows))
          (blocks[window] ??= []).push(trimBlockText(stream.rows));
      });
    });
    return blocks;
  }

  /** Runs one exchange at a time. Throws ReaderLost if it fails or the keepalives stop. */
  #runWithKeepalives(exchange: () => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      try {
        const done = exchange().then(() => true);
        while (!(await waitAtMost({ clock: this.#clock, ms: KEEPALIVE_INTERVAL_MS }, done))) {
          if (++this.#missedKeepalives >= MAX_MISSED_KEEPALIVES)
            throw new Unavailable("the ingester did not respond in time");
        }
      } catch (cause) {
        this.#closing.abort(cause);
        this.#lease.throwIfAborted();
        throw new ReaderLost("an ingester failed to complete its part of the query", { cause });
      }
    });
  }

  async #exchange({ windows = [], ...rest }: Request, receive: (response: Response) => void) {
    for (let offset = 0; offset < windows.length; offset += WINDOWS_PER_MESSAGE)
      this.#requests.put({ windows: windows.slice(offset, offset + WINDOWS_PER_MESSAGE) });
    this.#requests.put({ ...rest, isLast: true });
    for (;;) {
      this.#missedKeepalives = 0;
      const next = await unlessAborted(this.#signal, this.#responses.next());
      this.#signal.throwIfAborted();
      if (next === undefined || next.done) throw new Unavailable("the ingester has ended the call");
      receive(next.value);
      if (next.value.isLast) return;
    }
  }
}

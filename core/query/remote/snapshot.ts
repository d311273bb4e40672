/**
 * The querier's client for one ingester's snapshot: a bidirectional RPC stream during which the
 * ingester retains the lines that a scan selects. core/cluster/rpc/snapshot.ts describes the
 * operations.
 */

import { callBidiStream } from "../../cluster/rpc/call.ts";
import { SNAPSHOT } from "../../cluster/rpc/methods.ts";
import type { ReplicaStatus } from "../../cluster/rpc/replica.ts";
import type {
  SNAPSHOT_REQUEST,
  SnapshotResponse,
  StreamDescription,
} from "../../cluster/rpc/snapshot.ts";
import {
  decodeStreams,
  decodeSummaries,
  decodeWindows,
  encodeWindows,
  KEEPALIVE_INTERVAL_MS,
} from "../../cluster/rpc/snapshot.ts";
import { decodeColumns } from "../../ingest/codec/push-columns.ts";
import type { MessageInit } from "../../lib/bytes/proto-message.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { AsyncQueue } from "../../lib/concurrency/async-queue.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { type Block, EMPTY_BLOCK } from "../../model/block.ts";
import type { CopySummaries } from "../../model/digests.ts";
import {
  Corrupt,
  MemoryExhausted,
  ReaderLost,
  TooManyStreams,
  Unavailable,
} from "../../model/errors.ts";
import { StreamOutlines } from "../../model/stream-outlines.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  BlockHandle,
  RemoteReader,
  RemoteSpan,
  Select,
  StreamWindow,
} from "../../ports/log-source.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { mergeBlocks } from "../../storage/chunk/merge.ts";
import { trimBlockText } from "../../storage/chunk/replicas.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { MAX_PARTIAL_RESULT_BYTES } from "../engine/plan/message.ts";
import { estimateLabelBytes } from "./stream-cache.ts";

type Request = MessageInit<typeof SNAPSHOT_REQUEST>;
export type PageRequest = NonNullable<Request["page"]>;

export interface SnapshotDeps extends Pick<Select, "memory"> {
  readonly clock: Clock;
  /** The ingester retains its lines until this aborts. */
  readonly lease: AbortSignal;
  /** How much of a window is sent when it is opened. The rest is fetched block by block. */
  readonly windowBytes: number;
}

/** What an ingester reports when its snapshot opens. */
export interface Listing {
  readonly snapshot: Snapshot;
  readonly summaries: CopySummaries;
  /**
   * The streams that the ingester owns and has described, by their position among the summaries. With
   * a page, they are added when it has arrived.
   */
  readonly owned: ReadonlyMap<number, StreamDescription>;
  readonly status: ReplicaStatus | undefined;
  readonly outlines: StreamOutlines;
  /** These are still encoded, since most are looked at only once. */
  readonly flushed: readonly Uint8Array[];
  /** The first lines of the owned streams, if they were requested. */
  readonly page: Promise<Page> | undefined;
}

interface DescribeOptions {
  readonly omitsDigests?: boolean;
  /** Set if the ingester is read in place of the streams' owners, and so should index them. */
  readonly standsIn?: boolean;
}

export interface Page {
  /** By the position of their stream. */
  readonly blocks: ReadonlyMap<number, readonly Block[]>;
  /** If set, the page has only the lines that the scan reaches before this timestamp. */
  readonly end: bigint | undefined;
  /** Whether it has ended at the ingester's share of the limit. */
  readonly isShare: boolean;
}

/**
 * An ingester is considered lost after this many missed keepalives. They are counted rather than
 * timed, so that a stall of this process counts only once.
 */
const MAX_MISSED_KEEPALIVES = 5;
/** One more for so many selected streams, since giving their ingester up costs more. */
const STREAMS_PER_KEEPALIVE = 1000;
/** And one for so many in its memory, which make its garbage collections longer. */
const HELD_STREAMS_PER_KEEPALIVE = 5000;
const WINDOWS_PER_MESSAGE = 8000;

/** The estimated heap size of a listed span without its digests. */
export const REMOTE_SPAN_BYTES = 400;
/** An encoded list takes this multiple of its size, with its copy and the tables that compare it. */
const LIST_MEMORY_FACTOR = 2;
const WHOLE_RANGE = { minTime: 0n, maxTime: 0n };

/**
 * Each exchange sends request messages and then reads response messages, and both sides mark their
 * final message with `isLast`.
 */
export class Snapshot implements RemoteReader {
  /** Whether any message has arrived, even a keepalive. */
  isAlive = false;
  readonly #requests = new AsyncQueue<Request>();
  readonly #responses: AsyncGenerator<SnapshotResponse>;
  readonly #mutex = new Semaphore(1);
  readonly #closing = new AbortController();
  readonly #deps: SnapshotDeps;
  readonly #describeBatches = new Map<string, Batch<number, StreamDescription>>();
  readonly #openBatch = new Batch((windows: StreamWindow[]) =>
    this.#fetchAll(windows, this.#deps.windowBytes),
  );
  readonly #readBatch = new Batch((windows: StreamWindow[]) => this.#fetchAll(windows, 0));
  readonly #owned = new Map<number, StreamDescription>();
  #isExchanging = false;
  #maxMissed = MAX_MISSED_KEEPALIVES;

  constructor(peer: RpcPeer, options: CallOptions, deps: SnapshotDeps) {
    this.#deps = deps;
    const { signal } = this.#closing;
    this.#responses = callBidiStream(peer, SNAPSHOT, this.#requests, { ...options, signal });
    deps.lease.addEventListener("abort", this.close, { once: true });
  }

  /** Ends the call. It is cancelled only if the ingester is still working. */
  readonly close = (): void => {
    const { clock, lease } = this.#deps;
    lease.removeEventListener("abort", this.close);
    this.#requests.end();
    const cancel = () => {
      this.#closing.abort(lease.reason ?? new Unavailable("the snapshot is closed"));
      this.#responses.return(undefined).catch(() => {});
    };
    if (this.#isExchanging) cancel();
    else
      waitAtMost({ clock, ms: KEEPALIVE_INTERVAL_MS }, this.#responses.next()).then(cancel, cancel);
  };

  /** Keepalives are not checked until the listing has arrived, because other ingesters may do. */
  async open(opening: Request["opening"], page: PageRequest | undefined): Promise<Listing> {
    const owned = this.#owned;
    const encodedSummaries: Uint8Array[] = [];
    const encodedOutlines: Uint8Array[] = [];
    const flushed: Uint8Array[] = [];
    const keep = (list: Uint8Array[], encoded: Uint8Array) => {
      this.#deps.memory?.reserve(LIST_MEMORY_FACTOR * encoded.length);
      if (encoded.length > 0) list.push(encoded.slice());
    };
    let summaries: CopySummaries;
    let outlines: StreamOutlines;
    let status: ReplicaStatus | undefined;
    this.#send({ opening, page });
    try {
      await this.#receive(Infinity, (response) => {
        this.isAlive = true;
        if (response.tooManyStreams > 0) throw new TooManyStreams(response.tooManyStreams);
        keep(encodedSummaries, response.summaries);
        keep(encodedOutlines, response.outlines);
        keep(flushed, response.flushed);
        this.#addStreams(response, owned);
        status ??= response.status;
        this.#maxMissed += Math.floor(response.heldStreams / HELD_STREAMS_PER_KEEPALIVE);
      });
      summaries = decodeSummaries(encodedSummaries);
      outlines = StreamOutlines.decode(encodedOutlines);
    } catch (error) {
      this.close();
      throw error;
    }
    this.#maxMissed += Math.floor(summaries.length / STREAMS_PER_KEEPALIVE);
    const firstPage = page && this.#exchange(() => this.#receivePage());
    firstPage?.catch(() => {});
    return { snapshot: this, summaries, owned, status, outlines, flushed, page: firstPage };
  }

  /** Returns a stream's chunks. Calls in one tick share a request if their options are equal. */
  describe(position: number, options: DescribeOptions = {}): Promise<StreamDescription> {
    const create = () => new Batch((positions: number[]) => this.describeAll(positions, options));
    const key = `${options.omitsDigests} ${options.standsIn}`;
    return this.#describeBatches.getOrInsertComputed(key, create).add(position);
  }

  page(windows: readonly StreamWindow[], page: PageRequest): Promise<Page> {
    return this.#exchange(() => {
      this.#send({ page }, windows);
      return this.#receivePage();
    });
  }

  /**
   * Has the ingester run `work`, an encoded plan fragment, over the windows. Returns the encoded
   * partial result.
   */
  collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array> {
    return this.#collect({ work }, windows);
  }

  /** Like `collect`, for all lines of the outlined streams in a bitmap of positions. */
  collectOutlined(work: Uint8Array, positions: Int32Array): Promise<Uint8Array> {
    return this.#collect({ work, outlined: new Uint8Array(positions.buffer) }, []);
  }

  #collect(request: Request, windows: readonly StreamWindow[]): Promise<Uint8Array> {
    return this.#exchange(async () => {
      const out = new ByteWriter();
      this.#send(request, windows);
      await this.#receive(this.#maxMissed, ({ result }) => {
        if (out.size + result.length > MAX_PARTIAL_RESULT_BYTES)
          throw new Corrupt(`a partial result has more than ${MAX_PARTIAL_RESULT_BYTES} bytes`);
        out.raw(result);
      });
      return out.view();
    });
  }

  /** Returns a span that fetches the window's lines when it is opened. */
  windowSpan(window: StreamWindow, lineBytes: number): RemoteSpan {
    const { minTime, maxTime } = window;
    const open = () => this.openWindow(window);
    return { kind: "remote", minTime, maxTime, bytes: lineBytes, open };
  }

  /** Calls in one tick share a request. */
  openWindow(window: StreamWindow): Promise<BlockHandle[]> {
    return this.#openBatch.add(window);
  }

  describeAll(
    positions: readonly number[],
    { omitsDigests = false, standsIn = false }: DescribeOptions = {},
  ): Promise<StreamDescription[]> {
    return this.#exchange(async () => {
      const streams = new Map<number, StreamDescription>();
      const distinct = Array.from(new Set(positions), (stream) => ({ stream, ...WHOLE_RANGE }));
      this.#send({ describe: true, omitsDigests, standsIn }, distinct);
      await this.#receive(this.#maxMissed, (response) => this.#addStreams(response, streams));
      if (positions.some((position) => !streams.has(position)))
        throw new Corrupt("the ingester has not described every stream");
      return positions.map((position) => streams.get(position)!);
    });
  }

  #addStreams({ streams }: SnapshotResponse, byPosition: Map<number, StreamDescription>): void {
    let bytes = 0;
    for (const stream of streams === undefined ? [] : decodeStreams(streams)) {
      for (const { digests } of stream.chunks) bytes += REMOTE_SPAN_BYTES + (digests?.length ?? 0);
      bytes += estimateLabelBytes(stream.labels);
      byPosition.set(stream.position, stream);
    }
    this.#deps.memory?.reserve(bytes);
  }

  async #receivePage(): Promise<Page> {
    const blocks = new Map<number, Block[]>();
    let end: SnapshotResponse["pageEnd"];
    await this.#receive(this.#maxMissed, (response) => {
      this.#deps.memory?.reserve(response.rows.length);
      for (const { position, block } of decodeRows(response.rows))
        blocks.getOrInsertComputed(position, () => []).push(block);
      this.#addStreams(response, this.#owned);
      end ??= response.pageEnd;
    });
    return { blocks, end: end?.time, isShare: end?.isShare ?? false };
  }

  #fetchAll(windows: readonly StreamWindow[], maxBytes: number): Promise<BlockHandle[][]> {
    return this.#exchange(async () => {
      const handles = windows.map((): BlockHandle[] => []);
      const add = (index: number, create: (window: StreamWindow) => BlockHandle) => {
        if (windows[index] === undefined)
          throw new Corrupt(`rows for window ${index} of ${windows.length}`);
        handles[index]!.push(create(windows[index]));
      };
      this.#send({ maxBytes }, windows);
      await this.#receive(this.#maxMissed, ({ rows, unsent }) => {
        for (const { position, block } of decodeRows(rows))
          add(position, () => toBlockHandle(block));
        for (const piece of decodeWindows(unsent))
          add(piece.stream, ({ stream }) =>
            this.#createHandle({ ...piece, stream }, piece.lineBytes),
          );
      });
      return handles;
    });
  }

  #createHandle(window: StreamWindow, bytes: number): BlockHandle {
    const read = async () => {
      const handles = await this.#readBatch.add(window);
      const blocks = await Promise.all(handles.map((handle) => handle.read()));
      return blocks.length === 0 ? EMPTY_BLOCK : mergeBlocks(blocks).block;
    };
    // The number of rows is unknown, and a block without any would be skipped.
    return { minTime: window.minTime, maxTime: window.maxTime, rows: 1, bytes, read };
  }

  /** Runs one exchange at a time. Throws ReaderLost if it fails or the keepalives stop. */
  #exchange<T>(exchange: () => Promise<T>): Promise<T> {
    return this.#mutex.run(async () => {
      this.#deps.lease.throwIfAborted();
      try {
        return await exchange();
      } catch (cause) {
        this.close();
        this.#deps.lease.throwIfAborted();
        if (cause instanceof MemoryExhausted) throw cause;
        throw new ReaderLost("an ingester failed to complete its part of the query", { cause });
      }
    });
  }

  #send(request: Request, windows: readonly StreamWindow[] = []): void {
    let first = 0;
    for (; first + WINDOWS_PER_MESSAGE < windows.length; first += WINDOWS_PER_MESSAGE)
      this.#requests.put({
        windows: encodeWindows(windows.slice(first, first + WINDOWS_PER_MESSAGE)),
      });
    this.#requests.put({ ...request, windows: encodeWindows(windows.slice(first)), isLast: true });
  }

  /** A failure leaves `#isExchanging` set, so that `close` cancels the call. */
  async #receive(maxMissed: number, receive: (response: SnapshotResponse) => void): Promise<void> {
    const { signal } = this.#closing;
    const ms = Number.isFinite(maxMissed) ? KEEPALIVE_INTERVAL_MS : Infinity;
    const timeout = { clock: this.#deps.clock, ms, signal };
    this.#isExchanging = true;
    for (let isLast = false; !isLast;) {
      const pending = this.#responses.next();
      let next = await waitAtMost(timeout, pending);
      for (let missed = 1; next === undefined; missed++) {
        signal.throwIfAborted();
        if (missed >= maxMissed) throw new Unavailable("the ingester did not respond in time");
        next = await waitAtMost(timeout, pending);
      }
      if (next.done) throw new Unavailable("the ingester has ended the call");
      receive(next.value);
      isLast = next.value.isLast;
    }
    this.#isExchanging = false;
  }
}

function decodeRows(rows: Uint8Array): { position: number; block: Block }[] {
  if (rows.length === 0) return [];
  return decodeColumns(rows).map(({ labelText, rows }) => ({
    position: Number(labelText),
    block: trimBlockText(rows),
  }));
}

/** Collects the items of one tick, such as the spans that a task opens, into one request. */
class Batch<Item, Result> {
  readonly #run: (items: Item[]) => Promise<Result[]>;
  #pending: { readonly items: Item[]; readonly results: Promise<Result[]> } | undefined;

  constructor(run: (items: Item[]) => Promise<Result[]>) {
    this.#run = run;
  }

  async add(item: Item): Promise<Result> {
    this.#pending ??= { items: [], results: this.#start() };
    const { items, results } = this.#pending;
    const index = items.push(item) - 1;
    return (await results)[index]!;
  }

  async #start(): Promise<Result[]> {
    await Promise.resolve();
    const { items } = this.#pending!;
    this.#pending = undefined;
    return await this.#run(items);
  }
}

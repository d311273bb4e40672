/**
 * The lines that ingesters have for a query, in slices. Loki's ingesters send lines of all streams together, so a slice is
 * fetched as a whole when the first of its streams is wanted; the others find theirs there.
 */

import { utf8Size } from "../../bytes/text.ts";
import { trimmed, uniteCopies } from "../../chunk/copies.ts";
import { mergeBlocks } from "../../chunk/merge.ts";
import { sortedByTime } from "../../chunk/sort.ts";
import type { Semaphore } from "../../concurrency/semaphore.ts";
import { quote } from "../../golang/quote.ts";
import { printLabels } from "../../labels/labels.ts";
import type { Block, StreamBlock, StreamId } from "../../model/block.ts";
import { TooLarge } from "../../model/errors.ts";
import { type Schema, touchesBolt } from "../../model/schema.ts";
import { addWarning } from "../../model/stats.ts";
import { msCeilOf, msOf, nsOf } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Select, Span, StreamSpans } from "../../ports/log-source.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { escapeRegex } from "../../query/plan/stream-matchers.ts";
import { ask, one } from "../../rpc/call.ts";
import { DIRECTIONS, type QUERY_REQUEST } from "../../rpc/logproto.ts";
import type { DraftOf } from "../../rpc/message.ts";
import { QUERIER } from "../../rpc/methods.ts";
import { errorOf } from "../../rpc/status.ts";
import { LISTING_MS } from "../../store/index/listings.ts";
import { handleOf } from "../../store/open-span.ts";
import { selectorOf } from "../asked-of-peers.ts";
import { cutSlices, type Slice, type SliceBounds } from "./cut-slices.ts";
import type { KnownStreams } from "./known-streams.ts";
import { sentStreams } from "./sent-streams.ts";

/** What a slice should weigh, all copies of its lines together. */
export const SLICE_BYTES = 8 << 20;
/** Of that, what is little: it waits for no place. */
const LITTLE_SHARE = 1 / 8;
/** Loki 2.9 parses no query of this size. */
const QUERY_BYTES_END = 5120;
/** As many as there are: Loki's ingesters count in 31 bits. */
const ALL_ENTRIES = 2 ** 31 - 1;
/** For so long at least our ingesters keep what they have stored. The store was asked when the query began. */
const KEPT_MS = 2 * LISTING_MS;
const LATE =
  "the query has run for over two minutes: lines that ingesters stored meanwhile may be missing";
/** What a stream of unknown size is assumed to weigh. */
const GUESSED_STREAM_BYTES = 16 << 10;
const NOT_FEW = new TooLarge("more lines pass than a slice holds");

export interface SliceParts {
  readonly known: KnownStreams;
  readonly clock: Clock;
  readonly sliceBytes: number;
  readonly schema: Schema;
  /** Ingesters of this release apply all stages of a log query. */
  readonly release: string | undefined;
  /** Bounds the slices of all queries that are on their way. */
  readonly places: Semaphore;
  /** Puts a question to as many ingesters as have everything among them. */
  ask<T>(question: (peer: RpcPeer, options: CallOptions) => Promise<T>): Promise<T[]>;
  series(): Promise<readonly StreamId[]>;
  /** Spans whose lines stay where they are; undefined where that cannot be had. */
  remote(): Promise<StreamSpans[] | undefined>;
}

/** By the text of their labels. */
type Fetched = Map<string, StreamBlock>;

export class Slices {
  readonly #select: Select;
  readonly #parts: SliceParts;
  /** Those that lines must pass in any case. */
  readonly #filters: string;
  readonly #reader: DraftOf<typeof QUERY_REQUEST>["reader"];
  readonly #startMs: number;

  constructor(select: Select, parts: SliceParts) {
    this.#select = select;
    this.#parts = parts;
    this.#filters = filtersOf(select);
    const { release } = parts;
    const log = release === undefined ? undefined : select.encodedPipeline?.();
    this.#reader = log && { release: release!, log };
    this.#startMs = parts.clock.ticksMs();
  }

  async streams(): Promise<StreamSpans[]> {
    const { matchers, from, through, wants = () => true, byStream = false } = this.#select;
    const { sliceBytes: bytesMax, series } = this.#parts;
    const bytes = await this.#weigh(this.#select);
    if (bytes === undefined) return [];
    const atOnce = await this.#withoutSlices(bytes);
    if (atOnce) return atOnce;
    const whole = { matchers, from, through, bytes, streams: (await series()).filter(wants) };
    if (whole.streams.length === 0) return [];
    const fits = (it: SliceBounds) => utf8Size(this.#queryOf(it)) < QUERY_BYTES_END;
    const slices = await cutSlices(whole, {
      bytesMax,
      byStream,
      fits,
      weigh: (it) => this.#weigh(it),
    });
    const spans = new Map(whole.streams.map((stream) => [stream, [] as Span[]]));
    slices.forEach((slice, number) => {
      const lazySpan = lazySpans(slice, number, () => this.#inTurn(() => this.#fetchLater(slice)));
      for (const stream of slice.streams) spans.get(stream)!.push(lazySpan(stream));
    });
    return Array.from(spans, ([stream, own]) => ({ stream, spans: own }));
  }

  /** Where that is no more than a slice, or the lines can stay where they are. */
  async #withoutSlices(bytes: number): Promise<StreamSpans[] | undefined> {
    const { sliceBytes, remote } = this.#parts;
    const all = async () => spansOf(await this.#fetch(this.#select));
    if (bytes <= LITTLE_SHARE * sliceBytes) return await all();
    const sent = () => (bytes <= sliceBytes ? this.#inTurn(all) : this.#fewLines());
    // Lines that are sent have no digests: stored chunks of their time could not be counted without their text.
    return (await remote()) ?? (await sent());
  }

  /** How many lines pass a filter is only known by trying. */
  async #fewLines(): Promise<StreamSpans[] | undefined> {
    if (this.#filters === "" && this.#reader === undefined) return undefined;
    try {
      return spansOf(await this.#fetch(this.#select, LITTLE_SHARE * this.#parts.sliceBytes));
    } catch (error) {
      if (error === NOT_FEW) return undefined;
      throw error;
    }
  }

  #fetchLater(slice: Slice): Promise<Fetched> {
    const { stats } = this.#select;
    if (stats && this.#parts.clock.ticksMs() - this.#startMs > KEPT_MS) addWarning(stats, LATE);
    return this.#fetch(slice);
  }

  #queryOf(bounds: SliceBounds): string {
    return selectorOf(bounds) + this.#filters;
  }

  #inTurn<T>(fetch: () => Promise<T>): Promise<T> {
    return this.#parts.places.through(fetch, this.#select.signal);
  }

  /** Undefined where there are no lines. Sizes are estimates, so a line on the very edge is not left to them. */
  async #weigh(bounds: SliceBounds): Promise<number | undefined> {
    const wider = { from: msOf(bounds.from) - 1, through: msCeilOf(bounds.through) + 1 };
    const request = { matchers: selectorOf(bounds), ...wider };
    const answers = await this.#parts.ask((peer, options) =>
      ask(peer, QUERIER.stats, request, options),
    );
    if (answers.every(({ streams }) => streams === 0)) return await this.#guessFlushed(request);
    return answers.reduce((sum, answer) => sum + answer.bytes, 0);
  }

  /**
   * With boltdb-shipper, Loki's ingesters leave flushed chunks out of their statistics, although for
   * some minutes nobody else can find them. They still list the streams.
   */
  async #guessFlushed({
    matchers,
    from,
    through,
  }: {
    matchers: string;
    from: number;
    through: number;
  }): Promise<number | undefined> {
    if (!touchesBolt(this.#parts.schema, from, through)) return undefined;
    const request = { groups: [matchers], start: nsOf(from), end: nsOf(through) };
    const answers = await this.#parts.ask((peer, options) =>
      ask(peer, QUERIER.series, request, options),
    );
    const streams = answers.reduce((sum, { series }) => sum + series.length, 0);
    if (streams === 0) return undefined;
    // The guess must shrink with the slice, or halving it by time would not end.
    const share =
      (through - from) / Math.max(through - from, msOf(this.#select.through - this.#select.from));
    return Math.ceil(streams * GUESSED_STREAM_BYTES * share);
  }

  /** Throws NOT_FEW when an ingester sends more than so many bytes. */
  async #fetch(bounds: SliceBounds, bytesMax = Infinity): Promise<Fetched> {
    const { path, request } = QUERIER.query;
    const question = request.encode({
      ...{ selector: this.#queryOf(bounds), start: bounds.from, end: bounds.through },
      ...{ limit: ALL_ENTRIES, direction: DIRECTIONS.forward, reader: this.#reader },
    });
    const answers = await this.#parts.ask(async (peer, options) => {
      const pieces = new Map<StreamId, Block[]>();
      let bytes = 0;
      try {
        for await (const message of peer.stream(path, one(question), options)) {
          bytes += message.length;
          if (bytes > bytesMax) break;
          this.#addPieces(pieces, message);
        }
      } catch (error) {
        throw errorOf(error);
      }
      if (bytes > bytesMax) throw NOT_FEW;
      return pieces;
    });
    const fetched: Fetched = new Map();
    for (const [stream, pieces] of answers.flatMap((answer) => [...answer])) {
      const key = printLabels(stream.labels);
      const [copy, known] = [sortedByTime(mergeBlocks(pieces).block), fetched.get(key)];
      fetched.set(key, { stream, block: known ? uniteCopies([known.block, copy]).block : copy });
    }
    return fetched;
  }

  #addPieces(pieces: Map<StreamId, Block[]>, message: Uint8Array): void {
    for (const { stream, block } of sentStreams(message, this.#parts.known)) {
      if (block.rows === 0 || this.#select.wants?.(stream) === false) continue;
      if (!pieces.has(stream)) pieces.set(stream, []);
      pieces.get(stream)!.push(trimmed(block));
    }
  }
}

/** Gives the span of each stream of a slice, which is fetched when the first of them is opened. */
function lazySpans(
  { from, through, streams, bytes: all }: Slice,
  slice: number,
  fetch: () => Promise<Fetched>,
): (stream: StreamId) => Span {
  const bytes = Math.ceil(all / streams.length);
  let fetching: Promise<Fetched> | undefined;
  return ({ labels }) => {
    let wasOpened = false;
    const open = async () => {
      // Readers keep their spans to the end, so lines are handed out once, and fetched anew for who comes again.
      const own = wasOpened ? fetch() : (fetching ??= fetch());
      wasOpened = true;
      const [fetched, key] = [await own, printLabels(labels)];
      const block = fetched.get(key)?.block;
      fetched.delete(key);
      return block === undefined ? [] : [handleOf(block)];
    };
    return { minTime: from, maxTime: through - 1n, bytes, slice, isFilling: true, open };
  };
}

function spansOf(fetched: Fetched): StreamSpans[] {
  return Array.from(fetched.values(), ({ stream, block }) => ({ stream, spans: [spanOf(block)] }));
}

function spanOf(block: Block): Span {
  const handle = handleOf(block);
  const { minTime, maxTime, bytes } = handle;
  return { minTime, maxTime, bytes, slice: 0, isFilling: true, open: async () => [handle] };
}

/** What a line must have in its text, so that others stay where they are. */
function filtersOf({ literals = [] }: Select): string {
  return literals
    .map((texts) =>
      texts.length === 1
        ? ` |= ${quote(texts[0]!)}`
        : ` |~ ${quote(texts.map(escapeRegex).join("|"))}`,
    )
    .join("");
}

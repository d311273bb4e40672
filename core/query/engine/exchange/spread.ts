/**
 * Spreads the stored chunks of a large metric query over the queriers of a cluster. Each row group
 * of an index segment, or each chunk whose text is parsed, always goes to the same querier, which
 * therefore caches only its own share.
 * The querier that was asked lists the chunks, and merges the partial results.
 *
 * No result depends on another querier: a share that fails or is late is also scanned here.
 */

import { mix } from "../../../lib/bytes/hash.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { hashText } from "../../../logql/stages/decode-text.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { StoredSpan } from "../../../ports/log-source.ts";
import type { PartialResult } from "../operators/partial-aggregate.ts";
import { encodeMessage } from "../plan/message.ts";
import type { MetricFragment } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { OrderedSpan, ScanBounds } from "../spans/scan-order.ts";
import type { SpansInOrder } from "../spans/scan-ranges.ts";
import { decodeResult } from "./pushdown.ts";

/** Chunks of a stream, and the inclusive time range of them that is to be aggregated. */
export interface ShareItem extends ScanBounds {
  readonly stream: StreamId;
  readonly refs: readonly ChunkRef[];
}

export interface Share {
  readonly tenant: string;
  /** An encoded plan fragment. */
  readonly work: Uint8Array;
  readonly items: readonly ShareItem[];
}

export interface PeerQueriers {
  /** Returns the IDs of all queriers, including this one. */
  list(): readonly string[];
  /** False for this querier, and for a while for one that has failed. */
  mayCall(id: string): boolean;
  /** Returns the encoded partial result, which it charges to `memory` as it arrives. */
  aggregate(
    id: string,
    share: Share,
    signal: AbortSignal,
    memory: MemoryReservation,
  ): Promise<Uint8Array>;
  noteOutcome(id: string, isServed: boolean): void;
}

type ScanHere = (streams: readonly SpansInOrder[], signal: AbortSignal) => Promise<PartialResult>;

/** A segment is spread over at most this many queriers, since each must read its directory. */
const MAX_QUERIERS_PER_SEGMENT = 8;
/** Adjacent groups are read together. Several stripes keep the streams of one selector apart too. */
const STRIPES_PER_QUERIER = 4;
/** Parsing a line costs at least this many times as much as reading its columns. */
const TEXT_COST_FACTOR = 8;

export class Spread {
  /** The spans that this querier scans. */
  readonly own: readonly SpansInOrder[];
  readonly #peers: PeerQueriers;
  readonly #tenant: string;
  readonly #shares: [id: string, streams: SpansInOrder[]][];

  /** Returns undefined unless the streams have enough stored lines for other queriers. */
  static create(
    streams: readonly SpansInOrder[],
    { tenant, peers }: { readonly tenant: string; readonly peers: PeerQueriers },
    { parsesAllText }: { readonly parsesAllText: boolean },
  ) {
    const { isEnabled, thresholds } = FAST_PATHS.spread;
    let bytes = 0;
    for (const { spans } of streams)
      for (const { span } of spans) if (span.kind === "stored") bytes += span.lineBytes ?? 0;
    const cost = parsesAllText ? TEXT_COST_FACTOR * bytes : bytes;
    const ids = isEnabled && cost >= thresholds.minBytes ? peers.list() : [];
    if (ids.length < 2) return undefined;
    return new Spread(streams, tenant, peers, new Placement(ids, parsesAllText));
  }

  private constructor(
    streams: readonly SpansInOrder[],
    tenant: string,
    peers: PeerQueriers,
    placement: Placement,
  ) {
    const callable = new Set(placement.ids.filter((id) => peers.mayCall(id)));
    const shares = new Map<string, SpansInOrder[]>();
    this.own = streams.map(({ stream, spans }) => {
      let latestEnd: bigint | undefined;
      const kept = spans.filter((ordered, index) => {
        const { span, low, high } = ordered;
        // Overlapping spans may have duplicates, which only one scan can find.
        const next = spans[index + 1];
        const isAfterAll = latestEnd === undefined || low > latestEnd;
        const isApart = isAfterAll && (next === undefined || next.low > high);
        if (latestEnd === undefined || high > latestEnd) latestEnd = high;
        if (!isApart || span.kind !== "stored" || span.listRefs === undefined) return true;
        const id = placement.find(ordered);
        if (!callable.has(id)) return true;
        shares.getOrInsertComputed(id, () => []).push({ stream, spans: [ordered] });
        return false;
      });
      return { stream, spans: kept };
    });
    this.#peers = peers;
    this.#tenant = tenant;
    // A fixed order keeps floating-point sums the same from one query to the next.
    this.#shares = [...shares].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  /**
   * Sends the shares. Call the returned function when the own spans are done, to get a result for
   * each share. A share is late once it has taken twice as long as those, and some time more.
   */
  start({ scan, leaves, steps }: MetricFragment, { clock, signal, memory }: ScanContext) {
    const startMs = clock.ticksMs();
    const work = encodeMessage({ scan, leaves, steps });
    const finishers = this.#shares.map(([id, streams]) => {
      FAST_PATHS.spread.uses++;
      const done = new AbortController();
      const shareSignal = signal ? deriveSignal(signal, done.signal) : done.signal;
      const share = { tenant: this.#tenant, work, items: streams.map(toItem) };
      const received = memory.child();
      const remote = this.#peers
        .aggregate(id, share, shareSignal, received)
        .then((bytes) => decodeResult(bytes, leaves.length))
        // A querier that cannot read a chunk may be at fault itself.
        .then((result) => (result.stats.warnings.length === 0 ? result : undefined))
        .catch(() => undefined);
      return async (scanHere: ScanHere): Promise<PartialResult> => {
        try {
          const ms = clock.ticksMs() - startMs + FAST_PATHS.spread.thresholds.graceMs;
          const timely = await waitAtMost({ clock, ms, signal }, remote);
          signal?.throwIfAborted();
          const local = timely === undefined ? scanHere(streams, shareSignal) : undefined;
          const served = timely ?? (await Promise.race([remote, local!.then(() => undefined)]));
          this.#peers.noteOutcome(id, served !== undefined);
          return served ?? (await local!);
        } finally {
          done.abort();
          received.close();
        }
      };
    });
    return (scanHere: ScanHere) => finishers.map((finish) => finish(scanHere));
  }
}

function toItem({ stream, spans: [only] }: SpansInOrder): ShareItem {
  const { span, low, high } = only!;
  return { stream, low, high, refs: (span as StoredSpan).listRefs!() };
}

/**
 * Ranks the queriers for each segment by rendezvous hashing, and deals out its groups in turn. Text is
 * placed chunk by chunk instead, since the few groups of one service would often go to one querier.
 */
class Placement {
  readonly ids: readonly string[];
  readonly #isByChunk: boolean;
  readonly #queriers: readonly { readonly id: string; readonly hash: number }[];
  readonly #rankings = new Map<number, readonly string[]>();

  constructor(ids: readonly string[], isByChunk: boolean) {
    this.ids = ids;
    this.#isByChunk = isByChunk;
    this.#queriers = ids.toSorted().map((id) => ({ id, hash: hashText(id) }));
  }

  find({ span, chunk }: OrderedSpan): string {
    const place = this.#isByChunk ? undefined : chunk?.group.place;
    if (place === undefined) return this.#rank((span as StoredSpan).chunk.ref.checksum)[0]!;
    const ranking = this.#rankings.getOrInsertComputed(place.segment, () =>
      this.#rank(place.segment),
    );
    const stripeGroups = Math.ceil(place.count / (STRIPES_PER_QUERIER * ranking.length));
    return ranking[Math.floor(place.index / stripeGroups) % ranking.length]!;
  }

  #rank(key: number): string[] {
    return this.#queriers
      .map(({ id, hash }) => ({ id, score: mix(mix(hash, key), hash) }))
      .sort((a, b) => a.score - b.score)
      .slice(0, MAX_QUERIERS_PER_SEGMENT)
      .map(({ id }) => id);
  }
}

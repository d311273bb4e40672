/** One push on its way into memory, a portion at a time, under the limits of its tenant: what is to be logged, and what was refused. */

import { lineBytes } from "../../model/block.ts";
import type { BadRequest } from "../../model/errors.ts";
import type { Limits, LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { EntriesToLog } from "../../storage/wal/record.ts";
import { type Appended, appendRows, lateWindow, type RateOfPush, takeWholePush } from "./append.ts";
import type { ChunkMaker } from "./chunk-maker.ts";
import type { Instance } from "./instance.ts";
import type { Piece } from "./portions.ts";
import { joinRefusals, type RefusedEntry, streamLimitExceeded, streamRefused } from "./refusals.ts";
import type { IngesterSettings } from "./settings.ts";
import type { Stream } from "./stream.ts";
import { type Sharing, streamLimitOf } from "./stream-limit.ts";
import type { StreamRates } from "./stream-rates.ts";

/** What a push needs of the ingester. */
interface Taker {
  readonly parts: {
    readonly settings: IngesterSettings;
    readonly limits: LimitsProvider;
    readonly clock: Clock;
    readonly meter: Meter;
    readonly ring?: () => Sharing;
  };
  readonly rates: StreamRates;
  readonly chunkMaker: ChunkMaker;
}

/** A portion that is in memory. */
export interface TakenPortion {
  /** Streams that the WAL does not know yet. */
  readonly introduced: ReadonlySet<Stream>;
  /** The stream of each group. */
  readonly logged: readonly Stream[];
  readonly groups: readonly EntriesToLog[];
  /** Packed bytes of chunks that are full since. */
  readonly filled: number;
}

/** The stream of the push whose pieces are coming: it has one answer and counts as one push, however many they are. */
interface AtHand {
  readonly pushed: PushStream;
  ofPush?: RateOfPush;
  isCounted?: true;
  refusals?: { listed: RefusedEntry[]; last: RefusedEntry; refused: number };
}

export class TakenPush {
  readonly #ingester: Taker;
  readonly #instance: Instance;
  readonly #limits: Limits;
  readonly #isLogged: boolean;
  readonly #errors: BadRequest[] = [];
  #atHand: AtHand | undefined;

  constructor(ingester: Taker, instance: Instance, { isLogged }: { isLogged: boolean }) {
    this.#ingester = ingester;
    this.#instance = instance;
    this.#limits = ingester.parts.limits.of(instance.tenant);
    this.#isLogged = isLogged;
  }

  /** Streams are looked up anew for each portion: a flush in between may have let go of one. */
  take(portion: readonly Piece[]): TakenPortion {
    const introduced = new Set<Stream>();
    const logged: Stream[] = [];
    const groups: EntriesToLog[] = [];
    let filled = 0;
    for (const piece of portion) {
      const { pushed, rows } = piece;
      const stream = this.#instance.find(pushed.labelText) ?? this.#create(piece);
      if (stream === undefined) continue;
      if (stream.unintroduced) introduced.add(stream);
      const appended = this.#append(stream, piece);
      filled += appended.filled;
      if (appended.count === 0) continue;
      if (this.#isLogged) stream.unlogged = stream.entryCount;
      logged.push(stream);
      groups.push({
        ref: stream.fingerprint,
        counter: stream.entryCount,
        rows,
        ...(appended.rows === undefined ? {} : { selection: appended.rows }),
      });
    }
    return { introduced, logged, groups, filled };
  }

  /** After the last portion: the answer, unless all was taken. */
  refusal(): BadRequest | undefined {
    this.#endStream();
    return this.#errors.length > 0 ? joinRefusals(this.#errors) : undefined;
  }

  #append(stream: Stream, { pushed, rows }: Piece): Appended {
    const { parts, rates, chunkMaker } = this.#ingester;
    const { tenant } = this.#instance;
    const { perStreamRateLimit, perStreamRateLimitBurst, shardStreams } = this.#limits;
    if (this.#atHand?.pushed !== pushed) this.#endStream();
    const atHand = (this.#atHand ??= { pushed });
    const nowMs = parts.clock.nowMs();
    const burst = Math.max(perStreamRateLimitBurst, 1);
    const rate = perStreamRateLimit > 0 ? { rate: perStreamRateLimit, burst } : undefined;
    if (shardStreams.enabled) atHand.ofPush ??= takeWholePush(stream, pushed.rows, { rate, nowMs });
    const appended = appendRows(stream, rows, {
      nowMs,
      window: lateWindow(parts.settings),
      acceptsLate: parts.settings.acceptLateLines,
      ordered: !this.#limits.unorderedWrites,
      ofPush: atHand.ofPush,
      rate,
      refusalsListed:
        parts.settings.maxReturnedStreamErrors - (atHand.refusals?.listed.length ?? 0),
      newChunk: chunkMaker,
    });
    if (shardStreams.enabled && appended.count > 0 && !atHand.isCounted) {
      rates.add(tenant, stream, lineBytes(pushed.rows));
      atHand.isCounted = true;
    }
    for (const [reason, { lines, bytes }] of appended.discarded)
      this.#discard(reason, lines, bytes);
    if (appended.lastRefusal !== undefined) {
      const { listed = [], refused = 0 } = atHand.refusals ?? {};
      atHand.refusals = {
        listed: [...listed, ...appended.listed],
        last: appended.lastRefusal,
        refused: refused + appended.refused,
      };
    }
    return appended;
  }

  #endStream(): void {
    const atHand = this.#atHand;
    this.#atHand = undefined;
    if (atHand?.refusals === undefined) return;
    const { labelText, rows } = atHand.pushed;
    const { tenant } = this.#instance;
    this.#errors.push(streamRefused({ tenant, labelText, ...atHand.refusals, total: rows.rows }));
  }

  #create({ pushed, rows }: Piece): Stream | undefined {
    const instance = this.#instance;
    const { tenant } = instance;
    const { meter, ring } = this.#ingester.parts;
    const { limit, streams } = streamLimitOf(this.#limits, ring?.());
    if (instance.streamCount >= streams) {
      this.#endStream();
      this.#discard("stream_limit", rows.rows, lineBytes(rows));
      this.#errors.push(streamLimitExceeded(tenant, limit, rows.rows));
      return undefined;
    }
    const stream = instance.create(pushed.labels, pushed.labelText);
    stream.unintroduced = this.#isLogged;
    meter.count("loki_ingester_streams_created_total", 1, { tenant });
    return stream;
  }

  #discard(reason: string, lines: number, bytes: number): void {
    const { meter } = this.#ingester.parts;
    const labels = { reason, tenant: this.#instance.tenant };
    meter.count("loki_discarded_samples_total", lines, labels);
    meter.count("loki_discarded_bytes_total", bytes, labels);
  }
}

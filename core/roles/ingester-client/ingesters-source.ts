/**
 * The ingesters of a ring as one source of lines. They are asked by Loki's own calls, so it does not matter whose they
 * are, but for the much that a metric query may read. As many have to answer as have everything among them.
 */

import { deriveSignal } from "../../concurrency/scheduler.ts";
import { Semaphore } from "../../concurrency/semaphore.ts";
import { uniteTexts } from "../../index/texts.ts";
import { labelsOf } from "../../labels/labels.ts";
import { distinctStreams, numbersByLabels } from "../../labels/stream-numbers.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msOf } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import type { Ring } from "../../ports/ring.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { ask } from "../../rpc/call.ts";
import { QUERIER } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import { isUnknownCall } from "../../rpc/status.ts";
import { indexedSelectorOf, selectorOf } from "../asked-of-peers.ts";
import { asTenant, MERGING, OUR_QUERIER } from "../caller.ts";
import { volumesOf } from "../peer-volumes.ts";
import { SLICE_BYTES, Slices } from "./ingester-slices.ts";
import { KnownStreams } from "./known-streams.ts";
import { type AskMember, askQuorum } from "./quorum.ts";
import { SnapshotCall } from "./snapshot-call.ts";
import { type Described, SnapshotReader, withoutSame } from "./snapshot-reader.ts";

export interface IngestersParts {
  readonly ring: Ring;
  readonly peers: PeerPool;
  readonly clock: Clock;
  /** tsdb is assumed without it. */
  readonly schema?: Schema;
  /** What a slice of lines should weigh, all copies together; SLICE_BYTES when left out. */
  readonly sliceBytes?: number;
  /** Ingesters of this release run the stages of queries over their lines; without it none do. */
  readonly release?: string | undefined;
}

/** One thread takes them apart: more would only wait in memory. */
const SLICES_AT_ONCE = 3;

/** Asks one ingester. */
export type AskPeer<T> = (peer: RpcPeer, options: CallOptions) => Promise<T>;

export class IngestersSource implements LogSource {
  readonly #parts: IngestersParts;
  readonly #known = new KnownStreams();
  readonly #places: Semaphore;

  constructor(parts: IngestersParts) {
    this.#parts = parts;
    this.#places = new Semaphore(SLICES_AT_ONCE);
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const quick = new Set<string>();
    const slices = new Slices(select, {
      known: this.#known,
      schema: this.#parts.schema ?? [],
      sliceBytes: this.#parts.sliceBytes ?? SLICE_BYTES,
      clock: this.#parts.clock,
      release: this.#parts.release,
      places: this.#places,
      ask: (question) => this.#ask(select, question, quick),
      series: () => this.series(select),
      remote: () => this.#remoteSpans(select, quick),
    });
    return await slices.streams();
  }

  /** Undefined where one of those that are needed is Loki's, of another release, or fails: then all are asked for their lines. */
  async #remoteSpans(select: Select, quick: Set<string>): Promise<StreamSpans[] | undefined> {
    const { release, clock } = this.#parts;
    const { allowsPushdown, signal, from, through, shards = [] } = select;
    if (release === undefined || !allowsPushdown || signal === undefined) return undefined;
    const opening = { release, selector: selectorOf(select), from, through, shards };
    const failed = new AbortController();
    const wanted = deriveSignal(signal, failed.signal);
    const open: AskPeer<Described[]> = (peer, options) =>
      new SnapshotReader(new SnapshotCall(peer, { ...options, signal: wanted }, clock))
        .streams(opening, { known: this.#known, signal: options.signal! })
        .catch((error) => {
          // To ask it again would be to wait for one that hangs.
          throw isUnknownCall(error) ? new BadRequest(error.message) : error;
        });
    try {
      return withoutSame(await this.#ask(select, open, quick));
    } catch (error) {
      failed.abort(error);
      signal.throwIfAborted();
      return undefined;
    }
  }

  async labelNames(select: Select): Promise<string[]> {
    return await this.#labels(select, { name: "", values: false });
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    return await this.#labels(select, { name, values: true });
  }

  async series(select: Select): Promise<StreamId[]> {
    const { from: start, through: end } = select;
    const groups = select.matchers.length === 0 ? [] : [selectorOf(select)];
    const request = { start, end, groups };
    const answers = await this.#ask(select, (peer, options) =>
      ask(peer, QUERIER.series, request, options),
    );
    return distinctStreams(
      answers.map(({ series }) =>
        series.map((found) => this.#known.of(labelsOf(found?.labels ?? {}))),
      ),
    );
  }

  /** Keys of chunks that are stored, and may not be in an index that others have. */
  async chunkNames(select: Select): Promise<string[]> {
    const { from: start, through: end } = select;
    const request = { matchers: indexedSelectorOf(select), start, end };
    const answers = await this.#ask(select, (peer, options) =>
      ask(peer, QUERIER.chunkIds, request, options),
    );
    return answers.flatMap(({ chunkIDs }) => chunkIDs);
  }

  /** Whether any of them has a chunk that begins before a moment. Of Loki's, which do not say it, none has. */
  async hasBefore(tenant: Tenant, moment: bigint): Promise<boolean> {
    const request = { matchers: "{}", from: 0, through: msOf(moment) };
    try {
      const answers = await this.#ask({ tenant }, (peer, options) =>
        ask(peer, QUERIER.stats, request, options),
      );
      return answers.some(({ streams }) => streams > 0);
    } catch (error) {
      if (error instanceof BadRequest) return false;
      // Whoever asks them for lines hears why that fails.
      return true;
    }
  }

  /** Of each stream what the member says that knows most of it: the others have the same lines, or fewer. */
  async volume(select: Select): Promise<StreamVolume[]> {
    const names = await this.#labels(select, { name: "", values: false });
    if (names.length === 0) return [];
    const known = this.#known;
    const answers = await this.#ask(select, (peer, options) =>
      volumesOf(peer, QUERIER, { select, names, known, options }),
    );
    const most: StreamVolume[] = [];
    numbersByLabels(answers.map((found) => found.map(({ stream }) => stream))).forEach(
      (numbers, member) => {
        answers[member]!.forEach((volume, index) => {
          const known = most[numbers[index]!];
          if (known === undefined || volume.bytes > known.bytes) most[numbers[index]!] = volume;
        });
      },
    );
    return most;
  }

  async #labels(
    select: Select,
    asked: { readonly name: string; readonly values: boolean },
  ): Promise<string[]> {
    const { matchers, from: start, through: end } = select;
    const query = matchers.length === 0 ? "" : selectorOf(select);
    const request = { ...asked, start, end, query };
    const answers = await this.#ask(select, (peer, options) =>
      ask(peer, QUERIER.label, request, options),
    );
    return uniteTexts(answers.map(({ values }) => [...values]));
  }

  #ask<T>(
    { tenant, signal }: Pick<Select, "tenant" | "signal">,
    question: AskPeer<T>,
    quick?: Set<string>,
  ): Promise<T[]> {
    const { ring, peers, clock } = this.#parts;
    const member: AskMember<T> = ({ address }, ending) =>
      question(
        peers.at(address),
        asTenant(tenant, { signal: ending, metadata: { [OUR_QUERIER]: MERGING } }),
      );
    return askQuorum(ring.everybody("read"), member, { signal, clock, quick });
  }
}

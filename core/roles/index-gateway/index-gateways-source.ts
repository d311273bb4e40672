/**
 * The store as index gateways know it, for a querier that does not read the index itself: they name the chunks, and those are
 * read here. Loki's and ours are asked alike.
 */
import { sortTexts } from "../../index/texts.ts";
import { labelsOf } from "../../labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import { ask } from "../../rpc/call.ts";
import { INDEX_GATEWAY } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import { refOf, streamOfChunks } from "../../store/chunks/named-chunks.ts";
import type { Buckets } from "../../store/objects/buckets.ts";
import { askOneOf } from "../ask-one-of.ts";
import { boundsOf, indexedSelectorOf, selectorOf } from "../asked-of-peers.ts";
import { asTenant } from "../caller.ts";
import type { AskPeer } from "../ingester-client/ingesters-source.ts";
import { KnownStreams } from "../ingester-client/known-streams.ts";
import { volumesOf } from "../peer-volumes.ts";
import { decodeStreamChunks } from "./stream-chunks.ts";

export interface IndexGatewaysParts {
  /** Addresses of those that know a tenant's index, the one to ask first in front. */
  readonly gateways: (tenant: Tenant) => readonly string[];
  readonly peers: PeerPool;
  /** Where the chunks are. Its own index stands in when no gateway answers. */
  readonly buckets: Buckets;
  readonly clock: Clock;
  readonly journal: Journal;
}

/** After so long without an answer the next one is asked as well. */
const PATIENCE_MS = 2000;
/** Gateways that did not answer are not waited for during this time. */
const AWAY_MS = 15_000;
/** Loki's name for all that is no metric. */
const metricName = "logs";

export class IndexGatewaysSource implements LogSource {
  readonly #parts: IndexGatewaysParts;
  readonly #known = new KnownStreams();
  /** Told once, not with each query. */
  #areAway = false;
  #nextTryMs = 0;
  /** Whether the last gateway understood our extension of GetChunkRef. */
  #hasExtension = false;

  constructor(parts: IndexGatewaysParts) {
    this.#parts = parts;
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const { buckets } = this.#parts;
    const found = await this.#chunkRefs(select, { totals: false });
    if (found === undefined) return await buckets.source.streams(select);
    const { refs } = found;
    if (found.streams !== undefined)
      return decodeStreamChunks(found.streams, this.#known).map(({ stream, chunks }) => ({
        stream,
        spans: buckets.spans(select, stream, chunks),
      }));
    const streams = new Map(
      (await this.series(select)).map((stream) => [stream.fingerprint, stream] as const),
    );
    const chunks = new Map<bigint, ChunkRef[]>();
    for (const ref of refs) {
      const { fingerprint, from: fromMs, through: throughMs, checksum } = ref!;
      const known = chunks.get(fingerprint);
      const chunk = refOf({ fromMs, throughMs, checksum });
      if (known === undefined) chunks.set(fingerprint, [chunk]);
      else known.push(chunk);
    }
    const all = Array.from(chunks, async ([fingerprint, refs]) => {
      const stream =
        streams.get(fingerprint) ?? (await streamOfChunks(buckets, select, { fingerprint, refs }));
      return stream && { stream, spans: buckets.spans(select, stream, refs) };
    });
    return (await Promise.all(all)).filter((some) => some !== undefined);
  }

  async series(select: Select): Promise<StreamId[]> {
    const request = { ...boundsOf(select), matchers: indexedSelectorOf(select) };
    const found = await this.#ask(select, (peer, options) =>
      ask(peer, INDEX_GATEWAY.series, request, options),
    );
    return found ? this.#streamsOf(found.series) : this.#parts.buckets.source.series(select);
  }

  async labelNames(select: Select): Promise<string[]> {
    // Gateways of 2.9 know the names of all streams only.
    if (select.matchers.length > 0) {
      const names = new Set<string>();
      for (const { labels } of await this.series(select))
        for (const [name] of labels) names.add(name);
      return sortTexts([...names]);
    }
    const request = { metricName, ...boundsOf(select), matchers: "{}" };
    const found = await this.#ask(select, (peer, options) =>
      ask(peer, INDEX_GATEWAY.labelNames, request, options),
    );
    return found ? [...found.values] : this.#parts.buckets.source.labelNames(select);
  }

  async labelValues(select: Select, labelName: string): Promise<string[]> {
    const request = { metricName, labelName, ...boundsOf(select), matchers: selectorOf(select) };
    const found = await this.#ask(select, (peer, options) =>
      ask(peer, INDEX_GATEWAY.labelValues, request, options),
    );
    return found ? [...found.values] : this.#parts.buckets.source.labelValues(select, labelName);
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const sized = this.#hasExtension ? await this.#chunkRefs(select, { totals: true }) : undefined;
    if (sized?.volumes !== undefined)
      return sized.volumes.streams.map(({ labels, chunks, entries, bytes }) => ({
        stream: this.#known.named(labels),
        chunks,
        entries,
        bytes,
      }));
    const names = await this.labelNames(select);
    if (names.length === 0) return [];
    const known = this.#known;
    const found = await this.#ask(select, (peer, options) =>
      volumesOf(peer, INDEX_GATEWAY, { select, names, known, options }),
    );
    return found ?? this.#parts.buckets.source.volume(select);
  }

  async #chunkRefs(select: Select, byStream: { readonly totals: boolean }) {
    const request = { ...boundsOf(select), matchers: indexedSelectorOf(select), byStream };
    const found = await this.#ask(select, (peer, options) =>
      ask(peer, INDEX_GATEWAY.chunkRefs, request, options),
    );
    this.#hasExtension = (found?.streams ?? found?.volumes) !== undefined;
    return found;
  }

  #streamsOf(series: readonly ({ readonly labels: readonly (Pair | undefined)[] } | undefined)[]) {
    return series.map((each) =>
      this.#known.of(labelsOf(each!.labels.map((pair) => [pair!.name, pair!.value] as const))),
    );
  }

  /** Undefined when none of them answers: a gateway that restarts costs nobody an answer. */
  async #ask<T>({ tenant, signal }: Select, question: AskPeer<T>): Promise<T | undefined> {
    const { gateways, peers, clock, journal } = this.#parts;
    if (this.#areAway && clock.ticksMs() < this.#nextTryMs) return undefined;
    const asked = (address: string, ending: AbortSignal) =>
      question(peers.at(address), asTenant(tenant, { signal: ending }));
    try {
      const options = { clock, signal, patienceMs: PATIENCE_MS };
      const answer = await askOneOf(gateways(tenant), asked, options);
      this.#areAway = false;
      return answer;
    } catch (err) {
      if (!(err instanceof Unavailable) || signal?.aborted) throw err;
      if (!this.#areAway)
        journal.log("warn", "no index gateway answers, the index is read here", { err });
      this.#areAway = true;
      this.#nextTryMs = clock.ticksMs() + AWAY_MS;
      return undefined;
    }
  }
}

interface Pair {
  readonly name: string;
  readonly value: string;
}

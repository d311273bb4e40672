/** The store through index gateways, ours or Loki's: they list the chunks, which are read here. */

import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { INDEX_GATEWAY } from "../../cluster/rpc/methods.ts";
import type { Network, PeerCall } from "../../cluster/rpc/quorum.ts";
import { Quorum, unaryCall } from "../../cluster/rpc/quorum.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { groupBy } from "../../model/maps.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import { readStreamFromChunks, toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { IndexedSeries } from "../../storage/tsdb/series-cache.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";
import { indexRequest, indexSelector, volumesCall } from "./index-calls.ts";
import { StreamCache } from "./stream-cache.ts";
import { decodeStreamChunks } from "./stream-chunks.ts";

export interface IndexGatewaysOptions extends Network {
  /** The addresses for a tenant, in the order to try them. */
  readonly gateways: (tenant: Tenant) => readonly string[];
  /** Has the chunks. Its own index is the fallback when no gateway responds. */
  readonly buckets: Buckets;
  readonly logger: Logger;
}

/** How long gateways are bypassed after all have failed. */
const BACKOFF_MS = 15_000;
const metricName = "logs";

export class IndexGatewaysSource implements LogSource {
  readonly #options: IndexGatewaysOptions;
  readonly #streamCache = new StreamCache();
  /** Set during an outage, which is logged once. */
  #retryAtMs: number | undefined;
  /** Whether the last gateway understood our extension of GetChunkRef. */
  #hasExtension = false;

  constructor(options: IndexGatewaysOptions) {
    this.#options = options;
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const { buckets } = this.#options;
    const found = await this.#chunkRefs(select, { totals: false });
    if (found === undefined) return await buckets.source.streams(select);
    const withSpans = ({ stream, chunks }: IndexedSeries) => ({
      stream,
      spans: buckets.spans(select, stream, chunks),
    });
    if (found.streams) return decodeStreamChunks(found.streams, this.#streamCache).map(withSpans);
    const streams = new Map((await this.series(select)).map((it) => [it.fingerprint, it]));
    const groups = groupBy(found.refs, ({ fingerprint }) => fingerprint);
    const all = Array.from(groups, async ([fingerprint, sent]) => {
      const refs = sent.map((it) =>
        toUnsizedRef({ ...it, fromMs: it.from, throughMs: it.through }),
      );
      const stream =
        streams.get(fingerprint) ??
        (await readStreamFromChunks(buckets, select, { fingerprint, refs }));
      return stream ? [withSpans({ stream, chunks: refs })] : [];
    });
    return (await Promise.all(all)).flat();
  }

  async series(select: Select): Promise<StreamId[]> {
    const request = { ...indexRequest(select), matchers: indexSelector(select) };
    const found = await this.#call(select, unaryCall(INDEX_GATEWAY.series, request));
    if (found === undefined) return await this.#options.buckets.source.series(select);
    return found.series.map(({ labels }) =>
      this.#streamCache.fromLabels(
        createLabels(labels.map(({ name, value }) => [name, value] as const)),
      ),
    );
  }

  async labelNames(select: Select): Promise<string[]> {
    // Gateways of Loki 2.9 ignore the matchers of this call.
    if (select.matchers.length > 0) {
      const names = new Set<string>();
      for (const { labels } of await this.series(select))
        for (const [name] of labels) names.add(name);
      return sortByBytes([...names]);
    }
    const request = { ...indexRequest(select), metricName };
    const found = await this.#call(select, unaryCall(INDEX_GATEWAY.labelNames, request));
    return found ? [...found.values] : this.#options.buckets.source.labelNames(select);
  }

  async labelValues(select: Select, labelName: string): Promise<string[]> {
    const request = { ...indexRequest(select), metricName, labelName };
    const found = await this.#call(select, unaryCall(INDEX_GATEWAY.labelValues, request));
    return found ? [...found.values] : this.#options.buckets.source.labelValues(select, labelName);
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const sized = this.#hasExtension ? await this.#chunkRefs(select, { totals: true }) : undefined;
    const totals = sized?.volumes?.streams;
    if (totals)
      return totals.map((it) => ({ ...it, stream: this.#streamCache.fromText(it.labels) }));
    const names = await this.labelNames(select);
    if (names.length === 0) return [];
    const call = volumesCall(INDEX_GATEWAY, select, names, this.#streamCache);
    const found = await this.#call(select, call);
    return found ?? this.#options.buckets.source.volume(select);
  }

  async #chunkRefs(select: Select, byStream: { readonly totals: boolean }) {
    const request = { ...indexRequest(select), matchers: indexSelector(select), byStream };
    const found = await this.#call(select, unaryCall(INDEX_GATEWAY.chunkRefs, request));
    this.#hasExtension = (found?.streams ?? found?.volumes) !== undefined;
    return found;
  }

  /** Any one gateway is a quorum. Undefined when none responds, so that a restart fails no query. */
  async #call<T>({ tenant, signal }: Select, call: PeerCall<T>) {
    const { gateways, clock, logger } = this.#options;
    if (this.#retryAtMs !== undefined && clock.ticksMs() < this.#retryAtMs) return undefined;
    try {
      const instances = gateways(tenant).map((address) => ({ id: address, address, zone: "" }));
      if (instances.length === 0) throw new Unavailable("no peer is available");
      const members = { instances, errorsMax: instances.length - 1 };
      const quorum = new Quorum(() => members, this.#options, asTenant(tenant, { signal }));
      quorum.preferred.add(instances[0]!.id);
      const [response] = await quorum.call((peer, options) => call(peer, options).catch(failOver));
      this.#retryAtMs = undefined;
      return response;
    } catch (err) {
      if (!(err instanceof Unavailable) || signal?.aborted) throw err;
      if (this.#retryAtMs === undefined)
        logger.log("warn", "no index gateway responds; reading the index directly", { err });
      this.#retryAtMs = clock.ticksMs() + BACKOFF_MS;
      return undefined;
    }
  }
}

/** Only a bad request would fail on every gateway. */
function failOver(cause: unknown): never {
  if (cause instanceof BadRequest || cause instanceof Unavailable) throw cause;
  throw new Unavailable(`invalid response from an index gateway: ${cause}`, { cause });
}

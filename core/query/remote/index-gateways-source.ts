/**
 * A LogSource that queries the index through index gateways, either lokits' or Loki's. The gateways
 * return chunk references, and this process reads the chunks from object storage.
 */

import { asTenant, LISTING_GENERATION_KEY } from "../../cluster/rpc/call-metadata.ts";
import type { CHUNK_REFS_REQUEST } from "../../cluster/rpc/logproto.ts";
import { INDEX_GATEWAY } from "../../cluster/rpc/methods.ts";
import type { Network, PeerCall } from "../../cluster/rpc/quorum.ts";
import { Quorum, unaryCall } from "../../cluster/rpc/quorum.ts";
import type { MessageInit } from "../../lib/bytes/proto-message.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest, TooManyStreams, Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import { readStreamFromChunks, toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { IndexedSeries } from "../../storage/tsdb/series-cache.ts";
import { listLabelNames } from "../engine/restricted-source.ts";
import { buildIndexRequest, createVolumesCall, printIndexSelector } from "./index-calls.ts";
import { estimateLabelBytes, findMinDeferredStreams, StreamCache } from "./stream-cache.ts";
import { decodeStreamChunks, estimateLabelsBytes } from "./stream-chunks.ts";
import { addSums, buildSumsRequest, decodeSizes } from "./volume-sums.ts";

export interface IndexGatewaysOptions extends Network {
  /** The addresses for a tenant, in the order to try them. */
  readonly gateways: (tenant: Tenant) => readonly string[];
  /** The storage that holds the chunks. Its index is read directly when no gateway responds. */
  readonly buckets: Buckets;
  readonly logger: Logger;
}

/** How long gateways are bypassed after all have failed. */
const BACKOFF_MS = 15_000;
/** The metric name that Loki's legacy index gives every stream. */
const metricName = "logs";

export class IndexGatewaysSource implements LogSource {
  readonly #options: IndexGatewaysOptions;
  /** Distinguishes the listing generations of this process from those of others. */
  readonly #startTime: bigint;
  readonly #streamCache = new StreamCache();
  /**
   * When to try the gateways again. It stays set during an outage, so that the outage is logged
   * only once.
   */
  #retryAtMs: number | undefined;
  /**
   * Whether the last gateway supported lokits' extension to GetChunkRef, which adds stream labels
   * and sizes. Loki's gateways do not, so they need extra calls.
   */
  #hasExtension = false;

  constructor(options: IndexGatewaysOptions) {
    this.#options = options;
    this.#startTime = options.clock.now();
  }

  async streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    const { buckets } = this.#options;
    const byStream = { pass: select.pass, minTableStreams: findMinDeferredStreams(select) ?? 0 };
    const response = await this.#requestChunkRefs(select, byStream);
    if (response === undefined) return await buckets.source.streams(select, hints);
    const withSpans = ({ stream, chunks }: IndexedSeries) => ({
      stream,
      spans: buckets.spans(select, stream, chunks),
    });
    // Only lokits gateways send `streams`. Loki's send fingerprints, whose labels are looked up
    // below.
    if (response.streams) {
      const { tooManyStreams } = response.streams;
      if (tooManyStreams > 0) throw new TooManyStreams(tooManyStreams);
      select.memory?.reserve(estimateLabelsBytes(response.streams));
      return decodeStreamChunks(response.streams, this.#streamCache).map(withSpans);
    }
    const streams = new Map((await this.series(select)).map((item) => [item.fingerprint, item]));
    const groups = Map.groupBy(response.refs, ({ fingerprint }) => fingerprint);
    const all = Array.from(groups, async ([fingerprint, chunkRefs]) => {
      const refs = chunkRefs.map((item) =>
        toUnsizedRef({ ...item, fromMs: item.from, throughMs: item.through }),
      );
      const stream =
        streams.get(fingerprint) ??
        (await readStreamFromChunks(buckets, select, { fingerprint, refs }));
      return stream ? [withSpans({ stream, chunks: refs })] : [];
    });
    return (await Promise.all(all)).flat();
  }

  async series(select: Select): Promise<StreamId[]> {
    const request = { ...buildIndexRequest(select), matchers: printIndexSelector(select) };
    const response = await this.#callAnyGateway(select, unaryCall(INDEX_GATEWAY.series, request));
    if (response === undefined) return await this.#options.buckets.source.series(select);
    return response.series.map(({ labels }) =>
      this.#streamCache.fromLabels(
        createLabels(labels.map(({ name, value }) => [name, value] as const)),
      ),
    );
  }

  async labelNames(select: Select): Promise<string[]> {
    // Gateways of Loki 2.9 ignore the matchers of this call.
    if (select.matchers.length > 0) return listLabelNames(await this.series(select));
    const request = { ...buildIndexRequest(select), metricName };
    const response = await this.#callAnyGateway(
      select,
      unaryCall(INDEX_GATEWAY.labelNames, request),
    );
    return response ? [...response.values] : this.#options.buckets.source.labelNames(select);
  }

  async labelValues(select: Select, labelName: string): Promise<string[]> {
    const request = { ...buildIndexRequest(select), metricName, labelName };
    const response = await this.#callAnyGateway(
      select,
      unaryCall(INDEX_GATEWAY.labelValues, request),
    );
    return response
      ? [...response.values]
      : this.#options.buckets.source.labelValues(select, labelName);
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const sums = await this.#readSums(select);
    if (sums !== undefined) return sums;
    const sized = this.#hasExtension
      ? await this.#requestChunkRefs(select, { totals: true })
      : undefined;
    const totals = sized?.volumes?.streams;
    if (totals) {
      select.memory?.reserve(
        totals.reduce((sum, { labels }) => sum + estimateLabelBytes(labels), 0),
      );
      return totals.map((item) => ({ ...item, stream: this.#streamCache.fromText(item.labels) }));
    }
    const names = await this.labelNames(select);
    if (names.length === 0) return [];
    const call = createVolumesCall(INDEX_GATEWAY, select, names, this.#streamCache);
    const response = await this.#callAnyGateway(select, call);
    return response ?? this.#options.buckets.source.volume(select);
  }

  /** Returns undefined if the caller needs the labels of all streams. */
  async #readSums(select: Select): Promise<StreamVolume[] | undefined> {
    if (select.sumsBy === undefined || select.matchers.length === 0) return undefined;
    if (select.sumsBy.length === 0) {
      const request = { ...buildIndexRequest(select), wantsSizes: true };
      const response = await this.#callAnyGateway(select, unaryCall(INDEX_GATEWAY.stats, request));
      return response && decodeSizes([response], select);
    }
    const call = unaryCall(INDEX_GATEWAY.volume, buildSumsRequest(select));
    const response = await this.#callAnyGateway(select, call);
    return response && addSums([response], 1, this.#streamCache);
  }

  /**
   * Calls GetChunkRef with the lokits extension. With `totals`, it requests each stream's volume
   * instead of its chunks.
   */
  async #requestChunkRefs(
    select: Select,
    byStream: MessageInit<typeof CHUNK_REFS_REQUEST>["byStream"],
  ) {
    const request = {
      ...buildIndexRequest(select),
      matchers: printIndexSelector(select),
      byStream,
    };
    const response = await this.#callAnyGateway(
      select,
      unaryCall(INDEX_GATEWAY.chunkRefs, request),
    );
    this.#hasExtension = (response?.streams ?? response?.volumes) !== undefined;
    return response;
  }

  /**
   * Returns the first successful response from any gateway. Returns undefined if none responds, so
   * that the caller can read the index directly.
   */
  async #callAnyGateway<T>({ tenant, signal }: Select, call: PeerCall<T>) {
    const { gateways, clock, logger } = this.#options;
    if (this.#retryAtMs !== undefined && clock.ticksMs() < this.#retryAtMs) return undefined;
    try {
      const instances = gateways(tenant).map((address) => ({ id: address, address, zone: "" }));
      if (instances.length === 0) throw new Unavailable("no peer is available");
      // All gateways but one may fail, so a single response is a quorum.
      const members = { instances, maxErrors: instances.length - 1 };
      const metadata = {
        [LISTING_GENERATION_KEY]: `${this.#startTime}-${this.#options.buckets.listingGeneration}`,
      };
      const quorum = new Quorum(
        () => members,
        this.#options,
        asTenant(tenant, { signal, metadata }),
      );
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

/**
 * Converts an unexpected error to Unavailable, so that the next gateway is tried. BadRequest is
 * kept, because every gateway would return it.
 */
function failOver(cause: unknown): never {
  if (cause instanceof BadRequest || cause instanceof Unavailable) throw cause;
  throw new Unavailable(`invalid response from an index gateway: ${cause}`, { cause });
}

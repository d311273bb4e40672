/**
 * A LogSource that reads recent data from the ingesters in a ring, either lokits' or Loki's. Every
 * call waits for a quorum of ingesters and merges their responses. Lines are read from snapshots if
 * the ingesters have them, and otherwise with Loki's calls.
 */

import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { Memo } from "../../lib/cache/cache.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { distinctStreams, numbersByLabels } from "../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import { NO_FLUSHED_CHUNKS } from "../../model/flushed-chunks.ts";
import type { Schema } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import { mergeSortedStrings } from "../../storage/tsdb/strings.ts";
import type { CompleteReadsDeps, ReplicaAccess } from "./complete-reads.ts";
import { CompleteReads } from "./complete-reads.ts";
import { createVolumesCall } from "./index-calls.ts";
import { type RecentRead, SnapshotReader } from "./read-snapshots.ts";
import { listSeries, readStreams } from "./read-streams.ts";
import { StreamCache } from "./stream-cache.ts";
import { joinStreams } from "./unlisted-streams.ts";
import { readIngesterSums } from "./volume-sums.ts";

export interface IngestersOptions extends CompleteReadsDeps {
  /** The storage schema. If it is omitted, the index is assumed to be TSDB. */
  readonly schema?: Schema;
  /** The target size of one fetch (slice) of lines from the ingesters. */
  readonly sliceBytes?: number;
  /** `query_ingesters_within`. Without it, ingesters are always called. */
  readonly withinMs?: number;
}

const SLICE_BYTES = 8 << 20;
/** A single thread decodes the fetched slices, so more concurrency would only use more memory. */
const CONCURRENT_SLICES = 3;
/** How long to cache whether the ingesters are Loki's, so that a query's splits share a probe. */
const PROBE_TTL_MS = 1000;
const MAX_CACHED_PROBES = 1000;

/** Returns a slice size at which the fetches in flight take a small part of the queries' memory. */
export function chooseSliceBytes(maxQueryBytes: number): number {
  return Math.min(SLICE_BYTES, Math.ceil(maxQueryBytes / 16));
}

export class IngestersSource implements LogSource {
  readonly #options: IngestersOptions;
  readonly #reads: CompleteReads;
  readonly #snapshots: SnapshotReader;
  readonly #streamCache = new StreamCache();
  readonly #permits = new Semaphore(CONCURRENT_SLICES);
  readonly #lokiProbes = new Memo<Promise<boolean>>(MAX_CACHED_PROBES);

  constructor(options: IngestersOptions) {
    this.#options = options;
    this.#reads = new CompleteReads(options);
    this.#snapshots = new SnapshotReader(this.#reads, options);
  }

  async streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    return await joinStreams([], await this.readWithFlushed(select, hints), hints);
  }

  /**
   * Also returns the flushed chunks, which may not be in a visible index yet. Loki's calls have no
   * passes, so each pass would fetch the lines of all.
   */
  async readWithFlushed(
    select: Select,
    hints: ReadHints = {},
  ): Promise<RecentRead & { readonly ignoresPasses?: boolean }> {
    const { clock, schema = [], sliceBytes = SLICE_BYTES } = this.#options;
    const shared = {
      select,
      hints,
      clock,
      schema,
      sliceBytes,
      streamCache: this.#streamCache,
      permits: this.#permits,
    };
    const snapshots = await this.#snapshots.read(shared);
    if (snapshots !== undefined) return snapshots;
    if (await this.#canSkipIngesters(select)) return { value: [], flushed: NO_FLUSHED_CHUNKS };
    const read = (access: ReplicaAccess) => readStreams({ ...shared, ...access });
    return { ...(await this.#reads.run(select, read, { listsChunks: true })), ignoresPasses: true };
  }

  labelNames(select: Select): Promise<string[]> {
    return this.labelValues(select);
  }

  /** Returns the values of a label, or the label names if `name` is omitted. */
  async labelValues(select: Select, name?: string): Promise<string[]> {
    if (await this.#canSkipIngesters(select)) return [];
    return (await this.#reads.run(select, ({ quorum }) => listLabels(quorum, select, name))).value;
  }

  async series(select: Select): Promise<StreamId[]> {
    if (await this.#canSkipIngesters(select)) return [];
    const read = ({ quorum }: ReplicaAccess) => listSeries(quorum, select, this.#streamCache);
    return distinctStreams((await this.#reads.run(select, read)).value);
  }

  /** Estimates each stream's volume from the replica that reports the most bytes. */
  async volume(select: Select): Promise<StreamVolume[]> {
    if (await this.#canSkipIngesters(select)) return [];
    const quorum = this.#reads.createQuorum(select);
    const sums = await readIngesterSums(quorum, select, this.#options, this.#streamCache);
    if (sums !== undefined) return sums;
    const names = await listLabels(quorum, select);
    if (names.length === 0) return [];
    const call = createVolumesCall(QUERIER, select, names, this.#streamCache);
    const volumes = (await quorum.call(call)).flat();
    const largest: StreamVolume[] = [];
    // Streams with equal labels get the same `streamIndex`, which identifies the replicas of a
    // stream.
    const streamIndexes = numbersByLabels([volumes.map(({ stream }) => stream)])[0]!;
    volumes.forEach((volume, position) => {
      const streamIndex = streamIndexes[position]!;
      if (volume.bytes > (largest[streamIndex]?.bytes ?? -1)) largest[streamIndex] = volume;
    });
    return largest;
  }

  /**
   * Whether the ingesters can be skipped: the range ended more than `withinMs` ago, and they are
   * Loki's. Those of lokits are always called, because a late line may have just arrived.
   */
  async #canSkipIngesters({ tenant, through }: Select): Promise<boolean> {
    const { clock, withinMs = 0 } = this.#options;
    const cutoff = clock.now() - msToNs(withinMs);
    if (withinMs <= 0 || through > cutoff) return false;
    const key = `${Math.floor(clock.ticksMs() / PROBE_TTL_MS)} ${tenant}`;
    return await this.#lokiProbes.get(key, async () => {
      try {
        const request = { matchers: "{}", from: 0, through: 0 };
        await this.#reads.createQuorum({ tenant }).unary(QUERIER.stats, request);
        return false;
      } catch (error) {
        // Loki's ingesters reject the empty selector, so rely on `withinMs` alone for them. After
        // any other error, let the actual query call the ingesters.
        return error instanceof BadRequest;
      }
    });
  }
}

async function listLabels(quorum: Quorum, select: Select, name?: string): Promise<string[]> {
  const { matchers, from: start, through: end } = select;
  const query = matchers.length === 0 ? "" : printMatchers(matchers);
  const request = { name: name ?? "", values: name !== undefined, start, end, query };
  const responses = await quorum.unary(QUERIER.label, request);
  return mergeSortedStrings(responses.map(({ values }) => [...values]));
}

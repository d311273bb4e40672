/**
 * Holds the recent log patterns (line templates such as `took <_>`) of all tenants, within a memory
 * limit. The ingester passes every accepted line to this store. Patterns are kept per stream and
 * level, so that a query can select streams. Nothing is persisted: after a restart, queriers derive
 * the earlier patterns from stored lines.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { compileSelectors } from "../../lib/labels/label-policy.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Block, MetadataColumn, StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_WORDS, LEVELS } from "../../model/levels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { PatternRequest, PatternSeries, PatternSource } from "../../ports/patterns.ts";
import type { DeleteFilter } from "../../storage/deletes/filter.ts";
import type { DeleteFilters } from "../../storage/deletes/filtered-source.ts";
import { BUCKET_MS } from "./bucket-counts.ts";
import type { Cluster } from "./cluster.ts";
import { Drain } from "./drain.ts";
import { type LevelCluster, mergePatterns, type PatternSum, sumClusters } from "./merge.ts";
import { Tokens } from "./tokens.ts";

export interface PatternSettings {
  /** `pattern_ingester.max_clusters`: the limit on patterns per stream. */
  readonly maxClusters: number;
  /** `pattern_ingester.max_allowed_line_length`: lines with more bytes are ignored. */
  readonly maxLineBytes: number;
  /** `pattern_ingester.retain_for`. */
  readonly retainMs: number;
  /** The memory limit in bytes, shared by all tenants. */
  readonly maxBytes: number;
}

export const DEFAULT_PATTERNS: PatternSettings = {
  maxClusters: 300,
  maxLineBytes: 3000,
  retainMs: 3 * 3_600_000,
  maxBytes: 128 << 20,
};

const SWEEPS_PER_RETENTION_PERIOD = 16;
/** The fraction of clusters that remains after an eviction. */
const RETAINED_RATIO = 0.75;
/** The estimated overhead of a stream, excluding its clusters. */
const STREAM_OVERHEAD_BYTES = 1000;

/**
 * The patterns of one stream. Each level has a `Drain` tree that groups similar lines into
 * clusters, one per pattern.
 */
interface StreamPatterns {
  readonly stream: StreamId;
  readonly byLevel: Map<string, Drain>;
  clusters: number;
}

interface StreamSums {
  readonly stream: StreamId;
  /** Computed lazily; it can be iterated only once. */
  readonly sums: Iterable<PatternSum>;
}

export class PatternStore implements PatternSource {
  readonly #settings: PatternSettings;
  readonly #clock: Clock;
  readonly #tenants = new Map<Tenant, Map<StreamId, StreamPatterns>>();
  readonly #tokens = new Tokens();
  readonly #levels = new LevelReader();
  #bytes = 0;
  #lastSweepMs = 0;
  #deletes: DeleteFilters | undefined;

  constructor(settings: PatternSettings, clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
  }

  /** The estimated memory in use. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the rows of a push. The store keeps no reference to the push's buffer. */
  observe(tenant: Tenant, stream: StreamId, rows: Block, first = 0, endRow = rows.rows): void {
    const { maxLineBytes } = this.#settings;
    const { text, starts, ends } = rows;
    const state = this.#getOrCreateStream(tenant, stream);
    const timeHalves = getViews(rows).lanes;
    const tokens = this.#tokens;
    this.#levels.start(rows, stream.labels);
    for (let row = first; row < endRow; row++) {
      const start = starts[row]!;
      const end = ends[row]!;
      if (end === start || end - start > maxLineBytes) continue;
      tokens.read(text, start, end);
      const level = this.#levels.read(row, tokens.level);
      const drain = getOrCreateDrain(state, level, this.#maxBuckets);
      const { cluster, isNew } = drain.add(tokens, text, { start, end });
      const before = cluster.counts.bytes;
      cluster.counts.add(bucketAt(timeHalves, row));
      this.#bytes += cluster.counts.bytes - (isNew ? 0 : before);
      if (!isNew) continue;
      this.#bytes += cluster.size;
      if (++state.clusters > this.#settings.maxClusters)
        this.#keepMostRecent([state], state.clusters * RETAINED_RATIO);
    }
    this.#evict();
  }

  async patterns(tenant: Tenant, request: PatternRequest): Promise<readonly PatternSeries[]> {
    const streams = await this.byStream(tenant, request);
    function* all() {
      for (const { sums } of streams) yield* sums;
    }
    return mergePatterns(all(), Math.max(BUCKET_MS, request.stepMs));
  }

  /**
   * Returns the counts of each stream separately, so that a querier can deduplicate replicas. A
   * stream that was evicted and recreated appears twice.
   */
  async byStream(tenant: Tenant, request: PatternRequest): Promise<StreamSums[]> {
    const matchers = request.matchers.map(compileMatcher);
    const isVisible = compileSelectors(request.policy?.get(tenant));
    const stepMs = Math.max(BUCKET_MS, request.stepMs);
    const filter = await this.#deletes?.getFilter(tenant);
    return [...(this.#tenants.get(tenant)?.values() ?? [])]
      .filter(({ stream }) => matchesAll(matchers, stream.labels) && isVisible(stream.labels))
      .map((state) => ({
        stream: state.stream,
        sums: sumClusters(visibleClusters(state, filter), { ...request, stepMs }),
      }));
  }

  /**
   * Sets the source of delete requests. Results then omit patterns that may contain text from
   * deleted lines.
   */
  hideDeleted(deletes: DeleteFilters | undefined): void {
    this.#deletes = deletes;
  }

  /** Permanently removes the patterns that may contain text from deleted lines. */
  forget(tenant: Tenant, filter: DeleteFilter): void {
    for (const state of this.#tenants.get(tenant)?.values() ?? []) {
      this.#remove([state], (cluster) => mayContainDeletedText(cluster, state.stream, filter));
    }
    this.#dropEmpty();
  }

  get #maxBuckets(): number {
    return Math.max(1, Math.ceil(this.#settings.retainMs / BUCKET_MS));
  }

  #getOrCreateStream(tenant: Tenant, stream: StreamId): StreamPatterns {
    let streams = this.#tenants.get(tenant);
    if (streams === undefined) this.#tenants.set(tenant, (streams = new Map()));
    let state = streams.get(stream);
    if (state === undefined) {
      streams.set(stream, (state = { stream, byLevel: new Map(), clusters: 0 }));
      this.#bytes += STREAM_OVERHEAD_BYTES;
    }
    return state;
  }

  /**
   * Periodically expires old clusters, and evicts the least recent ones when over the memory limit.
   */
  #evict(): void {
    const nowMs = this.#clock.nowMs();
    if (
      Math.abs(nowMs - this.#lastSweepMs) >
      this.#settings.retainMs / SWEEPS_PER_RETENTION_PERIOD
    ) {
      this.#lastSweepMs = nowMs;
      const oldest = Math.floor((nowMs - this.#settings.retainMs) / BUCKET_MS);
      this.#remove(this.#allStreams(), ({ counts }) => counts.last < oldest);
      this.#dropEmpty();
    }
    if (this.#bytes <= this.#settings.maxBytes) return;
    const all = [...this.#allStreams()];
    const clusters = all.reduce((sum, state) => sum + state.clusters, 0);
    this.#keepMostRecent(all, clusters * RETAINED_RATIO);
    this.#dropEmpty();
  }

  *#allStreams(): Generator<StreamPatterns> {
    for (const streams of this.#tenants.values()) yield* streams.values();
  }

  /** Keeps about `target` clusters: those with the most recent lines. */
  #keepMostRecent(streams: readonly StreamPatterns[], target: number): void {
    const lastBuckets: number[] = [];
    for (const { byLevel } of streams) {
      for (const drain of byLevel.values()) {
        for (const { counts } of drain.clusters()) lastBuckets.push(counts.last);
      }
    }
    lastBuckets.sort((a, b) => b - a);
    const keepCount = Math.floor(target);
    const cutoff = lastBuckets[keepCount] ?? 0;
    const newerCount = lastBuckets.indexOf(cutoff);
    // Among the clusters tied at the cutoff bucket, keep as many as fit.
    let tiesToKeep = keepCount - newerCount;
    this.#remove(streams, ({ counts }) => {
      if (counts.last !== cutoff) return counts.last < cutoff;
      tiesToKeep--;
      return tiesToKeep < 0;
    });
  }

  #remove(streams: Iterable<StreamPatterns>, shouldRemove: (cluster: Cluster) => boolean): void {
    for (const state of streams) {
      state.clusters = 0;
      for (const [level, drain] of state.byLevel) {
        drain.remove((cluster) => {
          const removed = shouldRemove(cluster);
          if (removed) this.#bytes -= cluster.size + cluster.counts.bytes;
          return removed;
        });
        state.clusters += drain.count;
        if (drain.count === 0) state.byLevel.delete(level);
      }
    }
  }

  #dropEmpty(): void {
    for (const [tenant, streams] of this.#tenants) {
      for (const [stream, { clusters }] of streams) {
        if (clusters > 0) continue;
        streams.delete(stream);
        this.#bytes -= STREAM_OVERHEAD_BYTES;
      }
      if (streams.size === 0) this.#tenants.delete(tenant);
    }
  }
}

function* visibleClusters(
  { stream, byLevel }: StreamPatterns,
  filter: DeleteFilter | undefined,
): Generator<LevelCluster> {
  for (const [level, drain] of byLevel) {
    for (const cluster of drain.clusters()) {
      if (!filter || !mayContainDeletedText(cluster, stream, filter)) yield { level, cluster };
    }
  }
}

/**
 * Whether a delete request may match the cluster's first line, from which all literal text of the
 * pattern comes. If that line was truncated, any request for its stream and time range counts.
 */
function mayContainDeletedText(
  { counts, firstLine }: Cluster,
  stream: StreamId,
  filter: DeleteFilter,
): boolean {
  const from = msToNs(counts.first * BUCKET_MS);
  const deletes = filter.forStream(stream.labels, from, msToNs((counts.last + 1) * BUCKET_MS));
  return deletes !== undefined && (firstLine === undefined || deletes.mayMatch(firstLine));
}

function getOrCreateDrain({ byLevel }: StreamPatterns, level: string, maxBuckets: number): Drain {
  let drain = byLevel.get(level);
  if (drain === undefined) byLevel.set(level, (drain = new Drain({ maxBuckets })));
  return drain;
}

/**
 * Returns a row's time bucket, given the timestamps as pairs of 32-bit halves. A double is precise
 * enough for ten-second buckets.
 */
function bucketAt(timeHalves: Uint32Array, row: number): number {
  const ns = (timeHalves[2 * row + 1]! | 0) * 2 ** 32 + timeHalves[2 * row]!;
  return Math.floor(ns / (BUCKET_MS * 1e6));
}

const UNKNOWN = "unknown";
/** Only these levels are accepted: each has its own tree, so their number must be bounded. */
const KNOWN_LEVELS: ReadonlySet<string> = new Set(LEVELS);

/**
 * Finds the log level of a row: from its metadata, else from its text, else from its stream labels.
 */
class LevelReader {
  #metadata: MetadataColumn | undefined;
  #streamLevel = UNKNOWN;

  start({ metadata }: Block, labels: Labels): void {
    this.#metadata = metadata;
    const levelLabel = labelValue(labels, DETECTED_LEVEL) || labelValue(labels, "level");
    this.#streamLevel = LEVEL_WORDS.get(levelLabel.toLowerCase()) ?? UNKNOWN;
  }

  read(row: number, lineLevel: string | undefined): string {
    if (this.#metadata !== undefined) {
      const { symbols, pairStarts, pairs } = this.#metadata;
      for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
        // Compare names and not symbol indexes: the name is in the table twice if the client also
        // sent it.
        if (symbols[pairs[2 * pair]!] !== DETECTED_LEVEL) continue;
        const level = symbols[pairs[2 * pair + 1]!] ?? "";
        return KNOWN_LEVELS.has(level) ? level : UNKNOWN;
      }
    }
    return lineLevel ?? this.#streamLevel;
  }
}

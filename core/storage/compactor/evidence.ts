/**
 * Decides whether a marked chunk may be deleted. The sweep, the orphan scan, `verify`, `rebuild`,
 * `backup` and `migrate` all ask `Evidence.judge`.
 *
 * Neither a mark nor the absence of an index entry is evidence, since the index may be lost, partly
 * restored or under another prefix. A chunk is obsolete only if each of its lines has expired, is
 * covered by a delete request, or was just read from another chunk that is indexed. Comparing lines
 * also settles marks without a reason, and chunks whose replacement was replaced in turn.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { once } from "../../lib/concurrency/once.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Bug, ignoreCorrupt, StoreUnreachable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { appliedRequests, BucketDeleteRequests } from "../deletes/bucket-request-store.ts";
import { DeleteFilter, type StreamDeletes } from "../deletes/filter.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import { rangesOverlap } from "../tsdb/table.ts";
import { findForeignIndex, hasTables } from "./foreign-index.ts";
import {
  formatStreamKey,
  type IndexedChunk,
  type IndexLookupOptions,
  IndexView,
  isIndexedFrom,
  type ObjectFailure,
  toChunkLocation,
} from "./index-lookup.ts";
import { BlockReader, UncoveredLines } from "./line-coverage.ts";
import { readMarkFiles, type StoredMark } from "./marks.ts";
import { type PolicyInForceDeps, readPolicyInForce } from "./retention-policy.ts";
import { limitToShare, withReservation } from "./task-memory.ts";

export interface EvidenceOptions extends IndexLookupOptions, PolicyInForceDeps {
  readonly chunks: ChunkStore;
  readonly deletes?: { readonly requests: DeleteRequests };
  /**
   * Returns the delete requests that lokits or Loki has already applied. By default they are read
   * from `deletes`, or else from the bucket.
   */
  readonly appliedDeletes?: () => Promise<readonly DeleteRequest[]>;
}

/**
 * - `indexed`: an index references the chunk. `isPartial` means that retention took it out of one
 *   of its tables, which has not expired under the present rules.
 * - `obsolete`: it may be deleted.
 * - `needed`: it is unindexed, and has lines that exist in no indexed chunk.
 * - `absent`: it is not in the store.
 * - `foreign`: the compactor of another index marked it.
 * - `skipped`: it is unindexed, and the caller did not ask for more.
 * - `undecided`: an object that the decision depends on cannot be read.
 */
export type Verdict =
  | { readonly kind: "indexed"; readonly labels: Labels; readonly isPartial: boolean }
  | { readonly kind: "obsolete" | "needed" | "absent" | "foreign" | "skipped" }
  | { readonly kind: "undecided"; readonly failure: ObjectFailure };

export interface Judgement {
  readonly mark: StoredMark;
  readonly verdict: Verdict;
}

/** Selects unindexed chunks that need not be read. It gets the indexed chunks that overlap each. */
export type SkipRule = (mark: StoredMark, overlapping: readonly ChunkName[]) => boolean;

/** For callers that delete nothing, and only look for holes in the index. */
export const SKIP_PROBABLY_REPLACED: SkipRule = ({ reason, fromMs, throughMs }, overlapping) =>
  reason.kind !== "expired" &&
  overlapping.some((other) => other.fromMs <= fromMs) &&
  overlapping.some((other) => other.throughMs >= throughMs);

/** Verdicts are handed out in groups of this size, so that a deletion follows its check closely. */
const CHUNKS_PER_ROUND = 1000;
const MAX_CONCURRENT_STREAMS = 16;
const CACHED_CHUNKS_PER_STREAM = 2;
/** A marked chunk and the cached ones at the usual target size, with a decoded block of each. */
const BYTES_PER_STREAM = 6 << 20;
const MEMORY_SHARE = 1 / 4;
/** After this many unanswered requests, the store is taken to be down. */
const MAX_UNREACHABLE = 16;

interface OpenedChunk {
  readonly labels: Labels;
  readonly reader: BlockReader;
}

type ChunkCache = Map<IndexedChunk, OpenedChunk | undefined>;

/** Caches the policy and the delete requests, so an instance serves one sweep or command. */
export class Evidence {
  readonly #options: EvidenceOptions;
  readonly #policy = once(() => readPolicyInForce(this.#options));
  readonly #applied = once(() => readAppliedDeletes(this.#options));
  readonly #recorded = once(() => readRecordedReasons(this.#options));
  readonly #hasTables = new Map<string, Promise<boolean>>();
  /** Neighbouring marks have the same requests, which are costly to compile. */
  #lastFilter = { key: "", filter: new DeleteFilter([]) };
  #unreachable = 0;
  /** Returns the folder of an index in this store that the configuration does not name. */
  readonly findForeignIndex = once(() => findForeignIndex(this.#options));

  constructor(options: EvidenceOptions) {
    this.#options = options;
  }

  /** Yields a verdict for each mark. Throws only if the store as a whole fails. */
  async *judge(marks: readonly StoredMark[], skip?: SkipRule): AsyncGenerator<Judgement[]> {
    const options = this.#options;
    const index = await IndexView.read(marks, options);
    const maxBytes = limitToShare(MAX_CONCURRENT_STREAMS * BYTES_PER_STREAM, MEMORY_SHARE, options);
    const concurrency = Math.max(1, Math.floor(maxBytes / BYTES_PER_STREAM));
    const sorted = [...Map.groupBy(marks, formatStreamKey).values()].flatMap((stream) =>
      stream.toSorted((a, b) => a.fromMs - b.fromMs),
    );
    for (let first = 0; first < sorted.length; first += CHUNKS_PER_ROUND) {
      const streams = [
        ...Map.groupBy(sorted.slice(first, first + CHUNKS_PER_ROUND), formatStreamKey).values(),
      ];
      const judgements: Judgement[] = [];
      const bytes = Math.min(maxBytes, streams.length * BYTES_PER_STREAM);
      await withReservation(bytes, "marked chunks", options, async () => {
        await mapConcurrent(streams, concurrency, async (stream) => {
          const cache: ChunkCache = new Map();
          for (const mark of stream) {
            const verdict = await this.#decide(mark, index, cache, skip).catch(
              (error): Verdict => ({ kind: "undecided", failure: this.toFailure(mark, error) }),
            );
            judgements.push({ mark, verdict });
          }
        });
      });
      yield judgements;
    }
  }

  /** Whether retention marked the chunk, but would keep it under the rules that are now in force. */
  async isExpiryRevoked(mark: StoredMark): Promise<boolean> {
    const { reason, throughMs } = mark;
    return (
      reason.kind === "expired" && throughMs >= (await this.#findCutoffMs(mark, reason.labels))
    );
  }

  /** Returns the requests that cover lines of a marked chunk. */
  async findDeletes(mark: StoredMark, labels: Labels): Promise<StreamDeletes | undefined> {
    const { reason, markedMs } = mark;
    const applied = (await this.#applied()).filter((request) => appliesToMark(request, mark));
    const inProgress = [...(await this.#recorded()).requests.values()].flatMap((recorded) =>
      recorded.markedMs >= markedMs ? [recorded.request] : [],
    );
    const own = reason.kind === "deleted" ? reason.requests : [];
    return this.#compile([...own, ...applied, ...inProgress], mark, labels);
  }

  /** Attributes an error to one chunk or key. Rethrows it if no other work can succeed either. */
  toFailure(object: ChunkName | string, error: unknown): ObjectFailure {
    const { signal, chunks } = this.#options;
    if (signal?.aborted || error instanceof Bug) throw error;
    if (error instanceof StoreUnreachable && ++this.#unreachable > MAX_UNREACHABLE) throw error;
    return {
      key: typeof object === "string" ? object : chunks.formatKey(toChunkLocation(object)),
      error,
    };
  }

  async #decide(
    mark: StoredMark,
    index: IndexView,
    cache: ChunkCache,
    skip: SkipRule | undefined,
  ): Promise<Verdict> {
    this.#options.signal?.throwIfAborted();
    const entry = index.find(mark);
    if (entry !== undefined)
      return {
        kind: "indexed",
        labels: entry.labels,
        isPartial: await this.#isPartial(mark, entry),
      };
    const failure = index.findFailure(mark);
    if (failure !== undefined) return { kind: "undecided", failure };
    const overlapping = index.findOverlapping(mark);
    if (skip?.(mark, overlapping)) return { kind: "skipped" };
    if (await this.#isForeign(mark)) return { kind: "foreign" };
    if (await this.#isRemovedWhole(mark)) return { kind: "obsolete" };
    return { kind: await this.#examineLines(mark, overlapping, cache) };
  }

  async #isPartial(mark: StoredMark, entry: IndexedChunk): Promise<boolean> {
    // Any table may lack it, because an interrupted pass has rewritten only some.
    if (mark.reason.kind !== "expired" || isIndexedFrom(entry, mark.fromMs)) return false;
    return !isIndexedFrom(entry, await this.#findCutoffMs(mark, entry.labels));
  }

  async #isForeign({ indexPrefix }: StoredMark): Promise<boolean> {
    const { indexes, objects } = this.#options;
    if (indexPrefix === undefined || indexes.some(({ prefix }) => prefix === indexPrefix))
      return false;
    return await this.#hasTables.getOrInsertComputed(indexPrefix, () =>
      hasTables(objects, indexPrefix),
    );
  }

  /** Checks the reasons that need no download of the chunk. */
  async #isRemovedWhole(mark: StoredMark): Promise<boolean> {
    const { reason, fromMs, throughMs } = mark;
    switch (reason.kind) {
      case "expired":
        return !(await this.isExpiryRevoked(mark));
      case "deleted": {
        const deletes = this.#compile(reason.requests, mark, reason.labels);
        return deletes?.findCoveringRequest(msToNs(fromMs), msToNs(throughMs)) !== undefined;
      }
      case "loki":
        // Loki marks only expired chunks, and those from which it has deleted lines.
        return !(await this.#applied()).some((request) => maySelect(request, mark));
      default:
        return false;
    }
  }

  async #examineLines(
    mark: StoredMark,
    overlapping: readonly IndexedChunk[],
    cache: ChunkCache,
  ): Promise<"obsolete" | "needed" | "absent"> {
    const { chunks, codecs, clock, signal } = this.#options;
    const { reason } = mark;
    const object = await chunks.get(toChunkLocation(mark), signal);
    if (object === undefined) return "absent";
    const { labels } = object;
    const lines = new UncoveredLines(
      new BlockReader(object.chunk, codecs),
      new Pacer(clock, signal, "background"),
    );
    for (const other of overlapping) {
      const reader = await this.#openIndexed(other, labels, cache);
      if (reader !== undefined) await lines.subtract(reader);
      if (lines.isEmpty) return "obsolete";
    }
    if (reason.kind === "deleted") {
      // The mark's own requests usually suffice, even if the stored ones cannot be read.
      const own = this.#compile(reason.requests, mark, labels);
      if (own && !(await lines.some((block) => own.apply(block).rows > 0))) return "obsolete";
    }
    // A mark without a reason may be another index's, which our retention does not govern.
    const mayBeForeign = reason.kind === "unknown" && (await this.findForeignIndex()) !== undefined;
    const cutoffMs = mayBeForeign ? -Infinity : await this.#findCutoffMs(mark, labels);
    if (mark.throughMs < cutoffMs) return "obsolete";
    const deletes = await this.findDeletes(mark, labels);
    const hasDeletedLines = () =>
      lines.some((block) => (deletes?.apply(block) ?? block).rows < block.rows);
    if (reason.kind === "loki" && !(await hasDeletedLines())) return "obsolete";
    const hasNeededLines = await lines.some((block) => {
      const { times, rows } = deletes?.apply(block) ?? block;
      return rows > 0 && nsToMs(times[rows - 1]!) >= cutoffMs;
    });
    return hasNeededLines ? "needed" : "obsolete";
  }

  /** Returns undefined if the chunk is missing, damaged or of another stream. */
  async #openIndexed(
    chunk: IndexedChunk,
    labels: Labels,
    cache: ChunkCache,
  ): Promise<BlockReader | undefined> {
    if (!cache.has(chunk)) {
      if (cache.size === CACHED_CHUNKS_PER_STREAM) cache.delete(cache.keys().next().value!);
      cache.set(chunk, await this.#download(chunk).catch(ignoreCorrupt));
    }
    const opened = cache.get(chunk);
    // Two streams can have the same fingerprint.
    return opened && labelsEqual(opened.labels, labels) ? opened.reader : undefined;
  }

  async #download(chunk: ChunkName): Promise<OpenedChunk | undefined> {
    const { chunks, codecs, signal } = this.#options;
    const location = toChunkLocation(chunk);
    // A shared cache may still have a chunk that the store has lost.
    if ((await chunks.detectSchema(location)) === undefined) return undefined;
    const object = await chunks.get(location, signal);
    return object && { labels: object.labels, reader: new BlockReader(object.chunk, codecs) };
  }

  /** Returns the time before which the lines of a stream have expired, by age or by size. */
  async #findCutoffMs({ tenant }: ChunkName, labels: Labels): Promise<number> {
    const { enforced, sizeBytes } = await this.#policy();
    let cutoffMs = enforced(tenant as Tenant).forStream(labels);
    if (sizeBytes === 0) return cutoffMs;
    for (const [limitBytes, sizeCutoffMs] of (await this.#recorded()).sizeCutoffs)
      if (sizeBytes <= limitBytes) cutoffMs = Math.max(cutoffMs, sizeCutoffMs);
    return cutoffMs;
  }

  #compile(
    requests: readonly DeleteRequest[],
    chunk: ChunkName,
    labels: Labels,
  ): StreamDeletes | undefined {
    const selected = requests.filter((request) => maySelect(request, chunk));
    const key = selected.map(formatRequestKey).join();
    if (key !== this.#lastFilter.key)
      this.#lastFilter = { key, filter: new DeleteFilter(selected) };
    return this.#lastFilter.filter.forChunk(labels, chunk);
  }
}

/**
 * A request that was processed before a mark does not apply to it: the chunk was indexed afterwards,
 * so its matching lines were pushed again.
 */
export function appliesToMark(request: DeleteRequest, { reason, markedMs }: StoredMark): boolean {
  const { tenant, id, status, receipt, createdMs } = request;
  if (reason.kind === "unknown" || reason.kind === "loki" || status === "received") return true;
  if (
    reason.kind === "deleted" &&
    reason.requests.some((own) => own.tenant === tenant && own.id === id)
  )
    return true;
  return (receipt?.processedMs ?? createdMs) >= markedMs;
}

/** Whether a request has the chunk's tenant and overlaps its time. */
export function maySelect({ tenant, startMs, endMs }: DeleteRequest, chunk: ChunkName): boolean {
  return tenant === chunk.tenant && rangesOverlap({ fromMs: startMs, throughMs: endMs }, chunk);
}

export async function readAppliedDeletes(
  options: EvidenceOptions,
): Promise<readonly DeleteRequest[]> {
  const { appliedDeletes, deletes } = options;
  return await (appliedDeletes?.() ??
    appliedRequests(deletes?.requests ?? new BucketDeleteRequests(options)));
}

/**
 * Collects the decisions that only marks record: the requests of an unfinished delete run, and the
 * cutoff for each `retention_size`. They also apply to older chunks that have the same lines.
 */
async function readRecordedReasons({ objects }: EvidenceOptions) {
  const requests = new Map<string, { request: DeleteRequest; markedMs: number }>();
  const sizeCutoffs = new Map<number, number>();
  for await (const file of readMarkFiles(objects)) {
    // An unreadable file adds no evidence. Its requests are pending, and will be applied again.
    for (const { reason, markedMs } of file.marks) {
      if (reason.kind === "expired" && reason.size !== undefined) {
        const { limitBytes, cutoffMs } = reason.size;
        sizeCutoffs.set(limitBytes, Math.max(cutoffMs, sizeCutoffs.get(limitBytes) ?? cutoffMs));
      }
      for (const request of reason.kind === "deleted" ? reason.requests : [])
        if (request.status === "received")
          requests.set(formatRequestKey(request), { request, markedMs });
    }
  }
  return { requests, sizeCutoffs };
}

function formatRequestKey({ tenant, id, part, startMs, endMs }: DeleteRequest): string {
  return `${tenant}/${id}/${part}/${startMs}/${endMs}`;
}

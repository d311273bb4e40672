/**
 * Lets a repeated log query, such as a dashboard's, scan only what has changed.
 *
 * The newest rows that passed the query's filters are cached, with a record of the chunks that were
 * scanned. The next run lists its chunks as usual, and compares them with that record. Each stream
 * then has a start: its earlier rows come from the cache, and the others from the scan. A row is on
 * only one side of that time, so duplicates are still found.
 *
 * Nothing is ever invalidated. A late line, a delete or another access policy changes the chunks.
 */

import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import type { StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { withoutNotes } from "../../../model/warnings.ts";
import { readsClock } from "../plan/label-usage.ts";
import { treeKey } from "../plan/scans.ts";
import { searchesForId } from "../scan/id-filter.ts";
import { ENTRY_OVERHEAD_BYTES, ENTRY_PERIOD_NS } from "../scan/partial-results.ts";
import type { QueryContext } from "../scan/query-context.ts";
import { type CachedRows, ScannedChunks, type TimedRow } from "../scan/scanned-chunks.ts";
import type { SourceSpan } from "../spans/scan-order.ts";
import type { ScanRequest, StreamStarts } from "../spans/scan-request.ts";

/** The rows of one request, which `read` yields in order. */
interface RowQuery<T> {
  readonly request: ScanRequest;
  readonly limit: number;
  /** Estimates all the memory that a row retains, except for its stream. */
  readonly size: (row: T) => number;
  /** Merges the scanned rows with `listCached()`, which it may call once the scan has begun. */
  readonly read: (
    request: ScanRequest,
    limit: number,
    listCached?: () => readonly T[],
  ) => AsyncIterable<readonly T[]>;
}

const MAX_ENTRY_BYTES = 8 << 20;
/** A row may keep its stream alive after the ingester has dropped it. */
const STREAM_BYTES = 1500;
/**
 * Rows before the cached time are never added to an entry. If it has less than this part of the
 * limit, as after the range was extended, it is dropped and the next run caches the whole result.
 */
const MIN_LIMIT_FRACTION = 3 / 4;

/** Yields the same rows as `read(request, limit)`. */
export async function* readWithCache<T extends TimedRow>(
  { request, limit, size, read }: RowQuery<T>,
  context: QueryContext,
): AsyncGenerator<readonly T[]> {
  const cache = context.bypassesCache ? undefined : context.scanner.rowCache;
  if (cache === undefined || !isWorthCaching(request)) return yield* read(request, limit);
  const { region } = cache;
  const key = createKey(request, cache.scope);
  const { through } = request;
  const cached = region.get(key);
  // A request for older lines must not replace the entry that the next refresh continues.
  if (cached !== undefined && cached.through > through) return yield* read(request, limit);
  const starts = new ChangedStreams(request, cached);
  const { from } = starts;
  const memory = context.memory.child();
  let rows: T[] | undefined = [];
  let found = 0;
  const save = (completeFrom: bigint) => {
    const { chunks } = starts;
    if (chunks === undefined) return region.delete(key);
    // A warning means that some lines could not be read, which may succeed next time.
    if (rows === undefined || withoutNotes(context.stats.warnings).length > 0) return;
    const kept = detachStreams(rows.filter(({ time }) => time >= completeFrom));
    const streamBytes = STREAM_BYTES * new Set(kept.map(({ stream }) => stream)).size;
    const bytes =
      ENTRY_OVERHEAD_BYTES + 2 * key.length + memory.usedBytes + streamBytes + chunks.bytes;
    if (bytes <= MAX_ENTRY_BYTES)
      region.set(key, { from: completeFrom, through, rows: kept, chunks }, bytes);
  };
  try {
    const listCached = () => starts.listUnchangedRows() as T[];
    for await (const batch of read({ ...request, from, starts }, limit, listCached)) {
      const bytes = batch.reduce((sum, row) => sum + size(row), 0);
      const fits = memory.usedBytes + bytes <= MAX_ENTRY_BYTES;
      if (rows !== undefined && fits && memory.tryReserveOptional(bytes)) rows.push(...batch);
      else rows = undefined;
      found += batch.length;
      // The consumer need not ask again after the limit, beyond which the last timestamp may go on.
      if (found >= limit) save(batch.at(-1)!.time + 1n);
      yield batch;
    }
    if (found >= limit) return;
    if (from > request.from && found < MIN_LIMIT_FRACTION * limit) region.delete(key);
    else save(from);
  } finally {
    memory.close();
  }
  if (from > request.from) yield* read({ ...request, through: from }, limit - found);
}

/**
 * Without a filter, the newest rows cost little more to read than to cache. A search for an ID lists
 * only the chunks that may have it.
 */
function isWorthCaching({ consumer, direction }: ScanRequest): boolean {
  if (!FAST_PATHS.rowReuse.isEnabled || direction !== "backward") return false;
  if (!consumer?.hasFilter || searchesForId(consumer)) return false;
  return !consumer.log.stages.some(readsClock);
}

function createKey({ matchers, consumer, pass, through }: ScanRequest, scope: string): string {
  const part = [pass?.index, pass?.count];
  return treeKey({ scope, matchers, log: consumer!.log, part, period: through / ENTRY_PERIOD_NS });
}

/** A stream from the store or from another process may keep its whole list alive. */
function detachStreams<T extends TimedRow>(rows: readonly T[]): T[] {
  const copies = new Map<StreamId, StreamId>();
  return rows.map((row) => {
    const { stream } = row;
    if (stream.ownsLabels) return row;
    const copy = () => ({ labels: stream.labels, fingerprint: stream.fingerprint });
    return { ...row, stream: copies.getOrInsertComputed(stream, copy) };
  });
}

/** Divides each stream's rows between a cache entry and the scan. */
class ChangedStreams implements StreamStarts {
  /** The entry has no rows before this time, so they are left to a second scan. */
  readonly from: bigint;
  /** Undefined if the scan has too many chunks to record. It then reads all rows. */
  chunks: ScannedChunks | undefined;
  readonly #through: bigint;
  readonly #cached: CachedRows;
  #changes = new Map<bigint, bigint>();

  constructor({ from, through }: ScanRequest, cached: CachedRows | undefined) {
    const continues = cached !== undefined && cached.from < through;
    this.#cached = continues
      ? cached
      : { from, through: from, rows: [], chunks: new ScannedChunks() };
    this.from = maxBigInt(from, this.#cached.from);
    this.#through = through;
  }

  begin(spans: readonly SourceSpan[]): boolean {
    if (spans.length > FAST_PATHS.rowReuse.thresholds.maxChunks) return false;
    this.chunks = new ScannedChunks();
    const range = { low: this.from, high: this.#through - 1n };
    this.#changes = this.chunks.record(spans, range, this.#cached.chunks);
    return this.#cached.through > this.from && FAST_PATHS.rowReuse.take();
  }

  get({ fingerprint }: StreamId): bigint {
    if (this.chunks === undefined) return this.from;
    const { through } = this.#cached;
    return maxBigInt(this.from, minBigInt(this.#changes.get(fingerprint) ?? through, through));
  }

  listUnchangedRows(): TimedRow[] {
    return this.#cached.rows.filter(
      ({ time, stream }) => time >= this.from && time < this.get(stream),
    );
  }
}

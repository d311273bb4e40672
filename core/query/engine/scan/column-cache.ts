/**
 * Keeps the columns that queries have parsed from the text of indexed rows, so that the other
 * panels of a dashboard, other steps and refreshes need not read that text again.
 *
 * An entry belongs to one row group and one step of an extraction, such as a `pattern` or the
 * `json` of an unwrapped line. Row groups are immutable, so nothing is invalidated. An entry fills
 * as queries ask for rows and labels. The first query extracts only its own labels. When another
 * misses a label, all that have few values are extracted, since those cost little.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import type { CacheRegion } from "../../../lib/cache/cache.ts";
import { forEachConcurrent } from "../../../lib/concurrency/for-each-concurrent.ts";
import type { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import { addStats } from "../../../model/stats.ts";
import type { IndexedChunk, IndexedRows, RowGroup } from "../../../ports/chunk-index.ts";
import type { PartRun, RowSelection, SpanData } from "../../../ports/log-source.ts";
import {
  type ExtractResult,
  type ExtractTask,
  TASK_BYTES,
  type TaskWorkers,
} from "../exchange/tasks.ts";
import type { GroupRuns } from "../groups/batch-rows.ts";
import {
  FILTER_FAILS,
  NOT_EXTRACTED,
  type PackedColumns,
} from "../operators/text/extracted-columns.ts";
import { type ExtractionStep, isReadStep, type ReadStep } from "../operators/text/extractor.ts";
import type { ScanContext } from "../runtime/context.ts";
import { taskInputBytes } from "../spans/prefetch.ts";
import { estimateLineBytes, listParts, type ScanTarget } from "../spans/scan-order.ts";
import { CachedColumns } from "./cached-columns.ts";
import { getGroupId } from "./group-ids.ts";

export interface ColumnCacheOptions {
  readonly region: CacheRegion<CachedColumns>;
  readonly workers: TaskWorkers;
  readonly permits?: Semaphore | undefined;
}

/** Rows of a group. Those of `runs[i]` are `rows.subarray(bounds[i], bounds[i + 1])`. */
export interface WantedRows extends GroupRuns {
  readonly rows: Uint32Array;
  readonly bounds: readonly number[];
}

export interface FoundColumns {
  /** One element for each step that reads. Rows that could not be read are NOT_EXTRACTED. */
  columns: readonly PackedColumns[];
  readonly entries: readonly CachedColumns[];
  /** The number of rows whose text was read for it. */
  readRows: number;
}

/** Rows of one run that an extraction lacks. */
interface Piece {
  readonly run: IndexedRows;
  readonly rows: Uint32Array;
  readonly found: FoundColumns;
}

/** The pieces of one chunk, in its order. */
interface ChunkRead {
  readonly target: ScanTarget;
  readonly pieces: readonly Piece[];
  readonly lineBytes: number;
  /** The memory that the fetched chunk may take. */
  readonly bytes: number;
  fetch(): Promise<SpanData | undefined>;
}

/** Extracting a line takes about this fraction of the time that the stages would. */
const RELATIVE_COST = 1 / 4;
const MAX_TASK_FETCHES = 32;
/** The in-memory chunks of a task are prepared without yielding to the event loop. */
const MAX_TASK_CHUNKS = 256;
/** The fractions of the memory for queries that the chunks of one task, and of one scan, may take. */
const TASK_MEMORY_FRACTION = 1 / 8;
const SCAN_MEMORY_FRACTION = 1 / 2;
/** A task that reserves fewer bytes than this runs without a permit. */
const SEMAPHORE_BYPASS_BYTES = 1 << 20;

/** What is known of a row while its columns are checked. */
const COMPLETE = 0;
const LACKS_ROW = 1;
const LACKS_LABEL = 2;
const FILTERED_OUT = 3;

const extractedGroups = new WeakSet<RowGroup>();

/** False if no query has cached a column of the group. */
export function mayHaveColumns(group: RowGroup): boolean {
  return extractedGroups.has(group);
}

/** Loads the columns of one extraction for one scan. */
export class ColumnLoader {
  /** Set once the kernels have turned out to leave most lines to the stages. */
  isFutile = false;
  readonly #steps: readonly ExtractionStep[];
  readonly #readSteps: readonly ReadStep[];
  readonly #context: ScanContext;
  readonly #options: ColumnCacheOptions;

  constructor(steps: readonly ExtractionStep[], context: ScanContext, options: ColumnCacheOptions) {
    this.#steps = steps;
    this.#readSteps = steps.filter(isReadStep);
    this.#context = context;
    this.#options = options;
  }

  /** Returns the columns of each request, after extracting the rows that the cache lacks. */
  async load(requests: readonly WantedRows[]): Promise<FoundColumns[]> {
    const { region } = this.#options;
    const entries = new Map<string, CachedColumns>();
    const entryLists = requests.map(({ group }) =>
      this.#readSteps.map((step) => {
        const name = getEntryName(group, step);
        return entries.getOrInsertComputed(name, () => this.#getEntry(name, group));
      }),
    );
    // A query takes all its entries at once, so two never wait for each other.
    for (let busy = findLoading(entries); busy !== undefined; busy = findLoading(entries)) {
      const { signal } = this.#context;
      await (signal === undefined ? busy : unlessAborted(signal, busy));
      signal?.throwIfAborted();
    }
    const found = entryLists.map((list) => ({
      entries: list,
      columns: this.#read(list),
      readRows: 0,
    }));
    const pieces = new Map<ScanTarget, Piece[]>();
    let keepsOthers = false;
    for (const [index, request] of requests.entries()) {
      const states = this.#checkRows(request.rows, found[index]!);
      const list = entryLists[index]!;
      if (states.includes(LACKS_LABEL) && list.some(({ hasOthers }) => !hasOthers)) {
        keepsOthers = true;
        for (const entry of list) entry.hasOthers = true;
      }
      if (states.includes(LACKS_ROW) || states.includes(LACKS_LABEL))
        addPieces(request, states, found[index]!, pieces);
    }
    if (pieces.size === 0) return found;
    const { promise, resolve } = Promise.withResolvers<void>();
    for (const entry of entries.values()) entry.loading = promise;
    try {
      await this.#extract(pieces, keepsOthers);
    } finally {
      for (const [name, entry] of entries) {
        entry.loading = undefined;
        region.set(name, entry, 2 * name.length + entry.bytes);
      }
      resolve();
    }
    for (const result of found)
      if (result.readRows > 0) result.columns = this.#read(result.entries);
    return found;
  }

  /** Returns what the cache has of a group, without reading any text. */
  peek(group: RowGroup): PackedColumns[] | undefined {
    const entries = this.#readSteps.map((step) =>
      this.#options.region.get(getEntryName(group, step)),
    );
    return entries.every((entry) => entry !== undefined) ? this.#read(entries) : undefined;
  }

  #read(entries: readonly CachedColumns[]): PackedColumns[] {
    return entries.map((entry, step) => entry.read(this.#readSteps[step]!.columns));
  }

  #getEntry(name: string, group: RowGroup): CachedColumns {
    const { region } = this.#options;
    let entry = region.get(name);
    if (entry === undefined) {
      extractedGroups.add(group);
      entry = new CachedColumns(group.rows);
      region.set(name, entry, 2 * name.length + entry.bytes);
    }
    return entry;
  }

  /** Returns the state of each row. */
  #checkRows(rows: Uint32Array, { entries, columns }: FoundColumns): Uint8Array {
    const states = new Uint8Array(rows.length);
    for (const [step, { kind }] of this.#readSteps.entries())
      markRows(rows, columns[step]!.outcomes, entries[step]!.outcomes, kind === "filter", states);
    return states;
  }

  async #extract(pieces: ReadonlyMap<ScanTarget, Piece[]>, keepsOthers: boolean): Promise<void> {
    const { memory, signal } = this.#context;
    const { workers, permits } = this.#options;
    const steps = this.#steps.map((step) =>
      step.kind === "parse" ? { ...step, keepsOthers } : step,
    );
    const reads = [...pieces].flatMap(([target, list]) => planRead(target, list) ?? []);
    const sumBytes = (task: readonly ChunkRead[]) =>
      task.reduce((sum, { bytes }) => sum + bytes, 0);
    const run = async (task: readonly ChunkRead[]) => {
      if (this.isFutile) return;
      const bytes = sumBytes(task);
      memory.reserve(bytes);
      const result = (await workers.run(await createTask(steps, task), signal)) as ExtractResult;
      memory.release(bytes);
      this.#merge(task, result);
    };
    await forEachConcurrent(
      packTasks(reads, TASK_MEMORY_FRACTION * memory.limitBytes),
      (task) =>
        permits === undefined || sumBytes(task) < SEMAPHORE_BYPASS_BYTES
          ? run(task)
          : permits.run(() => run(task), signal),
      {
        // One more task fetches its chunks while all workers are busy.
        concurrency: workers.maxThreads + 1,
        maxBytes: SCAN_MEMORY_FRACTION * memory.limitBytes,
        sizeOf: sumBytes,
        signal,
      },
    );
    signal?.throwIfAborted();
  }

  #merge(task: readonly ChunkRead[], { columns, isComplete, stats }: ExtractResult): void {
    addStats(this.#context.stats, stats);
    this.isFutile ||= columns === undefined;
    let first = 0;
    for (const [index, { pieces }] of task.entries()) {
      for (const { rows, found } of pieces) {
        if (columns !== undefined && isComplete[index]) {
          for (const [step, packed] of columns.entries())
            found.entries[step]!.add(packed, this.#readSteps[step]!.columns, first, rows);
          found.readRows += rows.length;
        }
        first += rows.length;
      }
    }
  }
}

function findLoading(entries: ReadonlyMap<string, CachedColumns>): Promise<void> | undefined {
  return [...entries.values()].find(({ loading }) => loading !== undefined)?.loading;
}

function getEntryName(group: RowGroup, { key }: ReadStep): string {
  return `${getGroupId(group)} ${key}`;
}

function markRows(
  rows: Uint32Array,
  outcomes: Uint8Array,
  cachedOutcomes: Uint8Array,
  isFilter: boolean,
  states: Uint8Array,
): void {
  for (let index = 0; index < rows.length; index++) {
    if (states[index] !== COMPLETE) continue;
    const row = rows[index]!;
    if (outcomes[row] === NOT_EXTRACTED)
      states[index] = cachedOutcomes[row] === NOT_EXTRACTED ? LACKS_ROW : LACKS_LABEL;
    else if (isFilter && outcomes[row] === FILTER_FAILS) states[index] = FILTERED_OUT;
  }
}

function addPieces(
  { targets, runs, rows, bounds }: WantedRows,
  states: Uint8Array,
  found: FoundColumns,
  pieces: Map<ScanTarget, Piece[]>,
): void {
  for (const [index, run] of runs.entries()) {
    const target = targets[index]!;
    const missing = listMissing(rows, states, bounds[index]!, bounds[index + 1]!);
    if (missing.length === 0) continue;
    const parts = listParts(target);
    if (parts === undefined)
      pieces.getOrInsertComputed(target, () => []).push({ run, rows: missing, found });
    // The chunks of a run are fetched one by one.
    for (const { span, chunk } of parts ?? []) {
      const first = lowerBound(missing, chunk.firstRow, 0, missing.length);
      const end = lowerBound(missing, chunk.firstRow + chunk.rows, first, missing.length);
      const piece = { run: chunk, rows: missing.subarray(first, end), found };
      if (end > first) pieces.set({ stream: target.stream, span, chunk }, [piece]);
    }
  }
}

function listMissing(rows: Uint32Array, states: Uint8Array, first: number, end: number) {
  const missing = new Uint32Array(end - first);
  let count = 0;
  for (let index = first; index < end; index++)
    if (states[index] === LACKS_ROW || states[index] === LACKS_LABEL)
      missing[count++] = rows[index]!;
  return missing.subarray(0, count);
}

/** Returns undefined for a target whose rows cannot be fetched as data. */
function planRead(target: ScanTarget, pieces: Piece[]): ChunkRead | undefined {
  const { span, chunk } = target;
  if (span?.kind === "stored") {
    const { rows } = pieces[0]!;
    const lineBytes = (estimateLineBytes(span) * rows.length) / chunk!.rows;
    const fetch = () => span.data(splitByBlock(rows, chunk!));
    return { target, pieces, lineBytes, bytes: taskInputBytes(span), fetch };
  }
  if (span?.kind !== "memory") return undefined;
  // The span returns its rows in this order.
  const toRun = ({ run }: Piece) => run as PartRun;
  pieces.sort((a, b) => toRun(a).part - toRun(b).part || toRun(a).frame - toRun(b).frame);
  const runs = pieces.map((piece) => ({
    run: toRun(piece),
    rows: piece.rows.map((row) => row - piece.run.firstRow),
  }));
  const selected = span.indexed!.select({ runs })!;
  const { data, lineBytes = 0 } = selected;
  return data && { target, pieces, lineBytes, bytes: taskInputBytes(selected), fetch: data };
}

function splitByBlock(rows: Uint32Array, { firstRow, blockRows }: IndexedChunk): RowSelection {
  let end = firstRow;
  return Array.from(blockRows, (size) => {
    const first = end;
    end += size;
    const selected = rows.subarray(
      lowerBound(rows, first, 0, rows.length),
      lowerBound(rows, end, 0, rows.length),
    );
    return selected.length === size ? "all" : Array.from(selected, (row) => row - first);
  });
}

/** A chunk that alone exceeds `maxBytes` is left to the text scan, which reads it piece by piece. */
function* packTasks(reads: readonly ChunkRead[], maxBytes: number): Generator<ChunkRead[]> {
  let task: ChunkRead[] = [];
  let lineBytes = 0;
  let bytes = 0;
  let fetches = 0;
  for (const read of reads.filter((candidate) => candidate.bytes <= maxBytes)) {
    const isFull = fetches === MAX_TASK_FETCHES || task.length === MAX_TASK_CHUNKS;
    if (isFull || lineBytes >= TASK_BYTES || bytes + read.bytes > maxBytes) {
      yield task;
      task = [];
      lineBytes = bytes = fetches = 0;
    }
    task.push(read);
    lineBytes += read.lineBytes;
    bytes += read.bytes;
    if (read.target.span!.kind === "stored") fetches++;
  }
  if (task.length > 0) yield task;
}

async function createTask(
  steps: readonly ExtractionStep[],
  reads: readonly ChunkRead[],
): Promise<ExtractTask> {
  const fetching = reads.map(async ({ target, fetch }) => {
    const { minTime, maxTime } = target.span!;
    const data = await fetch();
    // Only the text scan hides the lines of pending deletes.
    const spans = data === undefined || data.deletes?.length ? [] : [{ minTime, maxTime, data }];
    return { stream: { labels: [], fingerprint: 0n }, spans };
  });
  return {
    kind: "extract",
    steps,
    streams: await Promise.all(fetching),
    rowCounts: reads.map(({ pieces }) => pieces.reduce((sum, { rows }) => sum + rows.length, 0)),
    lineBytes: RELATIVE_COST * reads.reduce((sum, { lineBytes }) => sum + lineBytes, 0),
  };
}

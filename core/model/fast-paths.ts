/**
 * The fast paths of pushes and queries: alternatives to a plain path that give the same result with less
 * work. Each has a switch, a counter, and the thresholds that choose it. The differential test
 * varies them and fails if a path is never taken, and scripts/bench/fast-paths.ts measures what
 * each one gains. A path must gain 5% on some whole workload to stay.
 *
 * The state belongs to the thread, because it never affects a result and is read deep in the stages.
 */

class FastPath<Threshold extends string> {
  isEnabled = true;
  /** How often the path was taken since the last `takeFastPathUses`. */
  uses = 0;
  readonly defaults: Readonly<Record<Threshold, number>>;
  thresholds: Readonly<Record<Threshold, number>>;

  constructor(defaults: Record<Threshold, number>) {
    this.defaults = defaults;
    this.thresholds = defaults;
  }

  /** Counts a use and returns true, unless the path is off. Call it after all other conditions. */
  take(): boolean {
    if (this.isEnabled) this.uses++;
    return this.isEnabled;
  }
}

export const FAST_PATHS = {
  /** A kernel turns a protobuf push into the rows of the log, and replicas get the received bytes. */
  pushKernel: new FastPath({}),

  /** A search for an ID rules out row groups before any chunk is listed. */
  idFilter: new FastPath({ maxSearches: 8 }),
  /** That search asks one summary of a day's segments. The compactor writes it if there are enough. */
  idSummary: new FastPath({ minSegments: 4 }),
  /** Consecutive chunks of a stream, whose rows are adjacent in a segment, are scanned as one. */
  chunkRuns: new FastPath({ minRangeMs: 12 * 3_600_000 }),
  /** A log query with a limit lists its first days before it looks at further ones. */
  dayWindows: new FastPath({ windowMs: 86_400_000 }),
  /** Over many chunks of one time, it begins with a window that has this size for each wanted line. */
  timeWindows: new FastPath({
    minChunks: 256,
    minStoredChunks: 1024,
    minBytes: 1 << 20,
    bytesPerLine: 512,
  }),
  /** Streams whose list would take more of the memory for queries are read in several passes. */
  streamPasses: new FastPath({ memoryFraction: 1 / 4, minStreams: 4096 }),
  /** Recent lines are indexed on another thread, from the first part of this size on. */
  indexThread: new FastPath({ startBytes: 2 << 20 }),
  /**
   * Recent lines become a part when their buffer has this size, or the smaller one if a query would
   * read them. Parts may keep stored rows of this many buffers before they are rewritten.
   */
  parts: new FastPath({ bufferBytes: 16 << 20, queriedBytes: 256 << 10, wastedBuffers: 8 }),
  /**
   * A query whose streams are in less than this fraction of the frames does not have the buffer
   * indexed. Below the smaller one, it reads the parts as text too.
   */
  narrowSelections: new FastPath({ maxFrameFraction: 1 / 32, maxTextFraction: 1 / 128 }),
  /** The rows of parts are scanned by class of stream, where a query needs their runs whole. */
  wholeRuns: new FastPath({}),
  /**
   * Other threads scan parts in tasks of `taskRows` rows. With more than `maxSeries` series, merging
   * the results would cost too much. Results are merged in order, so the main thread runs at most
   * `tasksAhead` tasks ahead for each thread. With 0 it waits for the other threads.
   */
  indexTasks: new FastPath({ taskRows: 1 << 19, maxSeries: 2048, tasksAhead: 4 }),
  /** Only the blocks that have selected rows are fetched from a large chunk. */
  blockReads: new FastPath({ minSavedBytes: 64 << 10 }),
  /**
   * A repeated query reuses unchanged panes, except over many tiny streams, where digesting costs as
   * much as scanning.
   */
  paneReuse: new FastPath({ manyStreams: 4096, tinyStreamBytes: 2048 }),
  /**
   * A repeated log query with a filter keeps its lines, and scans each stream from its first change.
   * More chunks are mostly tiny, and cost as much to record as to scan.
   */
  rowReuse: new FastPath({ maxChunks: 16_384 }),
  /** Replicas' copies are dropped by their digests, unread. */
  replicaDigests: new FastPath({}),
  /**
   * Remote ingesters compare their copies by digests, and each scans the streams that it owns. One
   * that makes so many copies differ may be left out.
   */
  snapshots: new FastPath({ maxComparedCopies: 128 }),
  /** One replica owns all streams of a tenant that has fewer, and pushes less in two hours. */
  smallTenants: new FastPath({ maxBytes: 128 << 20, maxStreams: 8192 }),
  /** Remote ingesters aggregate their own lines. */
  pushdown: new FastPath({}),
  /** Of so many streams, an ingester describes only those that the querier must look at. */
  unlistedStreams: new FastPath({ minStreams: 64 }),
  /** Other queriers aggregate shares of the stored lines. One that is this late is also run here. */
  spread: new FastPath({ minBytes: 64 << 20, graceMs: 2000 }),
  /**
   * A frontend sends a query of up to a day without a size estimate, and a recent one whole. It may
   * list that fraction of a shard, or as much for each `streams` streams.
   */
  smallQueries: new FastPath({
    shardFraction: 1 / 2,
    streams: 20_000,
    maxRangeMs: 90_000_000,
    recentMs: 10_800_000,
  }),
  /**
   * Tasks run on other threads. Scanning a smaller task is faster than sending it, and scanning
   * smaller files is faster than starting a thread.
   */
  workerThreads: new FastPath({ minTaskBytes: 1 << 20, minFileBytes: 32 << 20 }),
  /** A log query filters in tasks, after reading this fraction of a task's size by itself. */
  filterTasks: new FastPath({ localFraction: 1 / 2 }),

  /** Stages run on the index's columns. With more columns, parsing the text is cheaper. */
  columns: new FastPath({ maxColumns: 48 }),
  /** Values that compare alike are evaluated once. Each comparison takes 2 of a key's 32 bits. */
  valueClasses: new FastPath({ maxComparisons: 8 }),
  /** Values that an earlier row group had are not evaluated again. */
  outcomeCache: new FastPath({ maxBytes: 2 << 20 }),
  /** Counts and extremes go into one table. Further series use their accumulators. */
  flatTable: new FastPath({ maxCells: 1 << 17 }),
  /** Rows are counted before their series are looked up. */
  tupleCounts: new FastPath({ minRowsPerCell: 1 }),
  /** An instant `topk` counts dictionary codes, and builds only the series that may rank. */
  topValues: new FastPath({}),
  /** A `regexp` stage after a parser reads only the rows that the parser and the index leave open. */
  regexpFallback: new FastPath({}),
  /** Series whose labels the parent aggregates away are told apart by a hash. */
  seriesDigests: new FastPath({}),

  /** Kernels parse a block's lines into columns. For fewer rows, the stages are faster. */
  textColumns: new FastPath({ minRows: 48 }),
  /** Columns that were parsed from indexed lines are cached, if the query reads this part of a group. */
  cachedColumns: new FastPath({ minRowFraction: 1 / 64 }),

  /** Rows that lack a rare required literal are dropped before their block is parsed. */
  blockPrefilter: new FastPath({ maxRowFraction: 1 / 8 }),
  /** Line filters run on the search kernel. The runtime finds a few plain literals faster. */
  needleKernel: new FastPath({ maxNativeLiterals: 3 }),

  /** The lines of a file are selected in its raw text, before timestamps and labels are detected. */
  fileSelector: new FastPath({}),
  /**
   * A slow selection gives half of each large buffer to a thread, which takes about 250 ms to start.
   * The speed is judged after a trial, when the search's code has been compiled.
   */
  fileSecondCore: new FastPath({ minBytes: 128 << 10, trialBytes: 32 << 20, minRemainingMs: 400 }),
  /** Kernels read the timestamps of a file's lines. */
  timestampKernel: new FastPath({}),
  /** A kernel reads the levels of a file's JSON lines. */
  levelKernel: new FastPath({}),
  /** A metric query on files runs on a time span that is estimated from samples, to save a pass. */
  estimatedSpan: new FastPath({}),
};

export type FastPathName = keyof typeof FAST_PATHS;
export type FastPathUses = Partial<Record<FastPathName, number>>;
export const FAST_PATH_NAMES = Object.keys(FAST_PATHS) as FastPathName[];

/**
 * Restores the defaults, and applies a list such as `pushdown=off,columns.maxColumns=2`. A threshold
 * can only be lowered, because its default may also bound memory. Throws for any other item.
 */
export function configureFastPaths(list: string): void {
  const paths = new Map<string, FastPath<string>>(Object.entries(FAST_PATHS));
  for (const path of paths.values()) {
    path.isEnabled = true;
    path.thresholds = path.defaults;
  }
  for (const item of list === "" ? [] : list.split(",")) {
    const [, name = "", threshold, value] = /^(\w+)(?:=off|\.(\w+)=([\d.]+))$/.exec(item) ?? [];
    const path = paths.get(name);
    if (path === undefined || (threshold && !(Number(value) <= path.defaults[threshold]!))) {
      throw new Error(
        `got ${JSON.stringify(item)}, want PATH=off, or PATH.THRESHOLD=N up to its default`,
      );
    }
    if (threshold === undefined) path.isEnabled = false;
    else path.thresholds = { ...path.thresholds, [threshold]: Number(value) };
  }
}

/** Returns the counters of the paths that were taken, and resets them. */
export function takeFastPathUses(): FastPathUses {
  const taken: FastPathUses = {};
  for (const name of FAST_PATH_NAMES) {
    if (FAST_PATHS[name].uses > 0) taken[name] = FAST_PATHS[name].uses;
    FAST_PATHS[name].uses = 0;
  }
  return taken;
}

/** Adds the uses of another thread to the counters. */
export function addFastPathUses(uses: FastPathUses): void {
  for (const name of FAST_PATH_NAMES) FAST_PATHS[name].uses += uses[name] ?? 0;
}

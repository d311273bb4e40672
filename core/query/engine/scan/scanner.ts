/**
 * The main Scanner implementation. It looks up the matching streams in each source (a bucket, the
 * local ingester or remote ingesters), and passes their data to ordered-scan.ts for a log query or
 * to aggregate-scan.ts for a metric query.
 */

import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { filterPass } from "../../../lib/labels/stream-pass.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { BadRequest, ReaderLost } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  StreamPass,
  StreamSpans,
  UnlistedStreams,
} from "../../../ports/log-source.ts";
import { FilterTaskBatcher } from "../exchange/filter-tasks.ts";
import { pushDown } from "../exchange/pushdown.ts";
import { inlineExchange } from "../exchange/run-task.ts";
import { TASK_BYTES, type TaskWorkers } from "../exchange/tasks.ts";
import { mergeResult, type PartialResult } from "../operators/partial-aggregate.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import { getDistributableStages } from "../plan/distribution.ts";
import { encodeMessage } from "../plan/message.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import { readInPasses } from "../runtime/stream-passes.ts";
import { type NarrowSpans, readInOrder } from "../spans/ordered-scan.ts";
import { FETCH_BOUNDS, type FetchBounds, isBeyondPage } from "../spans/prefetch.ts";
import {
  estimateLineBytes,
  listSpans,
  overlapsWindow,
  type ScanWindow,
  type SourceSpan,
} from "../spans/scan-order.ts";
import type { ScanRequest, StreamStarts } from "../spans/scan-request.ts";
import { type AggregateOptions, aggregatePart, aggregateSources } from "./aggregate-scan.ts";
import { mayExtract } from "./extracted-scan.ts";
import { createIdFilter } from "./id-filter.ts";
import { IndexScan, locateChunks } from "./index-scan.ts";
import type { Scanner } from "./query-context.ts";
import { planTimeWindows, readTimeWindows, type SearchWindow, toBounds } from "./time-windows.ts";

export type LineSource = Pick<LogSource, "streams">;

export interface ScannerOptions
  extends Pick<AggregateOptions, "permits" | "taskBytes" | "cache" | "spread"> {
  readonly fetch?: FetchBounds | undefined;
  /** Without workers, tasks run on the calling thread with the portable codecs. */
  readonly workers?: TaskWorkers | undefined;
  readonly maxMemoryBytes?: number;
}

export class SourceScanner implements Scanner {
  readonly #tenant: Tenant;
  readonly #sources: readonly LineSource[];
  readonly #options: ScannerOptions;

  /**
   * An ingester must come before its store in `sources`. Otherwise, a chunk that is flushed between
   * the two lookups would be missed by both.
   */
  constructor(tenant: Tenant, sources: readonly LineSource[], options: ScannerOptions = {}) {
    this.#tenant = tenant;
    this.#sources = sources;
    this.#options = options;
  }

  get cachesPanes(): boolean {
    return this.#options.cache !== undefined && FAST_PATHS.paneReuse.isEnabled;
  }

  get rowCache(): Scanner["rowCache"] {
    const { cache } = this.#options;
    return cache && { region: cache.region.rows, scope: cache.scope };
  }

  async *scan(request: ScanRequest, parentContext: ScanContext): AsyncGenerator<StreamBlock> {
    const {
      consumer,
      byStream,
      cutoff: _cutoff,
      direction,
      limit = Infinity,
      selectSpans,
      starts,
      ...select
    } = request;
    const order = { byStream, page: { direction, limit } };
    const { fetch = FETCH_BOUNDS, workers, taskBytes = TASK_BYTES } = this.#options;
    const { context, cancel } = createCancellableContext(parentContext);
    const findSpans = async (hints: ReadHints) => {
      const allowsUnlisted = context.allowsPushdown === true && endsWithPage(request);
      const { found, unlisted } = await this.#findSpans(select, hints, context, allowsUnlisted);
      return listSpans([...found, unlisted.map(createBarrier)]);
    };
    try {
      if (!consumer?.hasFilter) {
        const spans = await findSpans(order);
        const windows = selectSpans ? undefined : await planTimeWindows(spans, request, context);
        if (windows !== undefined) {
          const index = new IndexScan([consumer!], [], context);
          return yield* readTimeWindows(spans, windows, index, (inputs, window, search) =>
            readInOrder(inputs, window, context, {
              fetch,
              narrow: narrowByIndex(index, window, context, search),
            }),
          );
        }
        // A consumer without filters accepts every line, so it will probably reach its limit soon.
        return yield* readInOrder(selectSpans?.(spans) ?? spans, request, context, {
          fetch,
          endsSoon: !!consumer,
        });
      }
      const { literals } = consumer;
      const log = getDistributableStages(consumer.log);
      const groupFilter = createIdFilter(consumer, context);
      const region = context.bypassesCache ? undefined : this.#options.cache?.region.columns;
      const index = new IndexScan([consumer], [], context, {
        columnCache: region && { region, workers: this.#getWorkers(context) },
        threads: workers && { workers, metric: undefined },
      });
      const allowsRuns = index.bypassReason === undefined;
      const hints = {
        literals,
        groupFilter,
        allowsRuns,
        encodedPipeline: () => encodeMessage(log),
      };
      const listed = await findSpans({ ...order, ...hints });
      const spans = starts?.begin(listed) ? skipEarlierRows(listed, starts, request) : listed;
      const windows = await planTimeWindows(spans, request, context);
      const read = (inputs: SourceSpan[], window: ScanRequest, search?: SearchWindow) => {
        const { from, through } = window;
        const batcher =
          workers &&
          new FilterTaskBatcher({ log, literals, from, through }, workers, taskBytes, context);
        return readInOrder(inputs, window, context, {
          fetch,
          narrow: narrowByIndex(index, window, context, search),
          wrap: batcher && ((narrowed) => batcher.wrapSpans(narrowed)),
        });
      };
      yield* windows === undefined
        ? read(spans, request)
        : readTimeWindows(spans, windows, index, read);
    } finally {
      cancel();
    }
  }

  async aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext) {
    const read = (pass: StreamPass) => this.#readPass(plan, leaves, context, pass);
    for await (const result of readInPasses(read, { ...plan.scan, kind: "aggregate" }, context))
      await mergeResult(result, leaves, context);
  }

  /** A pass with all streams adds to `leaves` itself, and yields nothing. */
  async *#readPass(
    plan: MetricScan,
    leaves: readonly LeafRun[],
    context: ScanContext,
    pass: StreamPass,
  ): AsyncGenerator<PartialResult> {
    const { cache, maxMemoryBytes = 0 } = this.#options;
    if (pass.count === 1) return await this.#aggregatePass(plan, leaves, context, pass, cache);
    // The cache stores the state of the leaves, so each pass needs its own.
    const ownCache = cache && { ...cache, scope: `${cache.scope} ${pass.index}/${pass.count}` };
    const result = await aggregatePart(plan, context, maxMemoryBytes, (...part) =>
      this.#aggregatePass(...part, pass, ownCache),
    );
    // The pass has already added to the query's statistics.
    yield { ...result, stats: newScanStats() };
  }

  async #aggregatePass(
    plan: MetricScan,
    leaves: readonly LeafRun[],
    parentContext: ScanContext,
    pass: StreamPass,
    cache: ScannerOptions["cache"],
  ): Promise<void> {
    const { matchers, from, through } = plan.scan;
    const { context, cancel } = createCancellableContext(parentContext);
    const workers = this.#getWorkers(context);
    const { maxMemoryBytes = 0 } = this.#options;
    const { allowsPushdown } = context;
    const needsText = plan.consumers.some(({ textReason }) => textReason !== undefined);
    const locatesChunks = !needsText || (cache !== undefined && plan.consumers.every(mayExtract));
    const select = { matchers, from, through, pass };
    const hints = {
      literals: plan.literals,
      byStream: true,
      locatesChunks,
      allowsRuns: locatesChunks,
      allowsPushdown: allowsPushdown && FAST_PATHS.pushdown.isEnabled,
    };
    try {
      const options = { ...this.#options, workers, maxMemoryBytes, cache };
      const { found, unlisted } = await this.#findSpans(
        select,
        hints,
        context,
        hints.allowsPushdown,
      );
      const remoteResults = Promise.all(unlisted.map((streams) => pushDown(plan, streams)));
      remoteResults.catch(() => {});
      // This caches the state of the leaves, which must not include the unlisted streams yet.
      await aggregateSources(found, plan, leaves, context, options);
      for (const result of await remoteResults) await mergeResult(result, leaves, context);
      for (const { count } of unlisted) context.stats.streams += count;
    } finally {
      cancel();
    }
  }

  #getWorkers({ clock }: ScanContext): TaskWorkers {
    return this.#options.workers ?? inlineExchange({ codecs: portableCodecs, clock });
  }

  async #findSpans(
    select: Omit<Select, "tenant">,
    scanHints: ReadHints,
    { stats, signal, memory, maxBytes }: ScanContext & { readonly signal: AbortSignal },
    allowsUnlisted = false,
  ): Promise<ListedStreams> {
    // The list lives until the scan ends, which aborts its signal.
    const listMemory = memory.child();
    signal.addEventListener("abort", () => listMemory.close(), { once: true });
    const tenantSelect = { ...select, tenant: this.#tenant, stats, signal, memory: listMemory };
    const found = [];
    const reports: Parameters<NonNullable<ReadHints["onUnlisted"]>>[] = [];
    // A source cannot tell whether its unlisted streams overlap the spans of another.
    const hints: ReadHints =
      allowsUnlisted && this.#sources.length === 1 && FAST_PATHS.unlistedStreams.isEnabled
        ? { ...scanHints, onUnlisted: (...report) => void reports.push(report) }
        : scanHints;
    for (const source of this.#sources) {
      const listed = await source.streams(tenantSelect, hints);
      if (reports.some(([, list]) => list !== listed))
        throw new ReaderLost("a wrapper of the source has not seen all streams");
      found.push(filterPass(listed, select.pass, ({ stream }) => stream));
    }
    const unlisted = reports.flatMap(([streams]) => streams);
    FAST_PATHS.unlistedStreams.uses += reports.length;
    if (maxBytes !== undefined) checkListedBytes({ found, unlisted }, maxBytes, select.pass?.count);
    return { found, unlisted };
  }
}

interface ListedStreams {
  /** One list for each source. */
  readonly found: StreamSpans[][];
  readonly unlisted: readonly UnlistedStreams[];
}

/** Whether the scan stops after `limit` rows that pass the stages which an ingester can run. */
function endsWithPage({ consumer, cutoff, limit = Infinity, byStream, selectSpans }: ScanRequest) {
  if (!consumer || !cutoff || byStream || selectSpans || !Number.isFinite(limit)) return false;
  return getDistributableStages(consumer.log) === consumer.log;
}

/** Leaves out the spans whose rows the consumer already has, and marks those of which it has some. */
function skipEarlierRows(
  spans: readonly SourceSpan[],
  starts: StreamStarts,
  { from, through }: ScanWindow,
): SourceSpan[] {
  const needed: SourceSpan[] = [];
  for (const input of spans) {
    const { stream, span, age, chunk } = input;
    const neededFrom = starts.get(stream);
    if (neededFrom >= through || neededFrom > span!.maxTime) continue;
    const isWhole = neededFrom <= from || neededFrom <= span!.minTime;
    needed.push(isWhole ? input : { stream, span, age, chunk, neededFrom });
  }
  return needed;
}

/** Returns a span that restarts the query, should the scan reach unlisted lines after all. */
function createBarrier({ minTime, maxTime }: UnlistedStreams): StreamSpans {
  const open = () => Promise.reject(new ReaderLost("the query needs more lines than were listed"));
  const span = { kind: "remote", minTime, maxTime, bytes: 1, isBeyondPage: true, open } as const;
  return { stream: { labels: [], fingerprint: 0n }, spans: [span] };
}

/**
 * The limit grows with the streams, because each split and estimate of a refused query lists them
 * again. The lines beyond an ingester's page do not count, because the page usually suffices.
 */
function checkListedBytes(
  { found, unlisted }: ListedStreams,
  queryBytes: number,
  passes = 1,
): void {
  const listed = found.flat();
  let streams = listed.length;
  let bytes = 0;
  for (const { spans } of listed)
    for (const span of spans) if (!isBeyondPage(span)) bytes += estimateLineBytes(span);
  for (const { count, lineBytes } of unlisted) {
    streams += count;
    bytes += lineBytes;
  }
  const share = Math.max(1 / passes, streams / FAST_PATHS.smallQueries.thresholds.streams);
  const maxBytes = Math.floor(queryBytes * share);
  if (bytes > maxBytes)
    throw new BadRequest(`the query lists more than ${maxBytes} bytes`, { status: 412 });
}

/**
 * Derives a context with its own abort signal, so that a scan can cancel its prefetches and tasks
 * when it ends.
 */
function createCancellableContext(parentContext: ScanContext) {
  const controller = new AbortController();
  const signal = parentContext.signal
    ? deriveSignal(parentContext.signal, controller.signal)
    : controller.signal;
  return { context: { ...parentContext, signal }, cancel: () => controller.abort() };
}

/** Returns a callback that uses the index to cut spans down to the rows that may match. */
function narrowByIndex(
  index: IndexScan,
  window: ScanRequest,
  context: ScanContext,
  search: SearchWindow = (targets) => index.run(targets, toBounds(window)),
): NarrowSpans {
  return async (wave) => {
    const { from, through } = window;
    // The others are not read, since the window has been shortened.
    const targets = wave.filter(({ span }) => overlapsWindow(span!, window));
    for (const target of targets) {
      const { span, age, neededFrom = from } = target;
      if (neededFrom > from)
        target.extent = { span: span!, age, low: neededFrom, high: through - 1n };
    }
    if (index.bypassReason === undefined) await locateChunks(targets, context);
    await search(targets);
  };
}

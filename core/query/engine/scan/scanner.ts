/** The scan over any set of sources: a bucket, an ingester's memory, remote ingesters. */
import { BufferLease } from "../../../lib/bytes/buffer-pool.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import type { StreamBlock } from "../../../model/block.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { LogSource, Select } from "../../../ports/log-source.ts";
import { filterInTasks } from "../exchange/filter-tasks.ts";
import { inlineExchange } from "../exchange/run-task.ts";
import { TASK_BYTES, type TaskWorkers } from "../exchange/tasks.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import { partialPipeline } from "../plan/distribution.ts";
import { encodeMessage } from "../plan/message.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext, Scanner, ScanRequest } from "../runtime/context.ts";
import { type AggregateOptions, aggregateSources } from "./aggregate-scan.ts";
import { IndexScan, locateChunks } from "./index-scan.ts";
import { type Narrow, readInOrder } from "./ordered-scan.ts";
import { FETCH_BOUNDS, type FetchBounds } from "./prefetch.ts";
import type { SourceSpan } from "./scan-order.ts";
import { listSpans, type ScanWindow } from "./scan-order.ts";

export type LineSource = Pick<LogSource, "streams">;

export interface ScannerOptions extends Pick<AggregateOptions, "permits" | "taskBytes"> {
  readonly fetch?: FetchBounds | undefined;
  /** Without them, tasks run on this thread with the portable codecs. */
  readonly workers?: TaskWorkers | undefined;
  readonly memoryBytesMax?: number;
}

export class SourceScanner implements Scanner {
  readonly #tenant: Tenant;
  readonly #sources: readonly LineSource[];
  readonly #options: ScannerOptions;

  /**
   * Sources are in the order in which data moves, an ingester before its store. The other way
   * round, a chunk that is flushed between the two lookups would be seen in neither.
   */
  constructor(tenant: Tenant, sources: readonly LineSource[], options: ScannerOptions = {}) {
    this.#tenant = tenant;
    this.#sources = sources;
    this.#options = options;
  }

  async *scan(request: ScanRequest, outer: ScanContext): AsyncGenerator<StreamBlock> {
    const { consumer, ...select } = request;
    const { fetch = FETCH_BOUNDS, workers, taskBytes = TASK_BYTES } = this.#options;
    const { context, cancel } = cancellable(outer);
    try {
      if (!consumer?.hasFilter) {
        const spans = await this.#select(select, context);
        return yield* readInOrder(spans, request, context, { fetch, endsSoon: !!consumer });
      }
      const { literals } = consumer;
      const log = partialPipeline(consumer.log);
      const hints = { literals, encodedPipeline: () => encodeMessage(log) };
      const spans = await this.#select({ ...select, ...hints }, context);
      const { from, through } = request;
      const filters =
        workers && filterInTasks({ log, literals, from, through }, workers, taskBytes, context);
      yield* readInOrder(spans, request, context, {
        fetch,
        narrow: narrowByIndex(new IndexScan([consumer], [], context), context),
        wrap: filters,
      });
    } finally {
      cancel();
    }
  }

  async aggregate(plan: MetricScan, leaves: readonly LeafRun[], outer: ScanContext): Promise<void> {
    const { matchers, from, through } = plan.scan;
    const { context, cancel } = cancellable(outer);
    const deps = { codecs: portableCodecs, search: context.search, clock: context.clock };
    const { workers = inlineExchange(deps), memoryBytesMax = 0 } = this.#options;
    const select = {
      matchers,
      from,
      through,
      direction: "forward",
      literals: plan.literals,
      loan: new BufferLease(),
      byStream: true,
      allowsPushdown: context.allowsPushdown ?? false,
    } as const;
    try {
      const options = { ...this.#options, workers, memoryBytesMax };
      await aggregateSources(await this.#select(select, context), plan, leaves, context, options);
    } finally {
      cancel();
      select.loan.end();
    }
  }

  async #select(
    select: Omit<Select, "tenant"> & ScanWindow,
    { stats, signal }: ScanContext & { readonly signal: AbortSignal },
  ): Promise<SourceSpan[]> {
    const found = [];
    for (const source of this.#sources)
      found.push(await source.streams({ ...select, tenant: this.#tenant, stats, signal }));
    return listSpans(found);
  }
}

/** Prefetches and tasks are cancelled when the scan ends, for whatever reason. */
function cancellable(outer: ScanContext) {
  const ended = new AbortController();
  const signal = outer.signal ? deriveSignal(outer.signal, ended.signal) : ended.signal;
  return { context: { ...outer, signal }, cancel: () => ended.abort() };
}

function narrowByIndex(index: IndexScan, context: ScanContext): Narrow {
  return async (targets) => {
    if (index.bypassReason === undefined) await locateChunks(targets, context);
    await index.run(targets);
  };
}

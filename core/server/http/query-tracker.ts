/**
 * Runs queries so that they are logged, and can be listed and cancelled while they run. An ordinary
 * query is tracked until its promise settles. A streamed query returns before it has finished, so
 * it is tracked through a separate promise that settles when its batches end, fail or are
 * cancelled.
 */
import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import type { LinesOutput, LinesRequest } from "../../ports/query-service.ts";
import { classifyQuery } from "../../query/engine/limits/admission.ts";
import type { QueryInfo, QueryLog, QuerySummary } from "./query-log.ts";
import type { ReadRequest } from "./read-request.ts";
import type { RouteCall } from "./route.ts";
import type { RunningQueries } from "./running-queries.ts";

interface QueryTrackerDeps {
  readonly log: QueryLog;
  readonly running: RunningQueries;
}

export class QueryTracker {
  readonly #deps: QueryTrackerDeps;

  constructor(deps: QueryTrackerDeps) {
    this.#deps = deps;
  }

  run<T>(
    info: QueryInfo,
    work: (cancelled: AbortSignal) => Promise<T>,
    summarize?: (output: T) => QuerySummary,
  ): Promise<T> {
    const { log, running } = this.#deps;
    return log(info, () => running.run(info, work), summarize);
  }

  /**
   * Starts a streamed query, which runs until its batches are read or it is cancelled. If the
   * request is strict, the first warning, such as one about an unreadable chunk, fails the query.
   */
  streamLines(
    call: RouteCall,
    { tenants, service, checkWarnings }: ReadRequest,
    request: LinesRequest,
  ): LinesOutput & { readonly cancel: () => void } {
    const controller = new AbortController();
    const signal = deriveSignal(call.signal, controller.signal);
    const output = service.lines(tenants, request, signal);
    const { scan } = output;
    const outcome = Promise.withResolvers<QuerySummary>();
    const kind = classifyQuery(parseQuery(request.query));
    const waitForEnd = (cancelled: AbortSignal) => {
      cancelled.addEventListener("abort", () => controller.abort(cancelled.reason));
      return outcome.promise;
    };
    const info = { http: call.request, tenants, request, kind };
    // The rejection can be ignored here, because the consumer of the batches receives the same
    // error.
    this.run(info, waitForEnd, (summary) => summary).catch(() => {});

    const source = output.batches[Symbol.asyncIterator]();
    // A client that has stopped reading never resumes the generator, so its scan is closed here.
    const closeScan = () => {
      outcome.reject(signal.reason);
      source.return?.().catch(() => {});
    };
    const throwIfCancelledOrIncomplete = () => {
      signal.throwIfAborted();
      checkWarnings(scan.warnings);
    };
    async function* batches() {
      signal.addEventListener("abort", closeScan);
      let lines = 0;
      try {
        // The wrapper lets the loop use the same iterator that `closeScan` closes.
        for await (const batch of { [Symbol.asyncIterator]: () => source }) {
          throwIfCancelledOrIncomplete();
          // Stop early for HEAD: the runtime neither reads nor cancels that response's body, so the
          // query would never end.
          if (call.request.method === "HEAD") break;
          lines += batch.length;
          yield batch;
        }
        throwIfCancelledOrIncomplete();
      } catch (error) {
        outcome.reject(error);
        throw error;
      } finally {
        signal.removeEventListener("abort", closeScan);
        const stats = { scan, queueMs: 0, splits: 0, shards: 0 };
        // This has no effect if the outcome was already rejected.
        outcome.resolve({ stats, warnings: scan.warnings, lines, entries: lines });
      }
    }
    return { ...output, batches: batches(), cancel: () => controller.abort() };
  }
}

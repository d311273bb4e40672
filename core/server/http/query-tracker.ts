/** Runs queries so that they are logged, and can be listed and cancelled while they run. */
import { deferred } from "../../lib/concurrency/deferred.ts";
import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import type { LinesOutput, LinesRequest, QueryService } from "../../ports/query-service.ts";
import { classifyQuery } from "../../query/engine/limits/admission.ts";
import type { QueryInfo, QueryLog, QuerySummary } from "./query-log.ts";
import type { ReadRequest } from "./read-request.ts";
import type { RouteCall } from "./route.ts";
import type { RunningQueries } from "./running-queries.ts";
import { throwOnWarnings } from "./warnings.ts";

interface QueryTrackerDeps {
  readonly query: QueryService;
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
   * Starts a streamed query, which runs until its batches are read or it is cancelled. With `strict`
   * it fails as soon as an object could not be read.
   */
  lines(
    call: RouteCall,
    { tenants }: ReadRequest,
    request: LinesRequest,
    { strict = false } = {},
  ): LinesOutput & { readonly cancel: () => void } {
    const controller = new AbortController();
    const signal = deriveSignal(call.signal, controller.signal);
    const output = this.#deps.query.lines(tenants, request, signal);
    const { scan } = output;
    const outcome = deferred<QuerySummary>();
    const kind = classifyQuery(parseQuery(request.query));
    const waitForEnd = (cancelled: AbortSignal) => {
      cancelled.addEventListener("abort", () => controller.abort(cancelled.reason));
      return outcome.promise;
    };
    const info = { http: call.request, tenants, request, kind };
    // The reader of the batches gets the same error.
    this.run(info, waitForEnd, (summary) => summary).catch(() => {});

    const source = output.batches[Symbol.asyncIterator]();
    // A client that has stopped reading never resumes the generator, so its scan is closed here.
    const close = () => {
      outcome.reject(signal.reason);
      source.return?.().catch(() => {});
    };
    const check = () => {
      signal.throwIfAborted();
      if (strict) throwOnWarnings(scan.warnings);
    };
    async function* batches() {
      signal.addEventListener("abort", close);
      let lines = 0;
      try {
        for await (const batch of { [Symbol.asyncIterator]: () => source }) {
          check();
          // The body of a HEAD response is neither read nor cancelled.
          if (call.request.method === "HEAD") break;
          lines += batch.length;
          yield batch;
        }
        check();
      } catch (error) {
        outcome.reject(error);
        throw error;
      } finally {
        signal.removeEventListener("abort", close);
        const stats = { scan, queueMs: 0, splits: 0, shards: 0 };
        outcome.resolve({ stats, warnings: scan.warnings, lines, entries: lines });
      }
    }
    return { ...output, batches: batches(), cancel: () => controller.abort() };
  }
}

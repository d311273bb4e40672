/** Runs queries that have been admitted: each with its share of memory, within its time, and with what it touched counted. */
import type { MemoryShare } from "../concurrency/memory-pool.ts";
import type { LogExpr } from "../logql/syntax/ast.ts";
import { ReaderLost } from "../model/errors.ts";
import { newScanStats, type ScanStats } from "../model/stats.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock } from "../ports/clock.ts";
import type { LineEntry, LinesAnswer, LinesRequest, QueryAnswer } from "../ports/query-service.ts";
import { answerOf } from "./answer.ts";
import { parseCursor } from "./cursor.ts";
import { runPlan } from "./execute.ts";
import { checkBytesRead, readingsOf } from "./limits/estimate.ts";
import { planWithin } from "./limits/querier-limits.ts";
import { TimeLimit } from "./limits/time-limit.ts";
import { checkAround } from "./operators/context-of-matches.ts";
import { groupLines } from "./operators/group-by-stream.ts";
import { checkCursor } from "./operators/log-query.ts";
import { type Asked, nothingOf } from "./prepare-query.ts";
import { readLines } from "./read-lines.ts";
import type { Gather, QueryContext } from "./runtime/context.ts";
import type { QueryMemory } from "./runtime/query-memory.ts";
import type { Scanner } from "./scanner.ts";
import type { Scope, ScopeParts } from "./scope.ts";
import { gatherOver } from "./split-metric-query.ts";

export interface RunParts extends ScopeParts {
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Lines that no source gives in spans: who reads them block by block, and for numbers in parts. */
  readonly reader?: { readonly scanner: Scanner; readonly gather: Gather };
  /** What all queries may hold together; without it each has its own limit alone. */
  readonly memory?: QueryMemory;
}

interface RunManner {
  readonly partialSeries?: boolean;
  readonly whole?: Asked | undefined;
}

interface RunState {
  readonly stats: ScanStats;
  readonly memory: MemoryShare | undefined;
  readonly mayDelegate?: boolean;
}

type RunLines = (signal: AbortSignal, memory?: MemoryShare) => LinesAnswer;

export class QueryRuns {
  readonly #parts: RunParts;

  constructor(parts: RunParts) {
    this.#parts = parts;
  }

  timeLimit({ limits }: Scope, signal: AbortSignal): TimeLimit {
    return new TimeLimit(limits.queryTimeoutMs, this.#parts.clock, signal);
  }

  /** Runs what may have to start over, since others hold the memory that it needs. */
  remembering<T>(signal: AbortSignal, work: (memory?: MemoryShare) => Promise<T>): Promise<T> {
    const { memory } = this.#parts;
    return memory === undefined ? work() : memory.run(work, signal);
  }

  contextOf(
    scope: Scope,
    { signal }: TimeLimit,
    { stats, memory, mayDelegate = false }: RunState,
  ): QueryContext {
    const { search, clock, workers, partBytes, reader } = this.#parts;
    const { scanner, tenant, sources, limits } = scope;
    const held = { search, clock, stats, signal, ...(memory && { memory }) };
    if (reader !== undefined) return { ...reader, ...held };
    const context = { scanner, ...held };
    if (workers === undefined) return context;
    const memoryBytesMax = limits.maxQueryMemoryBytes;
    const places = this.#parts.memory?.places;
    const bytes = partBytes === undefined ? {} : { partBytes };
    return {
      ...context,
      gather: gatherOver({
        tenant,
        sources,
        workers,
        memoryBytesMax,
        places,
        mayDelegate,
        ...bytes,
      }),
    };
  }

  /**
   * Whatever keeps an ingester from doing its part, be it a crash, its memory or a line that fails in a stage: the query starts over
   * and reads all lines itself, of whoever has them, and so has the answer or error that it would have had without that.
   */
  async run(asked: Asked, signal: AbortSignal, manner: RunManner = {}): Promise<QueryAnswer> {
    try {
      return await this.#runOnce(asked, signal, { ...manner, mayDelegate: true });
    } catch (error) {
      if (!(error instanceof ReaderLost)) throw error;
      return await this.#runOnce(asked, signal, { ...manner, mayDelegate: false });
    }
  }

  async #runOnce(
    asked: Asked,
    signal: AbortSignal,
    { partialSeries = false, whole = asked, mayDelegate }: RunManner & { mayDelegate: boolean },
  ): Promise<QueryAnswer> {
    const { clock } = this.#parts;
    if (asked.outside) return await answerOf(clock, async () => nothingOf(asked));
    const { expr, params, scope } = asked;
    return await this.remembering(signal, async (memory) => {
      const limit = this.timeLimit(scope, signal);
      return await answerOf(clock, (stats) =>
        limit.run(async () => {
          const plan = planWithin(expr, params, clock.now());
          const parts = { ...scope, signal: limit.signal };
          const weighed =
            whole === asked ? plan : planWithin(whole.expr, whole.params, clock.now());
          await checkBytesRead(readingsOf(weighed), params.limits, parts);
          const context = this.contextOf(scope, limit, { stats, memory, mayDelegate });
          return await runPlan(plan, params.limits, { ...context, partialSeries });
        }),
      );
    });
  }

  lines({ expr, params, scope }: Asked<LogExpr>, request: LinesRequest): RunLines {
    if (request.cursor !== undefined) checkCursor(expr, request.interval);
    if (request.around !== undefined) checkAround(request.around, expr);
    const { cursor = "" } = request;
    const after = cursor === "" ? {} : { after: parseCursor(cursor, request) };
    return (signal, memory) => {
      const limit = this.timeLimit(scope, signal);
      const context = this.contextOf(scope, limit, { stats: newScanStats(), memory });
      return readLines({ expr, params, scope, request, context, limit, ...after });
    };
  }

  async page(lines: RunLines, signal: AbortSignal, memory?: MemoryShare): Promise<QueryAnswer> {
    const { batches, scan, cursor } = lines(signal, memory);
    const answer = await answerOf(
      this.#parts.clock,
      async () => {
        const found: LineEntry[] = [];
        for await (const batch of batches) found.push(...batch);
        return { kind: "streams", streams: groupLines(found) };
      },
      scan,
    );
    const next = cursor();
    return { ...answer, ...(next === undefined ? {} : { cursor: next }) };
  }
}

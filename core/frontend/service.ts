/**
 * The query frontend: holds queries against the tenants' limits, cuts them into pieces of time, has queriers answer those,
 * and puts the answers together. To the HTTP API it is what a querier is.
 */
import { Semaphore } from "../concurrency/semaphore.ts";
import { printMatchers } from "../labels/matcher.ts";
import { BadRequest } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type {
  ContextRequest,
  Explanation,
  LinesAnswer,
  LinesRequest,
  PreparedQuery,
  QueryAnswer,
  QueryRequest,
  QueryService,
  SelectorRequest,
  SeriesRequest,
  VolumeRequest,
} from "../ports/query-service.ts";
import type { TailBatch, TailRequest } from "../ports/tail.ts";
import { checkWhole } from "../query/limits/estimate.ts";
import { kindOf } from "../query/limits/frontend-limits.ts";
import { type Asked, askedOf, nothingOf } from "../query/prepare-query.ts";
import { scopeOf } from "../query/scope.ts";
import { answerPieces, type PiecesParts } from "./answer-pieces.ts";
import { askQuery } from "./ask-query.ts";
import { type IndexParts, IndexQuestions } from "./index-questions.ts";
import { joinStats } from "./join-answers.ts";
import { LinesInPages } from "./lines-in-pages.ts";
import { API, type Asking, type Params } from "./querier-api.ts";
import { type JsonAnswer, readAnswer } from "./read-answer.ts";
import { type AskQuery, ShardedQuery, type Weigh } from "./sharded-query.ts";

export interface FrontendParts extends PiecesParts, IndexParts {
  /** Whether queries that read much are asked of several queriers, of each for some streams. */
  readonly isSharding?: boolean;
  /** Follows queries on a querier; without it there is no tail. */
  readonly tail?: QueryService["tail"];
  /** Of a querier in this process: lines as they are found have no place in a queue. */
  readonly lines?: QueryService["lines"];
}

export class Frontend implements QueryService {
  readonly #parts: FrontendParts;
  readonly #index: IndexQuestions;

  constructor(parts: FrontendParts) {
    this.#parts = parts;
    this.#index = new IndexQuestions(parts);
  }

  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery {
    const scope = scopeOf(tenants, { sources: [], limits: this.#parts.limits });
    const asked = askedOf(scope, request, { now: this.#parts.clock.now() });
    const run = (signal: AbortSignal) =>
      this.#run(asked, request, { tenants, signal, tags: request.tags, actor: request.actor });
    return { kind: kindOf(asked.expr), run };
  }

  async #run(asked: Asked, request: QueryRequest, asking: Asking): Promise<QueryAnswer> {
    if (asked.outside) {
      return { result: nothingOf(asked), stats: joinStats([], 0), warnings: [] };
    }
    const { api, clock, schema, isSharding = false } = this.#parts;
    const turns = new Semaphore(Math.max(1, asked.params.limits.maxQueryParallelism));
    const whole: AskQuery = (one, by) => turns.through(() => askQuery(api, one, by), by.signal);
    const weigh: Weigh = async ({ from, through, matchers }, { tenants, signal }) =>
      (await this.indexStats(tenants, { matchers, start: from, end: through }, signal)).bytes;
    const sharded = new ShardedQuery(asked, { ask: whole, weigh, clock, schema });
    const totalBytes = () => sharded.totalBytes(asking);
    const { maxQueryBytesRead } = asked.params.limits;
    // Queriers see their pieces only.
    if (maxQueryBytesRead > 0) checkWhole(await totalBytes(), maxQueryBytesRead);
    const ask: AskQuery = isSharding ? (one, by) => sharded.ask(one, by) : whole;
    if (request.kind === "instant") return await ask(request, asking);
    return await answerPieces(asked, request, { ask, asking, totalBytes }, this.#parts);
  }

  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesAnswer {
    if (this.#parts.lines !== undefined) return this.#parts.lines(tenants, request, signal);
    if (request.around !== undefined) {
      throw new BadRequest("lines around matches are not given through a query frontend");
    }
    return new LinesInPages(request, (page) => this.prepare(tenants, page).run(signal));
  }

  async explain(
    tenants: readonly Tenant[],
    request: QueryRequest,
    { analyze, signal }: { analyze: boolean; signal: AbortSignal },
  ): Promise<Explanation> {
    const { query, limit, direction } = request;
    const times =
      request.kind === "instant"
        ? { time: `${request.time}` }
        : {
            ...{ start: `${request.start}`, end: `${request.end}` },
            step: (request.stepMs / 1000).toFixed(6),
          };
    const { data } = await this.#get<{ data: Record<string, unknown> }>(
      "/explain",
      {
        ...{ query, limit: `${limit}`, direction, ...times, format: "json" },
        analyze: `${analyze}`,
      },
      { tenants, signal },
    );
    const { text, ...json } = data;
    return { text: String(text), json };
  }

  async context(
    tenants: readonly Tenant[],
    { matchers, time, line, lineHash, before, after }: ContextRequest,
    signal: AbortSignal,
  ): Promise<QueryAnswer> {
    const params = {
      ...{ query: printMatchers(matchers), time: `${time}`, line },
      ...{ line_hash: lineHash?.toString(16), before: `${before}`, after: `${after}` },
    };
    return readAnswer(await this.#get<JsonAnswer>("/context", params, { tenants, signal }));
  }

  labelNames(tenants: readonly Tenant[], request: SelectorRequest, signal: AbortSignal) {
    return this.#index.labels("/labels", request, { tenants, signal });
  }

  labelValues(
    tenants: readonly Tenant[],
    name: string,
    request: SelectorRequest,
    signal: AbortSignal,
  ) {
    const path = `/label/${encodeURIComponent(name)}/values`;
    return this.#index.labels(path, request, { tenants, signal });
  }

  series(tenants: readonly Tenant[], request: SeriesRequest, signal: AbortSignal) {
    return this.#index.series(request, { tenants, signal });
  }

  indexStats(tenants: readonly Tenant[], request: SelectorRequest, signal: AbortSignal) {
    return this.#index.stats(request, { tenants, signal });
  }

  volume(tenants: readonly Tenant[], request: VolumeRequest, signal: AbortSignal) {
    return this.#index.volume(request, { tenants, signal });
  }

  tail(tenant: Tenant, request: TailRequest, signal: AbortSignal): AsyncIterable<TailBatch> {
    const { tail } = this.#parts;
    if (tail === undefined) throw new BadRequest("tailing needs frontend.tail_proxy_url");
    return tail(tenant, request, signal);
  }

  #get<T>(path: string, params: Params, asking: Asking): Promise<T> {
    return this.#parts.api.get(API + path, params, asking);
  }
}

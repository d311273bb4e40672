/**
 * The client with which a query frontend calls the queriers' HTTP API. It encodes requests as URL
 * parameters, parses the JSON responses, and retries when a querier is unavailable.
 */

import { fromUtf8 } from "../../lib/bytes/text.ts";
import { type MemoryReservation, unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { assignOwner, deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { printLabelPolicy } from "../../lib/labels/label-policy.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import {
  describeUnconfirmedPolicy,
  type LabelPolicy,
  needsPolicyConfirmation,
  POLICY_APPLIED_HEADER,
  POLICY_HEADER,
} from "../../model/label-policy.ts";
import { resultBytes } from "../../model/result.ts";
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import type { Analysis, AnalysisRequest } from "../../ports/analysis.ts";
import type { CountRequest, Counts } from "../../ports/counts.ts";
import type { PatternRequest, PatternSource } from "../../ports/patterns.ts";
import type { QueryOutput, QueryRequest } from "../../ports/query-service.ts";
import type { QueryMemory } from "../engine/runtime/query-memory.ts";
import type { CacheGeneration } from "./cache-generation.ts";
import { type HttpRequestInit, type HttpResponseMessage, headerMessages } from "./http-messages.ts";
import { parseEnvelope, parseQuerierResponse } from "./parse-response.ts";
import { ACTOR_HEADER, type Queriers } from "./queriers.ts";

export const API = "/loki/api/v1";
/** Marks the requests of lokits frontends. */
export const LOKITS_FRONTEND_HEADER = "X-Lokits-Frontend";
/**
 * A request's limit on the bytes that it lists. A querier that honors it refuses a larger query with
 * status 412, and sets the same header in its other responses to a frontend's queries.
 */
export const MAX_BYTES_HEADER = "X-Lokits-Max-Bytes";
export const ENCODING_FLAGS = "X-Loki-Response-Encoding-Flags";

export type Params = Readonly<
  Record<string, string | number | bigint | readonly string[] | undefined>
>;

export interface RequestContext extends Partial<Record<"tags" | "actor", string | undefined>> {
  readonly tenants: readonly Tenant[];
  readonly signal: AbortSignal;
  /** Set if the response may be cached. */
  readonly generation?: CacheGeneration | undefined;
  /** The memory of the client's query in the frontend. */
  readonly memory: MemoryReservation;
}

/** The estimated memory of a request while it waits for a querier. */
const PENDING_REQUEST_BYTES = 16 << 10;
/** While it is parsed, a response exists as bytes, as text and as objects. */
const PARSING_FACTOR = 4;

/**
 * Returns how many parts of a query may run ahead of the one that is merged next. A query that has
 * restarted for lack of memory runs one at a time.
 */
export function lookaheadFor({ memory }: RequestContext, parallelism: number): number {
  return memory.claim.rank === "priority" ? 0 : Math.max(0, parallelism - 1);
}

/**
 * Serves a client's request with a memory reservation in its context. If other requests hold the
 * memory that it needs, `work` runs again later.
 */
export function runWithinMemory<T>(
  queryMemory: QueryMemory | undefined,
  context: Omit<RequestContext, "memory">,
  work: (context: RequestContext) => Promise<T>,
): Promise<T> {
  assignOwner(context.signal, context.tenants, context.tags);
  const attempt = async (memory: MemoryReservation) => {
    const done = new AbortController();
    const signal = deriveSignal(context.signal, done.signal);
    try {
      return await work({ ...context, signal, memory });
    } finally {
      // After a failure, responses that are still on their way would be held without being charged.
      done.abort(new Error("the query has ended"));
    }
  };
  return queryMemory?.run(attempt, context.signal) ?? attempt(unlimitedMemory());
}

/** Parses a response body, which stays charged to the context's memory. */
export function parseJsonBody<T>(body: Uint8Array, { memory }: RequestContext): T {
  memory.reserve(PARSING_FACTOR * body.length);
  return JSON.parse(fromUtf8(body));
}

interface JsonPattern {
  readonly pattern: string;
  readonly level?: string;
  readonly samples: readonly (readonly [seconds: number, count: number])[];
}

interface QuerierApiOptions {
  readonly queriers: Queriers;
  readonly maxAttempts: number;
  /** The memory for pattern requests. Other requests bring a reservation in their context. */
  readonly memory?: QueryMemory;
}

const EMPTY_QUERY: QueryRequest = {
  kind: "instant",
  query: "vector(0)",
  time: 0n,
  limit: 1,
  direction: "backward",
};

/** A querier has refused a request, because it lists more than its `maxBytes`. */
export class NotSmall extends Error {}

export class QuerierApi implements PatternSource {
  readonly #options: QuerierApiOptions;
  /** What the last querier to answer a query has reported. All policies share it. */
  #lastQuerier: { honorsMaxBytes?: boolean } = {};
  /** The label policy that every request carries, as a header value. */
  readonly #policy: string | undefined;

  constructor(options: QuerierApiOptions, policy?: LabelPolicy) {
    this.#options = options;
    this.#policy = policy && printLabelPolicy(policy);
  }

  /** Returns a client that sends the policy, and accepts only responses that confirm it. */
  restrict(policy: LabelPolicy): QuerierApi {
    const restricted = new QuerierApi(this.#options, policy);
    restricted.#lastQuerier = this.#lastQuerier;
    return restricted;
  }

  get honorsMaxBytes(): boolean {
    return this.#lastQuerier.honorsMaxBytes ?? false;
  }

  /** Finds out `honorsMaxBytes` with a query that reads nothing, unless a querier has answered one. */
  async detectQuerier(context: RequestContext): Promise<void> {
    if (this.#lastQuerier.honorsMaxBytes !== undefined) return;
    try {
      await this.#sendQuery(EMPTY_QUERY, context, false);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
    }
  }

  /** Runs a query. Its result stays charged to `context.memory`. */
  async query(request: QueryRequest, context: RequestContext): Promise<QueryOutput> {
    const { body } = await this.#sendQuery(request, context, true);
    const time = request.kind === "instant" ? request.time : undefined;
    const response = parseQuerierResponse(parseJsonBody(body, context), time);
    context.memory.release(PARSING_FACTOR * body.length);
    context.memory.reserve(resultBytes(response.result));
    return response;
  }

  /** Like `query`, but the result stays as the querier has written it, in the request's encoding. */
  async relay(request: QueryRequest, context: RequestContext): Promise<QueryOutput> {
    const categorize = request.encoding?.categorize ?? false;
    const { body, honorsMaxBytes } = await this.#sendQuery(request, context, categorize);
    context.memory.reserve(body.length);
    // The JSON of Loki's queriers differs in details.
    if (!honorsMaxBytes) throw new NotSmall();
    return parseEnvelope(body);
  }

  async #sendQuery(request: QueryRequest, context: RequestContext, categorize: boolean) {
    const [path, params] = describeQuery(request);
    const headers = {
      [MAX_BYTES_HEADER]: request.maxBytes?.toString(),
      ...(!categorize && { [ENCODING_FLAGS]: undefined }),
    };
    try {
      const response = await this.#send(path, params, context, headers);
      const honorsMaxBytes = response.headers.some(({ key }) => key === MAX_BYTES_HEADER);
      this.#lastQuerier.honorsMaxBytes = honorsMaxBytes;
      return { body: response.body, honorsMaxBytes };
    } catch (error) {
      const isRefused = error instanceof BadRequest && error.status === 412;
      throw isRefused && request.maxBytes !== undefined ? new NotSmall() : error;
    }
  }

  count(request: CountRequest, context: RequestContext) {
    const { kind, query, start, end } = request;
    const params = {
      query,
      start,
      end,
      ...(kind === "top_values" && { field: request.field, limit: request.limit }),
      ...(kind === "line_counts" && { by: request.by, step: `${request.stepMs}ms` }),
    };
    return this.get<{ data: Counts; warnings?: string[] }>(`${API}/${kind}`, params, context);
  }

  analyze({ kind, query, start, end, baseline }: AnalysisRequest, context: RequestContext) {
    const params = {
      query,
      start,
      end,
      baseline_start: baseline?.start,
      baseline_end: baseline?.end,
    };
    return this.get<{ data: Analysis; warnings?: string[] }>(`${API}/${kind}`, params, context);
  }

  /** Returns the IDs of all tenants that have data. */
  async listTenants(signal: AbortSignal): Promise<string[]> {
    // Every request needs a tenant, so `*` serves as a placeholder.
    const context = { tenants: [literalTenant("*")], signal, memory: unlimitedMemory() };
    const { data } = await this.get<{ data: string[] }>("/lokits/api/v1/tenants", {}, context);
    return data;
  }

  async patterns(tenant: Tenant, request: PatternRequest, signal = new AbortController().signal) {
    const params = {
      query: printMatchers(request.matchers),
      start: new Date(request.startMs).toISOString(),
      end: new Date(request.endMs).toISOString(),
      step: `${Math.max(1, request.stepMs)}ms`,
    };
    const api = request.policy ? this.restrict(request.policy) : this;
    type Body = { data?: JsonPattern[]; warnings?: string[] };
    const { data, warnings = [] } = await runWithinMemory(
      this.#options.memory,
      { tenants: [tenant], signal },
      (context) => api.get<Body>(`${API}/patterns`, params, context),
    );
    for (const text of warnings) request.warn?.(text);
    return (data ?? []).map(({ pattern, level = "unknown", samples }) => ({
      pattern,
      level,
      times: samples.map(([seconds]) => seconds * 1000),
      counts: samples.map(([, count]) => count),
    }));
  }

  /**
   * Sends a GET request and parses the JSON response. Throws BadRequest for a 4xx response, and
   * Unavailable once the retries are exhausted.
   */
  async get<T>(path: string, params: Params, context: RequestContext): Promise<T> {
    return parseJsonBody((await this.#send(path, params, context)).body, context);
  }

  async #send(
    path: string,
    params: Params,
    context: RequestContext,
    extraHeaders: Readonly<Record<string, string | undefined>> = {},
  ): Promise<HttpResponseMessage> {
    const tenant = context.tenants.join("|");
    const headers = headerMessages({
      "X-Query-Tags": context.tags,
      [ACTOR_HEADER]: context.actor,
      [LOKITS_FRONTEND_HEADER]: "1",
      [ENCODING_FLAGS]: "categorize-labels",
      [POLICY_HEADER]: this.#policy,
      "X-Scope-Orgid": tenant,
      ...extraHeaders,
    });
    const request = { method: "GET", url: `${path}?${queryString(params)}`, headers };
    const { memory } = context;
    memory.reserve(PENDING_REQUEST_BYTES);
    const response = await this.#sendWithRetries(tenant, request, context.signal).finally(() =>
      memory.release(PENDING_REQUEST_BYTES),
    );
    context.generation?.observe(response);
    return response;
  }

  async #sendWithRetries(tenant: string, request: HttpRequestInit, signal: AbortSignal) {
    for (let attempt = 1; ; attempt++) {
      try {
        const response = await this.#options.queriers.sendRequest(tenant, request, signal);
        if (this.#policy !== undefined) checkPolicyApplied(response);
        if (response.code >= 400) throw responseError(response);
        return response;
      } catch (error) {
        if (!(error instanceof Unavailable) || attempt >= this.#options.maxAttempts) throw error;
      }
    }
  }
}

/** Throws Unavailable, so that during an upgrade the retry may reach a newer querier. */
function checkPolicyApplied({ code, headers }: HttpResponseMessage): void {
  if (needsPolicyConfirmation(code) && !headers.some(({ key }) => key === POLICY_APPLIED_HEADER)) {
    throw new Unavailable(describeUnconfirmedPolicy("a querier", code));
  }
}

function responseError({ code, headers, body }: HttpResponseMessage): Error {
  const text = fromUtf8(body).replace(/\n$/, "");
  // Not retried: the query would time out again.
  if (code === 504) return Object.assign(new Error(text), { name: "TimeoutError" });
  if (code >= 500) return new Unavailable(text);
  const retryAfter = Number(headers.find(({ key }) => key === "Retry-After")?.values[0]);
  return new BadRequest(text, { status: code, ...(retryAfter > 0 && { retryAfter }) });
}

function describeQuery(request: QueryRequest): [path: string, Params] {
  const params = { ...queryParams(request), shards: request.shards };
  if (request.kind === "instant") return [`${API}/query`, params];
  const interval =
    request.interval > 0n ? printDurationSeconds(Number(request.interval) / 1e6) : undefined;
  // An empty cursor requests the first page, which the HTTP API spells `cursor=true`.
  const cursor = request.cursor === "" ? "true" : request.cursor;
  return [`${API}/query_range`, { ...params, ...request.around, interval, cursor }];
}

/** Returns the URL parameters that query and explain requests share. */
export function queryParams(request: QueryRequest): Params {
  const { query, limit, direction } = request;
  const params = { query, limit, direction: direction.toUpperCase() };
  if (request.kind === "instant") return { ...params, time: request.time };
  return {
    ...params,
    start: request.start,
    end: request.end,
    step: printDurationSeconds(request.stepMs),
  };
}

export function printDurationSeconds(durationMs: number): string {
  return (durationMs / 1000).toFixed(6);
}

/** Builds a URL query string with the parameters sorted by name, as Go does. */
export function queryString(params: Params): string {
  const query = new URLSearchParams();
  for (const name of Object.keys(params).sort()) {
    for (const value of [params[name] ?? []].flat()) query.append(name, `${value}`);
  }
  return query.toString();
}

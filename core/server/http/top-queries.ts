/** Adds up the cost of this process's recent queries, with a route that lists the most expensive. */
import { POLICY_HEADER } from "../../model/label-policy.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { QueryCost } from "../../ports/analysis.ts";
import type { Clock } from "../../ports/clock.ts";
import { getCredential, HIDDEN_QUERY, lacksAdmin } from "./auth-middleware.ts";
import type { QueryInfo } from "./query-log.ts";
import { type Route, type RouteCall, route } from "./route.ts";
import { jsonResponseDoc, READ_GROUP } from "./route-docs.ts";
import { resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";
import { resultResponse } from "./warnings.ts";

/** Totals are kept for the current period and the one before it. */
const PERIOD_MS = 12 * 3_600_000;
/** Beyond this size of a period's entries, the cheaper half is evicted. */
const MAX_PERIOD_BYTES = 512 << 10;
const ENTRY_BYTES = 150;
const MAX_QUERY_CHARS = 2000;
const MAX_LISTED = 10;

/** It is kept as JSON, which unlike a substring does not retain the request's body. */
type Identity = [
  tenants: readonly Tenant[],
  policy: string | null,
  actor: string,
  query: string,
  isByAdmin: boolean,
];
type Totals = Pick<QueryCost, "runs" | "totalMs" | "bytes">;

export class TopQueries {
  readonly #clock: Clock;
  #period = 0;
  #current = new Map<string, Totals>();
  #previous = new Map<string, Totals>();
  #sizeBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  record({ http, tenants, request }: QueryInfo, tookMs: number, bytes: number): void {
    this.#rotate();
    const query =
      request.query.length > MAX_QUERY_CHARS
        ? `${request.query.slice(0, MAX_QUERY_CHARS)}…`
        : request.query;
    const identity: Identity = [
      tenants,
      http.headers.get(POLICY_HEADER),
      getCredential(http)?.name ?? "",
      query,
      !lacksAdmin(http, tenants),
    ];
    const key = JSON.stringify(identity);
    if (!this.#current.has(key)) this.#sizeBytes += ENTRY_BYTES + key.length;
    addTotals(this.#current, key, { runs: 1, totalMs: tookMs, bytes });
    if (this.#sizeBytes <= MAX_PERIOD_BYTES) return;
    for (const [evicted] of sortByTime(this.#current).slice(this.#current.size >> 1)) {
      this.#current.delete(evicted);
      this.#sizeBytes -= ENTRY_BYTES + evicted.length;
    }
  }

  /** A restricted caller sees only queries with the same policy, since others can name hidden streams. */
  list(callerTenants: readonly Tenant[], callerPolicy: string | null, isAdmin = true): QueryCost[] {
    this.#rotate();
    const merged = new Map(this.#previous);
    for (const [key, totals] of this.#current) addTotals(merged, key, totals);
    return sortByTime(merged)
      .flatMap(([key, totals]) => {
        const [tenants, policy, actor, text, isByAdmin]: Identity = JSON.parse(key);
        const query = isByAdmin && !isAdmin ? HIDDEN_QUERY : text;
        const isVisible =
          tenants.every((tenant) => callerTenants.includes(tenant)) &&
          (callerPolicy === null || policy === callerPolicy);
        return isVisible
          ? [{ query, actor: actor || undefined, ...totals, totalMs: Math.round(totals.totalMs) }]
          : [];
      })
      .slice(0, MAX_LISTED);
  }

  #rotate(): void {
    const period = Math.floor(this.#clock.ticksMs() / PERIOD_MS);
    if (period === this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : new Map();
    this.#current = new Map();
    this.#sizeBytes = 0;
    this.#period = period;
  }
}

function addTotals(entries: Map<string, Totals>, key: string, added: Totals): void {
  const { runs = 0, totalMs = 0, bytes = 0 } = entries.get(key) ?? {};
  entries.set(key, {
    runs: runs + added.runs,
    totalMs: totalMs + added.totalMs,
    bytes: bytes + added.bytes,
  });
}

function sortByTime(entries: ReadonlyMap<string, Totals>) {
  return [...entries].sort(([, a], [, b]) => b.totalMs - a.totalMs);
}

export function topQueriesRoute(queries: TopQueries, settings: TenantSettings): Route {
  function list({ request }: RouteCall): Response {
    const tenants = resolveTenants(request.headers.get(TENANT_HEADER), settings);
    const isAdmin = !lacksAdmin(request, tenants);
    const data = queries
      .list(tenants, request.headers.get(POLICY_HEADER), isAdmin)
      .map((cost) => (isAdmin ? cost : { ...cost, actor: undefined }));
    return resultResponse(JSON.stringify({ status: "success", data }));
  }

  return route(["GET"], "/loki/api/v1/top_queries", list, {
    ...READ_GROUP,
    isExtension: true,
    summary: "The queries that took this process the most time in the last 12 to 24 hours.",
    responses: {
      200: jsonResponseDoc(
        "The totals of all runs. With the permission `admin`, `actor` names the user or token.",
        '{"status":"success","data":[{"query":"vector(1)","runs":2,"totalMs":1,"bytes":0}]}',
      ),
    },
  });
}

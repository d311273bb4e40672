/**
 * Fetches pending delete requests from a lokits or Loki compactor, over gRPC or HTTP, and caches
 * them briefly per tenant. It also fetches the tenant's cache generation, a value that changes
 * whenever the delete requests do.
 */

import { callUnary } from "../../../cluster/rpc/call.ts";
import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import { Memo } from "../../../lib/cache/cache.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import { Unavailable } from "../../../model/errors.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { RpcPeer } from "../../../ports/rpc.ts";
import type { GenerationLookup } from "../../../query/frontend/cache-generation.ts";
import type { Fetch } from "../../../query/frontend/http-messages.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import type { DeleteFilters } from "../../../storage/deletes/filtered-source.ts";
import { fromDeleteMessage } from "./compactor-service.ts";

export interface CompactorTransport {
  deletes(tenant: Tenant): Promise<readonly DeleteRequest[]>;
  generation(tenant: Tenant): Promise<string>;
}

export interface CompactorClientOptions {
  readonly transport: CompactorTransport;
  /** Opens the requests in the bucket, which stand in until the compactor first responds. */
  readonly openStored?:
    | (() => Promise<DeleteFilters & { readonly generation: GenerationLookup }>)
    | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface TenantState {
  readonly generation: string;
  readonly filter?: DeleteFilter | undefined;
  /** Warnings to attach to the tenant's query results. */
  readonly problems: readonly string[];
  /** True if the last call to the compactor failed. */
  readonly isStale?: boolean;
}

const UNREACHABLE_STATE: TenantState = {
  generation: "",
  problems: ["the compactor is unreachable: queries may return lines that are pending deletion"],
};

/**
 * How long a response is cached, and thus how long a new delete request can take to affect queries.
 */
const TTL_MS = 15_000;
const FIRST_RETRY_MS = 500;
const TIMEOUT_MS = 5000;
/** How long a query waits for a compactor whose last call failed. */
const STALE_WAIT_MS = 250;
const MAX_CACHED_TENANTS = 10_000;

/**
 * Creates the caching client. `getFilter` returns the filter that hides the tenant's deleted
 * lines, or undefined if there is nothing to hide. `listProblems(tenant)` returns warnings to attach
 * to query results.
 */
export function createCompactorClient(options: CompactorClientOptions) {
  const { transport, clock, logger } = options;
  const cache = new Memo<{ state?: Promise<TenantState>; untilMs: number }>(MAX_CACHED_TENANTS);
  return {
    getFilter: async (tenant: Tenant) => (await getState(tenant)).filter,
    listProblems: async (tenant: Tenant) => (await getState(tenant)).problems,
    /**
     * Returns the latest generation among the tenants. Generations are timestamps, so it changes
     * whenever any tenant's does.
     */
    async generation(tenants: readonly Tenant[]): Promise<string> {
      const states = await Promise.all(tenants.map(getState));
      return states.reduce((max, { generation }) => (generation > max ? generation : max), "");
    },
  };

  /**
   * Returns the cached state, and refreshes it once it has expired. If the previous refresh failed,
   * the caller waits only briefly before it falls back to the old state.
   */
  function getState(tenant: Tenant): Promise<TenantState> {
    const entry = cache.get(tenant, () => ({ untilMs: 0 }));
    if (entry.state !== undefined && entry.untilMs > clock.ticksMs()) return entry.state;
    const fresh = refresh(tenant, entry.state);
    const awaitFreshOrReuse = (old: TenantState) =>
      old.isStale
        ? waitAtMost({ clock, ms: STALE_WAIT_MS }, fresh).then((result) => result ?? old)
        : fresh;
    entry.state = entry.state?.then(awaitFreshOrReuse) ?? fresh;
    entry.untilMs = clock.ticksMs() + TTL_MS;
    // Calls time out before the cache entry expires, so this cannot overwrite a newer state.
    void fresh.then(({ problems }) => {
      entry.state = fresh;
      // Until the first response, every query warns and a strict one fails, so try again soon.
      if (problems === UNREACHABLE_STATE.problems) entry.untilMs = clock.ticksMs() + FIRST_RETRY_MS;
    });
    return entry.state;
  }

  /**
   * Fetches the tenant's state. If the compactor is unavailable, the previous state is reused so
   * that queries keep working.
   */
  async function refresh(
    tenant: Tenant,
    previous: Promise<TenantState> | undefined,
  ): Promise<TenantState> {
    try {
      // Fetch the generation first, so that the requests are at least as new as the generation.
      const generation = await transport.generation(tenant);
      const requests = await transport.deletes(tenant);
      const filter = requests.length === 0 ? undefined : new DeleteFilter(requests);
      return { generation, filter, problems: filter?.problems ?? [] };
    } catch (err) {
      logger.log("warn", "compactor request failed", { tenant, err });
      const old = await previous;
      const isKnown = old !== undefined && old.problems !== UNREACHABLE_STATE.problems;
      return { ...(isKnown ? old : await readStored(tenant)), isStale: true };
    }
  }

  async function readStored(tenant: Tenant): Promise<TenantState> {
    try {
      const stored = await options.openStored?.();
      if (stored === undefined) return UNREACHABLE_STATE;
      return {
        generation: await stored.generation([tenant]),
        filter: await stored.getFilter(tenant),
        problems: await stored.listProblems(tenant),
      };
    } catch (err) {
      logger.log("warn", "failed to read delete requests from the bucket", { tenant, err });
      return UNREACHABLE_STATE;
    }
  }
}

export function createGrpcCompactorTransport(peer: RpcPeer): CompactorTransport {
  const callOptions = (tenant: Tenant) => asTenant(tenant, { timeoutMs: TIMEOUT_MS });
  return {
    deletes: async (tenant) => {
      const found = await callUnary(
        peer,
        COMPACTOR.deletes,
        { forQuerytimeFiltering: true },
        callOptions(tenant),
      );
      return found.deleteRequests.map((message, part) => fromDeleteMessage(message, part, tenant));
    },
    generation: async (tenant) =>
      (await callUnary(peer, COMPACTOR.cacheGenerations, {}, callOptions(tenant))).resultsCacheGen,
  };
}

/** A delete request as the HTTP API returns it. Times are Unix seconds. */
type JsonDelete = Record<"request_id" | "query", string> &
  Record<"start_time" | "end_time" | "created_at", number>;

/** Returns the HTTP transport for an address such as `http://compactor:3100`. */
export function createHttpCompactorTransport(address: string, fetch: Fetch): CompactorTransport {
  const base = (address.includes("://") ? address : `http://${address}`).replace(/\/$/, "");
  const getJson = async (path: string, tenant: Tenant) => {
    const init = { headers: { "X-Scope-OrgID": tenant }, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(new Request(`${base}/loki/api/v1/${path}`, init));
    const text = await response.text();
    if (response.ok) return JSON.parse(text);
    // Deletion is disabled for this tenant, which is treated as having no delete requests.
    if (text.startsWith("deletion is not available")) return undefined;
    throw new Unavailable(
      `the compactor returned ${response.status}: ${text.slice(0, 200).trim()}`,
    );
  };
  return {
    deletes: async (tenant) => {
      const items: JsonDelete[] =
        (await getJson("delete?for_querytime_filtering=true", tenant)) ?? [];
      const toMs = (seconds: number) => Math.round(seconds * 1000);
      return items.map(({ request_id: id, query, start_time, end_time, created_at }, part) => {
        const times = {
          startMs: toMs(start_time),
          endMs: toMs(end_time),
          createdMs: toMs(created_at),
        };
        return { ...times, tenant, id, part, query, status: "received" };
      });
    },
    generation: async (tenant) => `${(await getJson("cache/generation_numbers", tenant)) ?? ""}`,
  };
}

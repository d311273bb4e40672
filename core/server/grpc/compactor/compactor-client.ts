/** Fetches pending deletes from a compactor, ours or Loki's, over gRPC or HTTP, and caches them briefly. */

import { callUnary } from "../../../cluster/rpc/call.ts";
import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import { Memo } from "../../../lib/cache/cache.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import { Unavailable } from "../../../model/errors.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { RpcPeer } from "../../../ports/rpc.ts";
import type { Fetch } from "../../../query/frontend/http-messages.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { pendingDelete } from "./compactor-service.ts";

export interface CompactorTransport {
  deletes(tenant: Tenant): Promise<readonly DeleteRequest[]>;
  generation(tenant: Tenant): Promise<string>;
}

export interface CompactorClientOptions {
  readonly transport: CompactorTransport;
  readonly clock: Clock;
  readonly search: ByteSearch;
  readonly logger: Logger;
}

interface State {
  readonly generation: string;
  readonly filter?: DeleteFilter | undefined;
  readonly problems: readonly string[];
  /** The last call failed. */
  readonly isStale?: boolean;
}

const UNKNOWN: State = {
  generation: "",
  problems: ["the compactor is unreachable: queries may return lines that are pending deletion"],
};

/** A delete request hides its lines after this time at the latest. */
const TTL_MS = 15_000;
const TIMEOUT_MS = 5000;
/** How long a query waits for a compactor whose last call failed. */
const STALE_WAIT_MS = 250;
const TENANTS_MAX = 10_000;

export function compactorClient(options: CompactorClientOptions) {
  const { transport, clock, search, logger } = options;
  const cache = new Memo<{ state?: Promise<State>; untilMs: number }>(TENANTS_MAX);
  return {
    of: async (tenant: Tenant) => (await current(tenant)).filter,
    problemsOf: async (tenant: Tenant) => (await current(tenant)).problems,
    /** Generations are timestamps, so the latest stands for several tenants. */
    async generation(tenants: readonly Tenant[]): Promise<string> {
      const all = await Promise.all(tenants.map(current));
      return all.reduce((max, { generation }) => (generation > max ? generation : max), "");
    },
  };

  function current(tenant: Tenant): Promise<State> {
    const entry = cache.get(tenant, () => ({ untilMs: 0 }));
    if (entry.state !== undefined && entry.untilMs > clock.ticksMs()) return entry.state;
    const fresh = refresh(tenant, entry.state);
    const orStale = (old: State) =>
      old.isStale
        ? waitAtMost({ clock, ms: STALE_WAIT_MS }, fresh).then((result) => result ?? old)
        : fresh;
    entry.state = entry.state?.then(orStale) ?? fresh;
    entry.untilMs = clock.ticksMs() + TTL_MS;
    // Calls time out before the entry expires, so this replaces no newer state.
    void fresh.then(() => (entry.state = fresh));
    return entry.state;
  }

  /** An unavailable compactor fails no query: its last response stays in force. */
  async function refresh(tenant: Tenant, last: Promise<State> | undefined): Promise<State> {
    try {
      // The generation first, so that the requests are no older than it says.
      const generation = await transport.generation(tenant);
      const requests = await transport.deletes(tenant);
      const filter = requests.length === 0 ? undefined : new DeleteFilter(requests, { search });
      return { generation, filter, problems: filter?.problems ?? [] };
    } catch (err) {
      logger.log("warn", "compactor request failed", { tenant, err });
      return { ...((await last) ?? UNKNOWN), isStale: true };
    }
  }
}

export function compactorByRpc(peer: RpcPeer): CompactorTransport {
  const as = (tenant: Tenant) => asTenant(tenant, { timeoutMs: TIMEOUT_MS });
  return {
    deletes: async (tenant) => {
      const found = await callUnary(
        peer,
        COMPACTOR.deletes,
        { forQuerytimeFiltering: true },
        as(tenant),
      );
      return found.deleteRequests.map((message, part) => pendingDelete(message, part, tenant));
    },
    generation: async (tenant) =>
      (await callUnary(peer, COMPACTOR.cacheGenerations, {}, as(tenant))).resultsCacheGen,
  };
}

/** Times are Unix seconds. */
type JsonDelete = Record<"request_id" | "query", string> &
  Record<"start_time" | "end_time" | "created_at", number>;

/** `address` is such as `http://compactor:3100`. */
export function compactorByHttp(address: string, fetch: Fetch): CompactorTransport {
  const base = (address.includes("://") ? address : `http://${address}`).replace(/\/$/, "");
  const get = async (path: string, tenant: Tenant) => {
    const init = { headers: { "X-Scope-OrgID": tenant }, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(new Request(`${base}/loki/api/v1/${path}`, init));
    const text = await response.text();
    if (response.ok) return JSON.parse(text);
    if (text.startsWith("deletion is not available")) return undefined;
    throw new Unavailable(
      `the compactor returned ${response.status}: ${text.slice(0, 200).trim()}`,
    );
  };
  return {
    deletes: async (tenant) => {
      const all: JsonDelete[] = (await get("delete?for_querytime_filtering=true", tenant)) ?? [];
      const ms = (seconds: number) => Math.round(seconds * 1000);
      return all.map(({ request_id: id, query, start_time, end_time, created_at }, part) => {
        const times = { startMs: ms(start_time), endMs: ms(end_time), createdMs: ms(created_at) };
        return { ...times, tenant, id, part, query, status: "received" };
      });
    },
    generation: async (tenant) => `${(await get("cache/generation_numbers", tenant)) ?? ""}`,
  };
}

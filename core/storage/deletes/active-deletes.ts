/**
 * Caches each tenant's delete requests for queries. Queries must hide deleted lines as soon as a
 * request is made, long before the compactor removes them. The cache reloads at a short interval
 * and after a local change. It recompiles a tenant's filter only when the requests change.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { DeleteRequest, UnreadableDeleteRequest } from "../../model/delete-request.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { DeleteFilter } from "./filter.ts";
import type { DeleteFilters } from "./filtered-source.ts";
import { requestKey } from "./request.ts";

export interface ActiveDeletesDeps {
  /** The store of requests. `listUnreadable` lists those that could not be decoded. */
  readonly requests: Pick<DeleteRequests, "list" | "listUnreadable">;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  /** `ingester.chunk_retain_period`: how long ingesters keep serving flushed chunks. */
  readonly retainMs?: number;
}

/** A list older than this is reloaded in the background. */
const BACKGROUND_RELOAD_AGE_MS = 10_000;
/** A list older than this is reloaded before the query proceeds. */
const BLOCKING_RELOAD_AGE_MS = 60_000;
/** How long a processed request keeps filtering, because readers may have a stale index. */
const FILTER_AFTER_PROCESSED_MS = 3_600_000;

const LOAD_ATTEMPTS_METRIC = "loki_compactor_load_pending_requests_attempts_total";

interface TenantFilter {
  readonly requests: readonly DeleteRequest[];
  /** The concatenated request IDs, used to detect changes. */
  readonly key: string;
  /** Compiled with the first query. */
  filter: DeleteFilter | undefined;
}

export class ActiveDeletes implements DeleteFilters {
  readonly #deps: ActiveDeletesDeps;
  #byTenant = new Map<Tenant, TenantFilter>();
  /** By the monotonic clock, because a jump of the wall clock makes no stale index fresh. */
  #activeUntil = new Map<string, number>();
  #generations = new Map<Tenant, string>();
  #pending: readonly DeleteRequest[] = [];
  #unreadable: readonly UnreadableDeleteRequest[] = [];
  /**
   * The tick time of the last load. It is undefined before the first load and after a local change.
   */
  #loadedAt: number | undefined;
  #loading: Promise<void> | undefined;
  /** Counts local changes, to discard a list that was loaded concurrently with one. */
  #changes = 0;

  constructor(deps: ActiveDeletesDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the tenant's filter, or undefined if it has no active requests or deletion is disabled.
   */
  async getFilter(tenant: Tenant): Promise<DeleteFilter | undefined> {
    await this.#reloadIfStale();
    const entry = this.#byTenant.get(tenant);
    if (entry === undefined || this.#deps.limits.forTenant(tenant).deletionMode === "disabled") {
      return undefined;
    }
    entry.filter ??= this.#compile(entry);
    return entry.filter;
  }

  /** Returns an error message for each of the tenant's requests that cannot be read or compiled. */
  async listProblems(tenant: Tenant): Promise<readonly string[]> {
    const filter = await this.getFilter(tenant);
    if (this.#deps.limits.forTenant(tenant).deletionMode === "disabled") return [];
    const unreadable = this.#unreadable
      .filter((request) => request.tenant === tenant)
      .map(({ why }) => why);
    return [...unreadable, ...(filter?.problems ?? [])];
  }

  /** Returns the requests that currently filter the tenant's queries. */
  async listActive(tenant: Tenant): Promise<readonly DeleteRequest[]> {
    await this.#reloadIfStale();
    return this.#byTenant.get(tenant)?.requests ?? [];
  }

  /** Whether queries must hide the lines of a request. */
  readonly isActive = (request: DeleteRequest): boolean => this.#measureActiveMs(request) > 0;

  /**
   * Returns a digest of the tenants' requests, or "" if they have none. Processes that have loaded
   * the same list return the same digest.
   */
  async generation(tenants: readonly Tenant[]): Promise<string> {
    await this.#reloadIfStale();
    return tenants
      .flatMap((tenant) => this.#generations.get(tenant) ?? [])
      .sort()
      .join();
  }

  /** Invalidates the cache after a local change, so that the next query waits for a reload. */
  changed(): void {
    this.#changes++;
    this.#loadedAt = undefined;
  }

  /** Returns the cached pending requests and starts a background reload if they are stale. */
  pending(): readonly DeleteRequest[] {
    this.#reloadIfStale().catch((error) => this.#logLoadFailure(error));
    return this.#pending;
  }

  async #reloadIfStale(): Promise<void> {
    const loadedAt = this.#loadedAt;
    const age =
      loadedAt === undefined ? BLOCKING_RELOAD_AGE_MS : this.#deps.clock.ticksMs() - loadedAt;
    if (age < BACKGROUND_RELOAD_AGE_MS) return;
    if (age < BLOCKING_RELOAD_AGE_MS) {
      this.#load().catch((error) => this.#logLoadFailure(error));
      return;
    }
    try {
      await this.#load();
    } catch (error) {
      // Prefer a stale list to failing the query: it lacks only the newest requests. Fail if no
      // list was ever loaded, or if a local change has made it wrong, since the query would then
      // return deleted lines.
      if (loadedAt === undefined) throw error;
      this.#logLoadFailure(error);
    }
  }

  /** Resolves once a list has been loaded after the latest change. */
  async #load(): Promise<void> {
    do {
      this.#loading ??= this.#loadOnce().finally(() => {
        this.#loading = undefined;
      });
      await this.#loading;
    } while (this.#loadedAt === undefined);
  }

  async #loadOnce(): Promise<void> {
    const { requests, clock, meter } = this.#deps;
    const changes = this.#changes;
    try {
      const list = await requests.list();
      meter.count(LOAD_ATTEMPTS_METRIC, 1, { status: "success" });
      if (changes !== this.#changes) return;
      this.#update(list);
      this.#unreadable = requests.listUnreadable();
      this.#loadedAt = clock.ticksMs();
    } catch (error) {
      meter.count(LOAD_ATTEMPTS_METRIC, 1, { status: "failure" });
      throw error;
    }
  }

  /** Returns how much longer a request must filter, at least. */
  #measureActiveMs(request: DeleteRequest): number {
    const { clock, retainMs = 0 } = this.#deps;
    const { status, receipt } = request;
    const windowMs = FILTER_AFTER_PROCESSED_MS + retainMs;
    if (status === "received") return windowMs;
    const byWallClock = (receipt?.processedMs ?? 0) + windowMs - clock.nowMs();
    const byTicks = (this.#activeUntil.get(requestKey(request)) ?? -Infinity) - clock.ticksMs();
    return Math.max(Math.min(byWallClock, windowMs), byTicks);
  }

  #update(list: readonly DeleteRequest[]): void {
    const ticksMs = this.#deps.clock.ticksMs();
    this.#activeUntil = new Map(
      list
        .filter(this.isActive)
        .map((request) => [requestKey(request), ticksMs + this.#measureActiveMs(request)]),
    );
    this.#generations = new Map();
    for (const [tenant, tenantRequests] of Map.groupBy(list, (request) => request.tenant)) {
      const states = tenantRequests.map(
        (request) => `${request.id}:${request.part}:${request.status}:${this.isActive(request)}`,
      );
      this.#generations.set(
        tenant,
        `${tenantRequests.length}-${crc32c(utf8(states.sort().join()))}`,
      );
    }
    const previous = this.#byTenant;
    this.#byTenant = new Map();
    this.#pending = list.filter(({ status }) => status === "received");
    for (const [tenant, requests] of Map.groupBy(
      list.filter(this.isActive),
      (request) => request.tenant,
    )) {
      const key = requests.map(({ id, part }) => `${id}:${part}`).join();
      const cached = previous.get(tenant);
      const isSame = cached?.key === key;
      this.#byTenant.set(tenant, isSame ? cached : { requests, key, filter: undefined });
    }
  }

  #compile({ requests }: TenantFilter): DeleteFilter {
    const { logger } = this.#deps;
    const filter = new DeleteFilter(requests);
    for (const err of filter.problems)
      logger.log("error", "delete request is not applied", { err });
    return filter;
  }

  #logLoadFailure(error: unknown): void {
    const err = error instanceof Error ? error.message : String(error);
    this.#deps.logger.log("warn", "failed to read delete requests, using the cached list", { err });
  }
}

/**
 * The delete requests that queries look through, per tenant: read anew at a short interval, at once
 * after a change in this process, and compiled only when they differ.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { grouped } from "../../lib/text/grouped.ts";
import type { DeleteRequest, UnreadableDeleteRequest } from "../../model/delete-request.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { DeleteFilter } from "./filter.ts";
import type { DeleteFilters } from "./filtered-source.ts";

export interface ActiveParts {
  readonly requests: Pick<DeleteRequests, "list" | "unread">;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly search: ByteSearch;
  /** `ingester.chunk_retain_period`: ingesters answer from flushed chunks for that long. */
  readonly retainMs?: number;
}

/** A list older than this is read anew beside the query. */
const FRESH_MS = 10_000;
/** And older than this before it: nobody asked for a while. */
const STALE_MS = 60_000;
/** For so long after its processing a request still hides its lines: readers may know the index from before. */
const LINGER_MS = 3_600_000;

const ATTEMPTS = "loki_compactor_load_pending_requests_attempts_total";

interface TenantFilter {
  readonly requests: readonly DeleteRequest[];
  readonly key: string;
  /** Compiled with the first query. */
  filter: DeleteFilter | undefined;
}

export class ActiveDeletes implements DeleteFilters {
  readonly #parts: ActiveParts;
  #byTenant = new Map<Tenant, TenantFilter>();
  #generations = new Map<Tenant, string>();
  #pending: readonly DeleteRequest[] = [];
  #unread: readonly UnreadableDeleteRequest[] = [];
  #loadedAt: number | undefined;
  #loading: Promise<void> | undefined;
  /** Counts changes, so that a list that was read meanwhile is not taken for the newest. */
  #changes = 0;

  constructor(parts: ActiveParts) {
    this.#parts = parts;
  }

  async of(tenant: Tenant): Promise<DeleteFilter | undefined> {
    await this.#refresh();
    const own = this.#byTenant.get(tenant);
    if (own === undefined || this.#parts.limits.of(tenant).deletionMode === "disabled") {
      return undefined;
    }
    own.filter ??= this.#compile(own);
    return own.filter;
  }

  async problemsOf(tenant: Tenant): Promise<readonly string[]> {
    const filter = await this.of(tenant);
    if (this.#parts.limits.of(tenant).deletionMode === "disabled") return [];
    const unread = this.#unread.filter((one) => one.tenant === tenant).map(({ why }) => why);
    return [...unread, ...(filter?.problems ?? [])];
  }

  /** The requests that queries of a tenant are looking through. */
  async listOf(tenant: Tenant): Promise<readonly DeleteRequest[]> {
    await this.#refresh();
    return this.#byTenant.get(tenant)?.requests ?? [];
  }

  /** Whether queries must hide the lines of a request. */
  readonly isActive = ({ status, receipt }: DeleteRequest): boolean => {
    const { clock, retainMs = 0 } = this.#parts;
    return (
      status === "received" || clock.nowMs() - (receipt?.processedMs ?? 0) < LINGER_MS + retainMs
    );
  };

  /** A digest of the tenants' requests, equal in all processes that have read the same list; "" without any. */
  async generation(tenants: readonly Tenant[]): Promise<string> {
    await this.#refresh();
    return tenants
      .flatMap((tenant) => this.#generations.get(tenant) ?? [])
      .sort()
      .join();
  }

  /** To be called after a change in this process: the next query waits for the new list. */
  changed(): void {
    this.#changes++;
    this.#loadedAt = undefined;
  }

  /** What waits to be processed, as it was read last; an old list is read anew for whoever asks next. */
  pending(): readonly DeleteRequest[] {
    this.#refresh().catch((error) => this.#complain(error));
    return this.#pending;
  }

  async #refresh(): Promise<void> {
    const loadedAt = this.#loadedAt;
    const age = loadedAt === undefined ? STALE_MS : this.#parts.clock.ticksMs() - loadedAt;
    // Fast path: the list is young.
    if (age < FRESH_MS) return;
    if (age < STALE_MS) {
      this.#load().catch((error) => this.#complain(error));
      return;
    }
    try {
      await this.#load();
    } catch (error) {
      // An old list hides all but the newest requests; none at all would show what must be hidden.
      if (loadedAt === undefined) throw error;
      this.#complain(error);
    }
  }

  /** Ends with a list that was read after the last change. */
  async #load(): Promise<void> {
    do {
      this.#loading ??= this.#read().finally(() => {
        this.#loading = undefined;
      });
      await this.#loading;
    } while (this.#loadedAt === undefined);
  }

  async #read(): Promise<void> {
    const { requests, clock, meter } = this.#parts;
    const changes = this.#changes;
    try {
      const list = await requests.list();
      meter.count(ATTEMPTS, 1, { status: "success" });
      if (changes !== this.#changes) return;
      this.#take(list);
      this.#unread = requests.unread();
      this.#loadedAt = clock.ticksMs();
    } catch (error) {
      meter.count(ATTEMPTS, 1, { status: "failure" });
      throw error;
    }
  }

  #take(list: readonly DeleteRequest[]): void {
    this.#generations = new Map();
    for (const [tenant, own] of grouped(list, (one) => one.tenant)) {
      const states = own.map((one) => `${one.id}:${one.part}:${one.status}:${this.isActive(one)}`);
      this.#generations.set(tenant, `${own.length}-${crc32c(utf8(states.sort().join()))}`);
    }
    const before = this.#byTenant;
    this.#byTenant = new Map();
    this.#pending = list.filter(({ status }) => status === "received");
    for (const [tenant, requests] of grouped(list.filter(this.isActive), (one) => one.tenant)) {
      const key = requests.map(({ id, part }) => `${id}:${part}`).join();
      const known = before.get(tenant);
      const isSame = known?.key === key;
      this.#byTenant.set(tenant, isSame ? known : { requests, key, filter: undefined });
    }
  }

  #compile({ requests }: TenantFilter): DeleteFilter {
    const { search, journal } = this.#parts;
    const filter = new DeleteFilter(requests, { search });
    for (const err of filter.problems)
      journal.log("error", "delete request is not applied", { err });
    return filter;
  }

  #complain(error: unknown): void {
    const err = error instanceof Error ? error.message : String(error);
    this.#parts.journal.log("warn", "delete requests not read, the last list stays", { err });
  }
}

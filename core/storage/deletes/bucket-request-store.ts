/**
 * Stores delete requests in the bucket, for diskless nodes and to survive the loss of a node.
 *
 * A request is split by time into parts. Each part is first "received", then "rewritten" when the
 * compactor has replaced its chunks, and finally "processed"; a receipt records what it removed.
 * Every step, and a cancellation, adds its own object, so concurrent writers and crashes are safe.
 * The state of a request is assembled by listing its objects.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type {
  DeleteReceipt,
  DeleteRequest,
  UnreadableDeleteRequest,
} from "../../model/delete-request.ts";
import { assert, BadRequest, Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { DeleteRequests, RewrittenRequest } from "../../ports/delete-requests.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import {
  DELETES_PREFIX,
  decodeReceipt,
  decodeRequest,
  decodeTimestamp,
  encodeReceipt,
  encodeRequest,
  encodeTimestamp,
  formatRequestKey,
  parseRequestKey,
  type RequestKey,
  type StoredReceipt,
  type StoredRequest,
} from "./request-objects.ts";

export interface BucketRequestStoreDeps {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The state of one request, assembled from its objects. */
export interface RequestState {
  readonly tenant: Tenant;
  readonly id: string;
  /** Undefined if `request.json` is corrupt or missing. */
  readonly parts: readonly DeleteRequest[] | undefined;
  /** The error from reading `request.json`. */
  readonly readError: string | undefined;
  readonly isCancelled: boolean;
  /** Receipts of the parts whose chunks are replaced. */
  readonly rewritten: ReadonlyMap<number, StoredReceipt | undefined>;
  /** Unix nanoseconds of its last change. */
  readonly changedAt: bigint;
}

/**
 * The decoded objects of one request. `rewritten` and `done` map part numbers to receipts; an
 * unreadable receipt is undefined.
 */
interface RequestObjects {
  readonly tenant: Tenant;
  readonly id: string;
  request?: StoredRequest | undefined;
  readError?: string | undefined;
  cancelledAt?: bigint | undefined;
  readonly rewritten: Map<number, StoredReceipt | undefined>;
  readonly done: Map<number, StoredReceipt | undefined>;
}

/**
 * Reads run concurrently because a new process must load every request object before it can serve a
 * query.
 */
const CONCURRENT_READS = 16;

export class BucketDeleteRequests implements DeleteRequests {
  readonly #deps: BucketRequestStoreDeps;
  /** Decoded objects by key. Only the "rewritten" record of a pending part can change. */
  readonly #cache = new Map<string, unknown>();
  /** Decoding errors by key. These objects are reread each time in case they were restored. */
  readonly #errors = new Map<string, string>();
  #unreadable: readonly UnreadableDeleteRequest[] = [];

  constructor(deps: BucketRequestStoreDeps) {
    this.#deps = deps;
  }

  async add(parts: readonly DeleteRequest[]): Promise<void> {
    const [first] = parts;
    assert(first !== undefined, "a delete request without parts");
    const { tenant, id } = first;
    const timestamp = await this.#nextTimestamp(tenant);
    const key = formatRequestKey({ tenant, id, name: { kind: "request" } });
    const bytes = encodeRequest(parts, timestamp);
    if (!(await this.#deps.objects.put(key, bytes, { ifAbsent: true }))) {
      throw new BadRequest(`delete request ${id} already exists`);
    }
  }

  async list(tenant?: Tenant): Promise<DeleteRequest[]> {
    const states = await this.listStates(tenant);
    if (tenant === undefined) this.#unreadable = findUnreadable(states);
    return states.flatMap(({ parts }) => parts ?? []).sort(byAge);
  }

  /** Returns the requests that could not be decoded when all tenants were last listed. */
  listUnreadable(): readonly UnreadableDeleteRequest[] {
    return this.#unreadable;
  }

  /** Marks a pending part as processed. */
  async process(tenant: Tenant, id: string, part: number, receipt: DeleteReceipt): Promise<void> {
    const [state] = await this.listStates(tenant, id);
    const existing = state?.parts?.find((entry) => entry.part === part);
    if (existing?.status !== "received") return;
    const bytes = encodeReceipt(receipt, await this.#nextTimestamp(tenant));
    const key = formatRequestKey({ tenant, id, name: { kind: "done", part } });
    await this.#deps.objects.put(key, bytes, { ifAbsent: true });
  }

  async markRewritten(
    { tenant, id, part }: DeleteRequest,
    receipt: DeleteReceipt,
    { replace = false } = {},
  ): Promise<void> {
    const { objects, clock } = this.#deps;
    const key = formatRequestKey({ tenant, id, name: { kind: "rewritten", part } });
    // Overwrite a corrupt record. The compactor has rerun the request because it could not read
    // that record.
    await objects.put(key, encodeReceipt(receipt, clock.now()), {
      ifAbsent: !replace && !this.#errors.has(key),
    });
  }

  /** Returns the parts that are rewritten but not yet processed. */
  async rewritten(tenant?: Tenant): Promise<RewrittenRequest[]> {
    const pending = (await this.listStates(tenant)).flatMap(({ parts = [], rewritten }) =>
      parts.filter(({ part, status }) => status === "received" && rewritten.has(part)),
    );
    const found = await mapConcurrent(pending, CONCURRENT_READS, async (request) => {
      const key = formatRequestKey({ ...request, name: { kind: "rewritten", part: request.part } });
      // A compactor that repeats the request replaces this record.
      this.#cache.delete(key);
      const receipt = (await this.#readObject(key, decodeReceipt))?.receipt;
      return receipt && { ...request, receipt };
    });
    return found.filter((request) => request !== undefined);
  }

  async cancel(tenant: Tenant, id: string): Promise<boolean> {
    const [state] = await this.listStates(tenant, id);
    if (!state?.parts?.some(({ status }) => status === "received")) return false;
    const bytes = encodeTimestamp(await this.#nextTimestamp(tenant));
    const key = formatRequestKey({ tenant, id, name: { kind: "cancelled" } });
    return await this.#deps.objects.put(key, bytes, { ifAbsent: true });
  }

  async isCancelled({ tenant, id }: DeleteRequest): Promise<boolean> {
    const key = formatRequestKey({ tenant, id, name: { kind: "cancelled" } });
    return (await this.#deps.objects.get(key)) !== undefined;
  }

  /**
   * Returns a version for cache invalidation: the time of the tenant's last change, or "" if there
   * is none.
   */
  async generation(tenant: Tenant): Promise<string> {
    const timestamp = await this.#changedAt(tenant);
    return timestamp === 0n ? "" : `${timestamp}`;
  }

  async close(): Promise<void> {}

  /** Returns all requests, including cancelled ones. Corrupt objects are logged and skipped. */
  async listStates(tenant?: Tenant, id?: string): Promise<RequestState[]> {
    let subPrefix = tenant === undefined ? "" : `${tenant}/`;
    if (tenant !== undefined && id !== undefined) subPrefix += `${id}/`;
    const found = new Map<string, RequestObjects>();
    const listed: { entry: RequestObjects; key: string; parsedKey: RequestKey }[] = [];
    for await (const { key } of this.#deps.objects.list(DELETES_PREFIX + subPrefix)) {
      const parsedKey = parseRequestKey(key);
      if (parsedKey === undefined) continue;
      const name = `${parsedKey.tenant}/${parsedKey.id}`;
      const entry = found.getOrInsertComputed(name, () => ({
        tenant: parsedKey.tenant,
        id: parsedKey.id,
        rewritten: new Map(),
        done: new Map(),
      }));
      listed.push({ entry, key, parsedKey });
    }
    await mapConcurrent(listed, CONCURRENT_READS, ({ entry, key, parsedKey }) =>
      this.#readInto(entry, key, parsedKey),
    );
    return Array.from(found.values(), toRequestState);
  }

  async #readInto(found: RequestObjects, key: string, parsedKey: RequestKey): Promise<void> {
    switch (parsedKey.name.kind) {
      case "request":
        found.request = await this.#readObject(key, (bytes) => decodeRequest(parsedKey, bytes));
        found.readError = this.#errors.get(key);
        return;
      case "rewritten":
        found.rewritten.set(parsedKey.name.part, await this.#readObject(key, decodeReceipt));
        return;
      case "done":
        found.done.set(parsedKey.name.part, await this.#readObject(key, decodeReceipt));
        return;
      case "cancelled":
        // The object's existence cancels the request, even if its content is corrupt.
        found.cancelledAt = (await this.#readObject(key, decodeTimestamp)) ?? 0n;
    }
  }

  async #readObject<T>(key: string, decode: (bytes: Uint8Array) => T): Promise<T | undefined> {
    if (this.#cache.has(key)) return this.#cache.get(key) as T;
    const bytes = await this.#deps.objects.get(key);
    // The object was deleted after the listing.
    if (bytes === undefined) {
      this.#errors.delete(key);
      return undefined;
    }
    try {
      const value = decode(bytes);
      this.#cache.set(key, value);
      this.#errors.delete(key);
      return value;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      const err = error.message;
      // Each error is logged only once, although the object is reread.
      if (this.#errors.get(key) !== `${key}: ${err}`) {
        this.#deps.logger.log("error", "delete request object cannot be read", { key, err });
      }
      this.#errors.set(key, `${key}: ${err}`);
      return undefined;
    }
  }

  async #changedAt(tenant: Tenant): Promise<bigint> {
    let latest = 0n;
    for (const { changedAt } of await this.listStates(tenant)) {
      if (changedAt > latest) latest = changedAt;
    }
    return latest;
  }

  /**
   * Returns the timestamp for a new change. It is normally the current time. If another writer's
   * clock ran ahead, it is 1 ns after the tenant's last change.
   */
  async #nextTimestamp(tenant: Tenant): Promise<bigint> {
    const latest = await this.#changedAt(tenant);
    const now = this.#deps.clock.now();
    return now > latest ? now : latest + 1n;
  }
}

/**
 * Returns the requests whose lines have been removed from the index. Throws Corrupt if a request
 * cannot be read.
 */
export async function appliedRequests(requests: DeleteRequests): Promise<DeleteRequest[]> {
  // Read in this order, so that a request that becomes processed between the two calls is not
  // missed.
  const rewritten = await requests.rewritten();
  const all = await listAllRequests(requests);
  return [...rewritten, ...all.filter(({ status }) => status === "processed")];
}

/** Throws Corrupt if a request cannot be read. */
export async function listAllRequests(requests: DeleteRequests): Promise<DeleteRequest[]> {
  const all = await requests.list();
  const [damaged] = requests.listUnreadable();
  if (damaged !== undefined) throw new Corrupt(`delete request cannot be read: ${damaged.why}`);
  return all;
}

/** Orders requests oldest first, and the parts of a request by number. */
export function byAge(a: DeleteRequest, b: DeleteRequest): number {
  if (a.createdMs !== b.createdMs) return a.createdMs - b.createdMs;
  if (a.tenant !== b.tenant) return a.tenant < b.tenant ? -1 : 1;
  if (a.id !== b.id) return a.id < b.id ? -1 : 1;
  return a.part - b.part;
}

/** Returns the requests that cannot be decoded, except cancelled ones, which delete nothing. */
export function findUnreadable(states: readonly RequestState[]): UnreadableDeleteRequest[] {
  return states.flatMap(({ tenant, id, readError, isCancelled }) =>
    readError === undefined || isCancelled ? [] : [{ tenant, id, why: readError }],
  );
}

function toRequestState({
  tenant,
  id,
  request,
  readError,
  cancelledAt,
  rewritten,
  done,
}: RequestObjects): RequestState {
  const isCancelled = cancelledAt !== undefined;
  const timestamps = [
    request?.writtenNs,
    cancelledAt,
    ...Array.from(done.values(), (entry) => entry?.writtenNs),
  ];
  const changedAt = timestamps.reduce<bigint>(
    (max, timestamp = 0n) => (timestamp > max ? timestamp : max),
    0n,
  );
  const parts = request?.parts.flatMap((part): DeleteRequest[] => {
    // A cancellation drops only the parts that are not yet processed.
    if (!done.has(part.part)) return isCancelled ? [] : [part];
    const receipt = done.get(part.part)?.receipt;
    return [{ ...part, status: "processed", ...(receipt && { receipt }) }];
  });
  return { tenant, id, parts, readError, isCancelled, rewritten, changedAt };
}

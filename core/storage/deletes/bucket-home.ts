/**
 * Delete requests kept in the bucket: for nodes without a disk, and the copy that a lost node leaves.
 * Safe with several writers and when killed at any moment, since no object ever changes.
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
import type { Journal } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import {
  DELETES_PREFIX,
  decodeMoment,
  decodeReceipt,
  decodeWish,
  encodeMoment,
  encodeReceipt,
  encodeWish,
  keyOf,
  placeOf,
  type RequestPlace,
  type StoredReceipt,
  type StoredWish,
} from "./request-objects.ts";

export interface BucketHomeParts {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly journal: Journal;
}

/** One wish as its objects tell it. */
export interface KeptWish {
  readonly tenant: Tenant;
  readonly id: string;
  /** Undefined when the object that says so is damaged, or gone. */
  readonly parts: readonly DeleteRequest[] | undefined;
  /** What is wrong with that object. */
  readonly damage: string | undefined;
  readonly isCancelled: boolean;
  /** Receipts of the parts whose chunks are replaced. */
  readonly rewritten: ReadonlyMap<number, StoredReceipt | undefined>;
  /** Unix nanoseconds of its last change. */
  readonly changedAt: bigint;
}

interface FoundRequest {
  readonly tenant: Tenant;
  readonly id: string;
  wish?: StoredWish | undefined;
  damage?: string | undefined;
  cancelledAt?: bigint | undefined;
  readonly rewritten: Map<number, StoredReceipt | undefined>;
  readonly done: Map<number, StoredReceipt | undefined>;
}

/** Each request is an object or several, and a new process reads all of them before its first answer. */
const READS_AT_ONCE = 16;

export class BucketDeleteRequests implements DeleteRequests {
  readonly #parts: BucketHomeParts;
  /** Objects read once, by key: they do not change. */
  readonly #read = new Map<string, unknown>();
  /** What is wrong with objects, by key. They are read again each time: somebody may bring back the sound one. */
  readonly #damage = new Map<string, string>();
  #unread: readonly UnreadableDeleteRequest[] = [];

  constructor(parts: BucketHomeParts) {
    this.#parts = parts;
  }

  async add(parts: readonly DeleteRequest[]): Promise<void> {
    const [first] = parts;
    assert(first !== undefined, "a delete request without parts");
    const { tenant, id } = first;
    const at = await this.#nextMoment(tenant);
    const key = keyOf({ tenant, id, name: { kind: "request" } });
    const bytes = encodeWish(parts, at);
    if (!(await this.#parts.objects.put(key, bytes, { ifAbsent: true }))) {
      throw new BadRequest(`delete request ${id} is there already`);
    }
  }

  async list(tenant?: Tenant): Promise<DeleteRequest[]> {
    const wishes = await this.wishes(tenant);
    if (tenant === undefined) this.#unread = unreadOf(wishes);
    return wishes.flatMap(({ parts }) => parts ?? []).sort(byAge);
  }

  unread(): readonly UnreadableDeleteRequest[] {
    return this.#unread;
  }

  async process(tenant: Tenant, id: string, part: number, receipt: DeleteReceipt): Promise<void> {
    const [wish] = await this.wishes(tenant, id);
    const known = wish?.parts?.find((one) => one.part === part);
    if (known?.status !== "received") return;
    const bytes = encodeReceipt(receipt, await this.#nextMoment(tenant));
    const key = keyOf({ tenant, id, name: { kind: "done", part } });
    await this.#parts.objects.put(key, bytes, { ifAbsent: true });
  }

  async markRewritten({ tenant, id, part }: DeleteRequest, receipt: DeleteReceipt): Promise<void> {
    const { objects, clock } = this.#parts;
    const key = keyOf({ tenant, id, name: { kind: "rewritten", part } });
    // A damaged record makes the compactor run the request again, and is then replaced.
    await objects.put(key, encodeReceipt(receipt, clock.now()), {
      ifAbsent: !this.#damage.has(key),
    });
  }

  async rewritten(tenant?: Tenant): Promise<RewrittenRequest[]> {
    return (await this.wishes(tenant)).flatMap(({ parts = [], rewritten }) =>
      parts.flatMap((request) => {
        const receipt = rewritten.get(request.part)?.receipt;
        return receipt && request.status === "received" ? [{ ...request, receipt }] : [];
      }),
    );
  }

  async cancel(tenant: Tenant, id: string): Promise<boolean> {
    const [wish] = await this.wishes(tenant, id);
    if (!wish?.parts?.some(({ status }) => status === "received")) return false;
    const bytes = encodeMoment(await this.#nextMoment(tenant));
    const key = keyOf({ tenant, id, name: { kind: "cancelled" } });
    return await this.#parts.objects.put(key, bytes, { ifAbsent: true });
  }

  async isCancelled({ tenant, id }: DeleteRequest): Promise<boolean> {
    const key = keyOf({ tenant, id, name: { kind: "cancelled" } });
    return (await this.#parts.objects.get(key)) !== undefined;
  }

  async generation(tenant: Tenant): Promise<string> {
    const at = await this.#changedAt(tenant);
    return at === 0n ? "" : `${at}`;
  }

  async close(): Promise<void> {}

  /** Everything that is known, cancelled wishes too. What is damaged is told and left out. */
  async wishes(tenant?: Tenant, id?: string): Promise<KeptWish[]> {
    const below = tenant === undefined ? "" : `${tenant}/${id === undefined ? "" : `${id}/`}`;
    const found = new Map<string, FoundRequest>();
    const listed: { one: FoundRequest; key: string; place: RequestPlace }[] = [];
    for await (const { key } of this.#parts.objects.list(DELETES_PREFIX + below)) {
      const place = placeOf(key);
      if (place === undefined) continue;
      const name = `${place.tenant}/${place.id}`;
      let one = found.get(name);
      if (one === undefined) {
        one = { tenant: place.tenant, id: place.id, rewritten: new Map(), done: new Map() };
        found.set(name, one);
      }
      listed.push({ one, key, place });
    }
    await mapConcurrent(listed, READS_AT_ONCE, ({ one, key, place }) =>
      this.#readInto(one, key, place),
    );
    return Array.from(found.values(), keptOf);
  }

  async #readInto(found: FoundRequest, key: string, place: RequestPlace): Promise<void> {
    switch (place.name.kind) {
      case "request":
        found.wish = await this.#object(key, (bytes) => decodeWish(place, bytes));
        found.damage = this.#damage.get(key);
        return;
      case "rewritten":
        found.rewritten.set(place.name.part, await this.#object(key, decodeReceipt));
        return;
      case "done":
        found.done.set(place.name.part, await this.#object(key, decodeReceipt));
        return;
      case "cancelled":
        // That it is there says all, even when its text is damaged.
        found.cancelledAt = (await this.#object(key, decodeMoment)) ?? 0n;
    }
  }

  async #object<T>(key: string, decode: (bytes: Uint8Array) => T): Promise<T | undefined> {
    if (this.#read.has(key)) return this.#read.get(key) as T;
    const bytes = await this.#parts.objects.get(key);
    // Somebody cleared it away between the list and here.
    if (bytes === undefined) {
      this.#damage.delete(key);
      return undefined;
    }
    try {
      const value = decode(bytes);
      this.#read.set(key, value);
      this.#damage.delete(key);
      return value;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      const err = error.message;
      if (this.#damage.get(key) !== `${key}: ${err}`) {
        this.#parts.journal.log("error", "delete request object cannot be read", { key, err });
      }
      this.#damage.set(key, `${key}: ${err}`);
      return undefined;
    }
  }

  async #changedAt(tenant: Tenant): Promise<bigint> {
    let latest = 0n;
    for (const { changedAt } of await this.wishes(tenant)) {
      if (changedAt > latest) latest = changedAt;
    }
    return latest;
  }

  /** Now, but after every change so far: clocks of several writers need not agree. */
  async #nextMoment(tenant: Tenant): Promise<bigint> {
    const latest = await this.#changedAt(tenant);
    const now = this.#parts.clock.now();
    return now > latest ? now : latest + 1n;
  }
}

/** The requests whose lines the index no longer has. Throws Corrupt if a request cannot be read. */
export async function appliedRequests(requests: DeleteRequests): Promise<DeleteRequest[]> {
  // In this order, so that a request which is processed meanwhile is not missed.
  const rewritten = await requests.rewritten();
  const all = await requests.list();
  const [damaged] = requests.unread();
  if (damaged !== undefined) throw new Corrupt(`delete request cannot be read: ${damaged.why}`);
  return [...rewritten, ...all.filter(({ status }) => status === "processed")];
}

/** Oldest first, parts of a wish in order. */
export function byAge(a: DeleteRequest, b: DeleteRequest): number {
  if (a.createdMs !== b.createdMs) return a.createdMs - b.createdMs;
  if (a.tenant !== b.tenant) return a.tenant < b.tenant ? -1 : 1;
  if (a.id !== b.id) return a.id < b.id ? -1 : 1;
  return a.part - b.part;
}

/** A wish that was cancelled takes nothing, whatever it was. */
export function unreadOf(wishes: readonly KeptWish[]): UnreadableDeleteRequest[] {
  return wishes.flatMap(({ tenant, id, damage, isCancelled }) =>
    damage === undefined || isCancelled ? [] : [{ tenant, id, why: damage }],
  );
}

function keptOf({
  tenant,
  id,
  wish,
  damage,
  cancelledAt,
  rewritten,
  done,
}: FoundRequest): KeptWish {
  const isCancelled = cancelledAt !== undefined;
  const moments = [wish?.at, cancelledAt, ...Array.from(done.values(), (one) => one?.at)];
  const changedAt = moments.reduce<bigint>((max, at = 0n) => (at > max ? at : max), 0n);
  const parts = wish?.parts.flatMap((part): DeleteRequest[] => {
    if (!done.has(part.part)) return isCancelled ? [] : [part];
    const receipt = done.get(part.part)?.receipt;
    return [{ ...part, status: "processed", ...(receipt && { receipt }) }];
  });
  return { tenant, id, parts, damage, isCancelled, rewritten, changedAt };
}

/**
 * Mirrors the bucket's delete requests on the local disk. The bucket is written first and is the
 * source of truth: syncing brings in other nodes' changes and restores a lost disk. Reads are
 * local, so they continue during a bucket outage.
 */

import type {
  DeleteReceipt,
  DeleteRequest,
  UnreadableDeleteRequest,
} from "../../model/delete-request.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  DeleteRequestList,
  DeleteRequests,
  RewrittenRequest,
} from "../../ports/delete-requests.ts";
import type { Logger } from "../../ports/logger.ts";
import {
  type BucketDeleteRequests,
  findUnreadable,
  type RequestState,
} from "./bucket-request-store.ts";
import { ZERO_COUNTS } from "./request.ts";

export interface MirroredRequestStoreDeps {
  readonly local: DeleteRequestList;
  readonly bucket: BucketDeleteRequests;
  readonly clock: Clock;
  readonly logger: Logger;
}

const SYNC_INTERVAL_MS = 30_000;

export class MirroredDeleteRequests implements DeleteRequests {
  readonly #deps: MirroredRequestStoreDeps;
  #syncedAt: number | undefined;
  /** The requests that are corrupt in the bucket and have no local copy. */
  #unreadable: readonly UnreadableDeleteRequest[] = [];
  /** The local tables have no authors. They come from the bucket, which is read before any list. */
  readonly #authors = new Map<string, string>();
  #hasSynced = false;
  /** The local copy, or the bucket while that copy cannot be updated, as on a full disk. */
  #readFrom: "local" | "bucket" = "local";
  #syncing: Promise<void> | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(deps: MirroredRequestStoreDeps) {
    this.#deps = deps;
  }

  async add(parts: readonly DeleteRequest[]): Promise<void> {
    await this.#writeBoth(
      (bucket) => bucket.add(parts),
      (local) => local.add(parts),
    );
    this.#recordAuthor(parts[0]);
  }

  async list(tenant?: Tenant): Promise<DeleteRequest[]> {
    await this.#syncIfDue();
    return (await this.#deps[this.#readFrom].list(tenant)).map((part) => {
      const author = this.#authors.get(requestKey(part));
      return author === undefined ? part : { ...part, author };
    });
  }

  #recordAuthor(part: DeleteRequest | undefined): void {
    if (part?.author !== undefined) this.#authors.set(requestKey(part), part.author);
  }

  listUnreadable(): readonly UnreadableDeleteRequest[] {
    return this.#readFrom === "local" ? this.#unreadable : this.#deps.bucket.listUnreadable();
  }

  /** Marks one part (time slice) of a request as processed. */
  async process(tenant: Tenant, id: string, part: number, receipt: DeleteReceipt): Promise<void> {
    const change = (store: DeleteRequestList) => store.process(tenant, id, part, receipt);
    await this.#writeBoth(change, change);
  }

  markRewritten(...args: Parameters<DeleteRequests["markRewritten"]>): Promise<void> {
    return this.#deps.bucket.markRewritten(...args);
  }

  rewritten(tenant?: Tenant): Promise<RewrittenRequest[]> {
    return this.#deps.bucket.rewritten(tenant);
  }

  async cancel(tenant: Tenant, id: string): Promise<boolean> {
    const change = (store: DeleteRequestList) => store.cancel(tenant, id);
    return await this.#writeBoth(change, change);
  }

  isCancelled(request: DeleteRequest): Promise<boolean> {
    return this.#deps.bucket.isCancelled(request);
  }

  async generation(tenant: Tenant): Promise<string> {
    await this.#syncIfDue();
    return await this.#deps[this.#readFrom].generation(tenant);
  }

  async close(): Promise<void> {
    await this.#queue;
    await this.#deps.local.close();
    await this.#deps.bucket.close();
  }

  async #writeBoth<T>(
    writeBucket: (bucket: DeleteRequests) => Promise<T>,
    writeLocal: (local: DeleteRequestList) => Promise<unknown>,
  ): Promise<T> {
    await this.#syncIfDue();
    return await this.#serialize(async () => {
      const result = await writeBucket(this.#deps.bucket);
      try {
        await writeLocal(this.#deps.local);
      } catch (error) {
        // The change is durable in the bucket, and the next sync repairs the local copy.
        this.#syncedAt = undefined;
        this.#warn("delete request not written to disk, the bucket has it", error);
      }
      return result;
    });
  }

  /**
   * Runs operations one at a time. A sync reads the local copy and then the bucket, and no write of
   * this node may come in between.
   */
  async #serialize<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return await result;
  }

  async #syncIfDue(): Promise<void> {
    const { clock } = this.#deps;
    if (this.#syncedAt !== undefined && clock.ticksMs() - this.#syncedAt < SYNC_INTERVAL_MS) return;
    this.#syncing ??= this.#serialize(() => this.#reconcile()).finally(() => {
      this.#syncing = undefined;
    });
    try {
      await this.#syncing;
      this.#hasSynced = true;
    } catch (error) {
      // Until the first sync, the local copy may be incomplete.
      if (!this.#hasSynced) throw error;
      this.#warn("failed to read delete requests from the bucket, using the local copy", error);
    }
    this.#syncedAt = clock.ticksMs();
  }

  async #reconcile(): Promise<void> {
    const { local, bucket } = this.#deps;
    const localRequests = Map.groupBy(await local.list(), requestKey);
    const states = await bucket.listStates();
    this.#unreadable = findUnreadable(
      states.filter((state) => !localRequests.has(requestKey(state))),
    );
    try {
      await this.#updateLocalCopy(states, localRequests);
      this.#readFrom = "local";
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      this.#readFrom = "bucket";
      this.#warn("failed to copy delete requests to disk, reading them from the bucket", error);
    }
  }

  async #updateLocalCopy(
    states: readonly RequestState[],
    localRequests: Map<string, DeleteRequest[]>,
  ): Promise<void> {
    const { local, logger } = this.#deps;
    for (const state of states) {
      const name = requestKey(state);
      this.#recordAuthor(state.parts?.[0]);
      await this.#syncRequest(state, localRequests.get(name));
      localRequests.delete(name);
    }
    // The requests that are left exist only in the local copy.
    for (const [name, parts] of localRequests) {
      const { tenant, id } = parts[0]!;
      if (!(await local.cancel(tenant, id))) continue;
      logger.log("warn", "delete request is not in the bucket, removing the local copy", {
        request: name,
      });
    }
  }

  /** Updates the local copy of a request to match the bucket. */
  async #syncRequest(
    state: RequestState,
    localParts: readonly DeleteRequest[] | undefined,
  ): Promise<void> {
    const { local } = this.#deps;
    const { tenant, id, parts, isCancelled, changedAt } = state;
    // The bucket's copy is corrupt, so the local one is kept.
    if (parts === undefined) return;
    if (localParts === undefined && parts.length > 0) {
      await local.add(parts.map(asReceived));
    }
    const isPending = (part: number) =>
      localParts === undefined ||
      localParts.some((localPart) => localPart.part === part && localPart.status === "received");
    for (const { part, status, receipt } of parts) {
      if (status !== "processed" || !isPending(part)) continue;
      await local.process(
        tenant,
        id,
        part,
        receipt ?? { ...ZERO_COUNTS, processedMs: nsToMs(changedAt) },
      );
    }
    if (isCancelled && localParts !== undefined) await local.cancel(tenant, id);
  }

  #warn(message: string, error: unknown): void {
    const err = error instanceof Error ? error.message : String(error);
    this.#deps.logger.log("warn", message, { err });
  }
}

function requestKey({ tenant, id }: { readonly tenant: Tenant; readonly id: string }): string {
  return `${tenant}/${id}`;
}

function asReceived({ receipt: _, ...part }: DeleteRequest): DeleteRequest {
  return { ...part, status: "received" };
}

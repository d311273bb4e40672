/**
 * Delete requests, kept: by SQLite on a node with a disk, by objects in the bucket elsewhere. Whoever
 * deletes physically and whoever filters answers meanwhile read the same list.
 */
import type { DeleteReceipt, DeleteRequest, UnreadRequest } from "../model/delete-request.ts";
import type { Tenant } from "../model/tenant.ts";

/** A `received` part whose lines no index names any more, while the replaced chunks wait for the sweep. */
export type RewrittenRequest = DeleteRequest & { readonly receipt: DeleteReceipt };

export interface DeleteRequests extends DeleteRequestList {
  /** Records that a part's chunks are replaced, at `receipt.processedMs`. The first record is kept. */
  markRewritten(request: DeleteRequest, receipt: DeleteReceipt): Promise<void>;

  rewritten(tenant?: Tenant): Promise<RewrittenRequest[]>;

  /** Reads the cancellation itself, which a listing or a local copy may not have yet. */
  isCancelled(request: DeleteRequest): Promise<boolean>;
}

/** The part that a node also keeps on its disk. */
export interface DeleteRequestList {
  /** Keeps the parts of a new wish; they last when this resolves. Rejects with BadRequest when the id is known. */
  add(parts: readonly DeleteRequest[]): Promise<void>;

  /** The requests of a tenant, or of all tenants; oldest first, parts in order. */
  list(tenant?: Tenant): Promise<DeleteRequest[]>;

  /** What the last list of all tenants had to leave out. */
  unread(): readonly UnreadRequest[];

  /** One part is done, with its receipt. Doing it again changes nothing; an unknown part is no error. */
  process(tenant: Tenant, id: string, part: number, receipt: DeleteReceipt): Promise<void>;

  /** Forgets a wish's parts that are not processed. True when there were any. */
  cancel(tenant: Tenant, id: string): Promise<boolean>;

  /** Changes with every add, process and cancel of the tenant: decimal Unix nanoseconds, "" when there was none. */
  generation(tenant: Tenant): Promise<string>;

  close(): Promise<void>;
}

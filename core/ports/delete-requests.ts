/**
 * Stores users' requests to delete log lines: in SQLite on a node with a disk, otherwise as objects
 * in the bucket. Queries read them to hide the lines, and the compactor to remove them. A request
 * is split by time into parts, which are processed separately.
 */
import type {
  DeleteReceipt,
  DeleteRequest,
  UnreadableDeleteRequest,
} from "../model/delete-request.ts";
import type { Tenant } from "../model/tenant.ts";

/**
 * A request part whose chunks have been rewritten. It keeps the status `received` until the old
 * chunks are deleted.
 */
export type RewrittenRequest = DeleteRequest & { readonly receipt: DeleteReceipt };

/** The full store, which also tracks rewritten parts and checks for cancellation. */
export interface DeleteRequests extends DeleteRequestList {
  /**
   * Records that a part's chunks were rewritten at `receipt.processedMs`. Later calls for the same
   * part are ignored, unless `replace` is set.
   */
  markRewritten(
    request: DeleteRequest,
    receipt: DeleteReceipt,
    options?: { readonly replace?: boolean },
  ): Promise<void>;

  // Lists the parts that were marked as rewritten, for one tenant or for all.
  rewritten(tenant?: Tenant): Promise<RewrittenRequest[]>;

  /** Checks the stored cancellation directly, since a listing or a local copy may be stale. */
  isCancelled(request: DeleteRequest): Promise<boolean>;
}

/** The basic operations, which both the bucket store and a node's SQLite store implement. */
export interface DeleteRequestList {
  /** Durably stores the parts of a new request. Rejects with BadRequest if the id exists. */
  add(parts: readonly DeleteRequest[]): Promise<void>;

  /** The requests of a tenant, or of all tenants; oldest first, parts in order. */
  list(tenant?: Tenant): Promise<DeleteRequest[]>;

  /** The unreadable requests that the last listing of all tenants skipped. */
  listUnreadable(): readonly UnreadableDeleteRequest[];

  /** Marks a part as processed. It is idempotent, and ignores an unknown part. */
  process(tenant: Tenant, id: string, part: number, receipt: DeleteReceipt): Promise<void>;

  /** Removes the unprocessed parts of a request. Returns whether there were any. */
  cancel(tenant: Tenant, id: string): Promise<boolean>;

  /**
   * Returns a version that changes whenever the tenant's requests do. It is a decimal Unix time in
   * nanoseconds, or "" if they never changed.
   */
  generation(tenant: Tenant): Promise<string>;

  close(): Promise<void>;
}

/**
 * The destination of validated lines: the local ingester, or a quorum of the ring's replicas. The
 * distributor calls it after validation and the tenant's rate limit.
 */
import type { PushStream } from "../model/push.ts";
import type { Tenant } from "../model/tenant.ts";

export interface Pusher {
  /**
   * Set if this pusher never reads the rows after `push` settles, so that the caller can reuse
   * their buffers at once.
   */
  readonly returnsRows?: true;
  /** Call it before a push of this size is decoded. It returns a promise if the push should wait. */
  readonly gather?: ((bytes: number) => Promise<void> | undefined) | undefined;
  /**
   * Stores the rows durably. Throws BadRequest or LimitExceeded, with Loki's status and message, if
   * entries were rejected; the others are still stored. Throws Unavailable if the push should be
   * retried; part of it may be stored. The request owns the rows' bytes, so an implementation must
   * copy what it retains.
   */
  push(tenant: Tenant, streams: readonly PushStream[]): Promise<void>;
}

/**
 * Accepts pushes without a long-running ingester. Each push is written to the bucket before it is
 * acknowledged, and store-pushes.ts turns it into chunks later.
 */

import type { DeleteRequest } from "../../model/delete-request.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { FlushBarrier } from "../../storage/compactor/delete-run.ts";
import { createTimestampedKey, parseKeyTimestamp } from "../../storage/compactor/keys.ts";
import { encodePushObject, PUSHES_PREFIX } from "./push-object.ts";

export interface InboxDeps {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
}

export class Inbox implements Pusher {
  /** Tells the caller that it may reuse the buffer of the rows once `push` has settled. */
  readonly returnsRows = true;
  readonly #deps: InboxDeps;

  constructor(deps: InboxDeps) {
    this.#deps = deps;
  }

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    const { objects, clock, random } = this.#deps;
    const key = createTimestampedKey(`${PUSHES_PREFIX}${tenant}/`, clock.nowMs(), random);
    await objects.put(key, encodePushObject(streams));
  }
}

/**
 * Creates a barrier that delays each delete request until all of its tenant's earlier pushes have
 * become chunks. Otherwise the deletion would miss their lines.
 */
export function inboxBarrier(objects: ObjectStore, logger: Logger): FlushBarrier {
  return async (requests) => {
    const ready: DeleteRequest[] = [];
    for (const [tenant, tenantRequests] of Map.groupBy(requests, (request) => request.tenant)) {
      const oldest = await oldestPush(objects, `${PUSHES_PREFIX}${tenant}/`);
      const unblocked = tenantRequests.filter(
        ({ createdMs }) => oldest === undefined || createdMs < oldest.atMs,
      );
      if (unblocked.length < tenantRequests.length)
        logger.log("warn", "delete requests wait for an earlier push", { key: oldest?.key });
      ready.push(...unblocked);
    }
    return ready;
  };
}

async function oldestPush(objects: ObjectStore, folder: string) {
  // Keys sort by their timestamps, so the first valid key is the oldest.
  for await (const { key } of objects.list(folder)) {
    const atMs = parseKeyTimestamp(folder, key);
    if (atMs !== undefined) return { key, atMs };
  }
  return undefined;
}

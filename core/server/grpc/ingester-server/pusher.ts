/** The gRPC handler for `Pusher/Push`, through which distributors send log lines to an ingester. */

import { getPushTenant } from "../../../cluster/rpc/call-metadata.ts";
import { PUSHER } from "../../../cluster/rpc/methods.ts";
import { toRpcFailure } from "../../../cluster/rpc/status.ts";
import { decodeProto } from "../../../ingest/codec/decode-proto.ts";
import { sharedLabelCache } from "../../../ingest/codec/label-cache.ts";
import { keepEqualLines } from "../../../ingest/distributor/equal-lines.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { runStepsSync } from "../../../lib/concurrency/steps.ts";
import { BatchStream } from "../../../model/push.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";

const EMPTY_RESPONSE = new Uint8Array(0);
/** A push is in memory as a message, as decoded columns and as a WAL record. */
const COPIES_PER_PUSH = 3;

/**
 * Returns the push handler. The decoded rows point into the request's bytes, which avoids copying
 * the lines. A push that does not fit in memory is rejected, and the distributor retries it.
 */
export function servePusher(
  pusher: Pusher,
  {
    path = PUSHER.push.path,
    decode = (bytes: Uint8Array) => decodeProto(bytes),
    memory = new MemoryBudget().holder("pushes"),
    resolveLabels = fromCache,
    keepsEqualLines = (_tenant: Tenant): boolean => false,
  } = {},
): RpcHandlers {
  return {
    [path]: {
      unary: async (bytes, call) => {
        const reservedBytes = COPIES_PER_PUSH * bytes.length;
        const reservation = memory.createReservation();
        try {
          // A push is always admitted if no other is in progress, so that a large one is not
          // rejected forever.
          if (memory.usedBytes === 0) reservation.forceReserve(reservedBytes);
          else reservation.reserve(reservedBytes);
          const tenant = getPushTenant(call);
          await pusher.gather?.(bytes.length);
          const streams = decode(bytes).map((raw) => {
            const { labels, labelText } = resolveLabels(tenant, raw.labelText);
            return new BatchStream(raw, labels, labelText);
          });
          const distinct = keepsEqualLines(tenant)
            ? runStepsSync(keepEqualLines(streams))
            : streams;
          await pusher.push(tenant, distinct);
          return EMPTY_RESPONSE;
        } catch (error) {
          throw toRpcFailure(error);
        } finally {
          reservation.close();
        }
      },
    },
  };
}

function fromCache(_tenant: Tenant, text: string) {
  const { labels, text: labelText } = sharedLabelCache.get(text);
  return { labels, labelText };
}

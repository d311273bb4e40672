/** The gRPC handler for `Pusher/Push`, through which distributors send log lines to an ingester. */

import { getPushTenant } from "../../../cluster/rpc/call-metadata.ts";
import { FORWARD_PATH, PUSHER } from "../../../cluster/rpc/methods.ts";
import { toRpcFailure } from "../../../cluster/rpc/status.ts";
import { decodeProto } from "../../../ingest/codec/decode-proto.ts";
import { openForwarded } from "../../../ingest/codec/forwarded-push.ts";
import { sharedLabelCache } from "../../../ingest/codec/label-cache.ts";
import { encodePlainPush, type StreamLabels } from "../../../ingest/codec/push-kernel.ts";
import { keepEqualLines, mayHaveEqualLines } from "../../../ingest/distributor/equal-lines.ts";
import { returnBuffer } from "../../../lib/bytes/buffer-pool.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { runStepsSync } from "../../../lib/concurrency/steps.ts";
import { EMPTY_BLOCK } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { BatchStream, type PushStream } from "../../../model/push.ts";
import { rangeOf } from "../../../model/row-range.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import { RPC_CODES, RpcFailure, type RpcHandlers } from "../../../ports/rpc.ts";

const EMPTY_RESPONSE = new Uint8Array(0);
/** A push is in memory as a message, as decoded columns and as a WAL record. */
const COPIES_PER_PUSH = 3;

/**
 * Returns the handler for Loki's call or, with `FORWARD_PATH`, for that of lokits members. A push that
 * does not fit in memory is rejected, and the distributor retries it.
 */
export function servePusher(
  pusher: Pusher,
  {
    path = PUSHER.push.path,
    memory = new MemoryBudget().holder("pushes"),
    resolveLabels = fromCache,
    keepsEqualLines = (_tenant: Tenant): boolean => false,
  } = {},
): RpcHandlers {
  return {
    [path]: {
      unary: async (bytes, call) => {
        const reservation = memory.createReservation();
        try {
          const forwarded = path === FORWARD_PATH ? openForwarded(bytes) : undefined;
          const reservedBytes = COPIES_PER_PUSH * (forwarded?.size ?? bytes.length);
          // A push is always admitted if no other is in progress, so that a large one is not
          // rejected forever.
          if (memory.usedBytes === 0) reservation.forceReserve(reservedBytes);
          else reservation.reserve(reservedBytes);
          const tenant = getPushTenant(call);
          await pusher.gather?.(bytes.length);
          const readLabels = (text: string) => resolveLabels(tenant, text);
          const streams = forwarded
            ? forwarded.encode(readLabels)?.streams
            : decodePush(bytes, readLabels, keepsEqualLines(tenant));
          // The distributor then uses Loki's call.
          if (streams === undefined)
            throw new RpcFailure(RPC_CODES.unimplemented, "cannot read the forwarded push");
          await pusher.push(tenant, streams);
          const { encodedRows: encoded, text } =
            streams.length > 0 ? rangeOf(streams[0]!).batch : EMPTY_BLOCK;
          if (pusher.returnsRows && encoded !== undefined) returnBuffer(text);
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

function decodePush(
  bytes: Uint8Array,
  readLabels: (text: string) => StreamLabels,
  keepsEqualLines: boolean,
): readonly PushStream[] {
  const plain = FAST_PATHS.pushKernel.isEnabled && encodePlainPush(bytes, { readLabels });
  if (plain && !(keepsEqualLines && mayHaveEqualLines(plain))) return plain.streams;
  const streams = decodeProto(bytes).map((raw) => {
    const { labels, labelText } = readLabels(raw.labelText);
    return new BatchStream(raw, labels, labelText);
  });
  return keepsEqualLines ? runStepsSync(keepEqualLines(streams)) : streams;
}

function fromCache(_tenant: Tenant, text: string): StreamLabels {
  const { labels, text: labelText } = sharedLabelCache.get(text);
  return { labels, labelText };
}

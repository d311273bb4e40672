/**
 * The gRPC client with which a distributor forwards pushes to an ingester in another process.
 * Replicas that get the same streams share one encoded message.
 */

import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { FORWARD_PATH, PUSHER } from "../../cluster/rpc/methods.ts";
import { fromRpcFailure, isUnimplemented } from "../../cluster/rpc/status.ts";
import { BadRequest } from "../../model/errors.ts";
import { evictOldest } from "../../model/maps.ts";
import type { PushStream } from "../../model/push.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { encodeForwarded, type ForwardedPush } from "../codec/forwarded-push.ts";

/** An ingester that does not know our call, such as Loki's, gets Loki's for this long. */
const UNSUPPORTED_PAUSE_MS = 60_000;
const MAX_UNSUPPORTED = 10_000;

/**
 * Returns a function that gives the Pusher for the peer at an address. A plain push is forwarded as it
 * was received, and any other is encoded for Loki's call. `compresses` says that `grpc_compression` is set.
 */
export function createRemotePushers(clock: Clock, timeoutMs: number, compresses = false) {
  const unsupportedUntilMs = new Map<string, number>();
  return (peer: RpcPeer, address: string): Pusher => ({
    async push(tenant, streams) {
      const send = (path: string, request: Uint8Array, isCompressed = false) =>
        peer.unary(path, request, asTenant(tenant, { timeoutMs, isCompressed })).catch((error) => {
          throw withEntryCount(fromRpcFailure(error));
        });
      const isUnsupported = clock.ticksMs() < (unsupportedUntilMs.get(address) ?? -Infinity);
      const forwarded = isUnsupported
        ? undefined
        : FORWARDED.getOrInsertComputed(streams, () => encodeForwarded(streams, compresses));
      try {
        if (forwarded !== undefined)
          return void (await send(FORWARD_PATH, forwarded.request, forwarded.isCompressed));
      } catch (error) {
        if (!isUnimplemented(error)) throw error;
        unsupportedUntilMs.set(address, clock.ticksMs() + UNSUPPORTED_PAUSE_MS);
        evictOldest(unsupportedUntilMs, MAX_UNSUPPORTED);
      }
      await send(PUSHER.push.path, ENCODED.getOrInsertComputed(streams, encodePush));
    },
  });
}

/** The requests, by the stream list that replicas share. */
const FORWARDED = new WeakMap<readonly PushStream[], ForwardedPush | undefined>();
const ENCODED = new WeakMap<readonly PushStream[], Uint8Array>();

/** Reads the number of rejected entries from the error text. The other entries were stored. */
function withEntryCount(error: unknown): unknown {
  if (!(error instanceof BadRequest)) return error;
  const totals = [...error.message.matchAll(/total ignored: (\d+) out of \d+/g)];
  if (totals.length === 0) return error;
  const entries = totals.reduce((sum, [, count]) => sum + Number(count), 0);
  const { message, status } = error;
  return new BadRequest(message, { status, entries, cause: error });
}

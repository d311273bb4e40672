/**
 * The gRPC client with which a distributor forwards pushes to an ingester in another process.
 * Replicas that get the same streams share one encoded message.
 */

import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { fromRpcFailure } from "../../cluster/rpc/status.ts";
import { BadRequest } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { encodePush } from "../codec/encode-proto.ts";

/**
 * Creates a Pusher that sends to `peer`. Each push is encoded before its first await, so the caller
 * need not keep the rows until the response.
 */
export function remotePusher(peer: RpcPeer, timeoutMs: number): Pusher {
  return {
    push: async (tenant, streams) => {
      const request = pushRequest(streams);
      try {
        await peer.unary(PUSHER.push.path, request, asTenant(tenant, { timeoutMs }));
      } catch (error) {
        throw withEntryCount(fromRpcFailure(error));
      }
    },
  };
}

/** Encoded requests, keyed by the stream list that replicas share. */
const REQUESTS = new WeakMap<readonly PushStream[], Uint8Array>();

function pushRequest(streams: readonly PushStream[]): Uint8Array {
  let request = REQUESTS.get(streams);
  if (request === undefined) REQUESTS.set(streams, (request = encodePush(streams)));
  return request;
}

/** Reads the number of rejected entries from the error text. The other entries were stored. */
function withEntryCount(error: unknown): unknown {
  if (!(error instanceof BadRequest)) return error;
  const totals = [...error.message.matchAll(/total ignored: (\d+) out of \d+/g)];
  if (totals.length === 0) return error;
  const entries = totals.reduce((sum, [, count]) => sum + Number(count), 0);
  const { message, status } = error;
  return new BadRequest(message, { status, entries, cause: error });
}

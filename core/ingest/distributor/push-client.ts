/** An ingester elsewhere as a Pusher: streams are written once, however many replicas get them. */

import { asTenant } from "../../cluster/rpc/caller.ts";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { fromRpcFailure } from "../../cluster/rpc/status.ts";
import { BadRequest } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { encodePush } from "../codec/encode-proto.ts";

/** The message is written before the first wait: the rows may go away then. */
export function remotePusher(peer: RpcPeer, timeoutMs: number): Pusher {
  return {
    push: async (tenant, streams) => {
      const request = pushRequest(streams);
      try {
        await peer.unary(PUSHER.push.path, request, asTenant(tenant, { timeoutMs }));
      } catch (error) {
        throw counted(fromRpcFailure(error));
      }
    },
  };
}

/** Messages of pushes under way, by the list that a distributor gives to several replicas. */
const REQUESTS = new WeakMap<readonly PushStream[], Uint8Array>();

function pushRequest(streams: readonly PushStream[]): Uint8Array {
  let request = REQUESTS.get(streams);
  if (request === undefined) REQUESTS.set(streams, (request = encodePush(streams)));
  return request;
}

/** A refusal says in its text how many entries it is about; the others are stored. */
function counted(error: unknown): unknown {
  if (!(error instanceof BadRequest)) return error;
  const totals = [...error.message.matchAll(/total ignored: (\d+) out of \d+/g)];
  if (totals.length === 0) return error;
  const entries = totals.reduce((sum, [, count]) => sum + Number(count), 0);
  const { message, status } = error;
  return new BadRequest(message, { status, entries, cause: error });
}

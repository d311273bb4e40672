/** The gRPC handler for `Pusher/Push`. */

import { getCallTenant } from "../../../cluster/rpc/call-metadata.ts";
import { PUSHER } from "../../../cluster/rpc/methods.ts";
import { toRpcFailure } from "../../../cluster/rpc/status.ts";
import { decodeProto } from "../../../ingest/codec/decode-proto.ts";
import { LabelCache } from "../../../ingest/codec/label-cache.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";

const EMPTY_RESPONSE = new Uint8Array(0);

/** Rows are views of the message, which avoids an intermediate copy. */
export function servePusher(pusher: Pusher, path = PUSHER.push.path): RpcHandlers {
  const labels = new LabelCache();
  return {
    [path]: {
      unary: async (bytes, call) => {
        try {
          const streams = decodeProto(bytes).map(({ labelText, rows }) => {
            const set = labels.get(labelText);
            return { labels: set.labels, labelText: set.text, rows };
          });
          await pusher.push(getCallTenant(call), streams);
          return EMPTY_RESPONSE;
        } catch (error) {
          throw toRpcFailure(error);
        }
      },
    },
  };
}

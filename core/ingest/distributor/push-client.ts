/**
 * The gRPC client with which a distributor forwards pushes to an ingester in another process.
 * Replicas that get the same streams share one encoded message.
 */

import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { PUSH_COLUMNS_PATH, PUSHER } from "../../cluster/rpc/methods.ts";
import { fromRpcFailure, isUnimplemented } from "../../cluster/rpc/status.ts";
import { BadRequest } from "../../model/errors.ts";
import { evictOldest } from "../../model/maps.ts";
import { BatchStream, type PushStream } from "../../model/push.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { decodeColumns, encodeColumns } from "../codec/push-columns.ts";

/** An ingester that does not know our call, such as Loki's, gets Loki's for this long. */
const UNSUPPORTED_PAUSE_MS = 60_000;
const MAX_UNSUPPORTED = 10_000;

/**
 * Returns a function that gives the Pusher for the peer at an address. Each push is encoded before its
 * first await, so the caller need not keep the rows until the response.
 */
export function createRemotePushers(clock: Clock, timeoutMs: number) {
  const unsupportedUntilMs = new Map<string, number>();
  return (peer: RpcPeer, address: string): Pusher => ({
    async push(tenant, streams) {
      const send = (path: string, request: Uint8Array) =>
        peer.unary(path, request, asTenant(tenant, { timeoutMs })).catch((error) => {
          throw withEntryCount(fromRpcFailure(error));
        });
      if (clock.ticksMs() < (unsupportedUntilMs.get(address) ?? -Infinity))
        return void (await send(PUSHER.push.path, toProtobuf(streams)));
      const columns = toColumns(streams);
      await send(PUSH_COLUMNS_PATH, columns).catch((error) => {
        if (!isUnimplemented(error)) throw error;
        unsupportedUntilMs.set(address, clock.ticksMs() + UNSUPPORTED_PAUSE_MS);
        evictOldest(unsupportedUntilMs, MAX_UNSUPPORTED);
        const copies = decodeColumns(columns).map(
          (rows, index) => new BatchStream(rows, streams[index]!.labels, rows.labelText),
        );
        return send(PUSHER.push.path, encodePush(copies));
      });
    },
  });
}

const toColumns = encodeOnce(encodeColumns);
const toProtobuf = encodeOnce(encodePush);

/** Keeps the encoded requests by the stream list that replicas share. */
function encodeOnce(encode: (streams: readonly PushStream[]) => Uint8Array) {
  const requests = new WeakMap<readonly PushStream[], Uint8Array>();
  return (streams: readonly PushStream[]): Uint8Array => {
    let request = requests.get(streams);
    if (request === undefined) requests.set(streams, (request = encode(streams)));
    return request;
  };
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

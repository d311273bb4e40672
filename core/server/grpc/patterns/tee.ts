/**
 * Lets a distributor copy accepted pushes to the pattern ingesters, which detect recurring line
 * shapes. Copies are best effort: a push never waits for them or fails because of them.
 */

import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import { PATTERN_INGESTER } from "../../../cluster/rpc/methods.ts";
import type { PeerPool } from "../../../cluster/rpc/peer-pool.ts";
import { encodePush } from "../../../ingest/codec/encode-proto.ts";
import { streamToken } from "../../../lib/labels/fingerprint.ts";
import type { PushStream } from "../../../model/push.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { Ring, RingIdentity } from "../../../ports/ring.ts";

interface TeeOptions {
  readonly ring: Ring;
  readonly peers: PeerPool;
  readonly meter: Meter;
  readonly timeoutMs: number;
}

/** While more bytes than this are being sent, further copies are dropped. */
const MAX_IN_FLIGHT_BYTES = 32 << 20;

/** Wraps `pusher` so that each stream it accepts is also sent to one member of `ring`. */
export function teePatterns(pusher: Pusher, { ring, peers, meter, timeoutMs }: TeeOptions): Pusher {
  let inFlightBytes = 0;
  const countDroppedLines = (streams: readonly PushStream[]) =>
    meter.count(
      "lokits_pattern_lines_dropped_total",
      streams.reduce((sum, { rows }) => sum + rows.rows, 0),
    );
  const send = async (
    { id, address }: RingIdentity,
    tenant: Tenant,
    streams: readonly PushStream[],
  ) => {
    if (inFlightBytes > MAX_IN_FLIGHT_BYTES) return countDroppedLines(streams);
    // Encode before the first await, because the rows are valid only until the push has been
    // acknowledged.
    const request = encodePush(streams);
    inFlightBytes += request.length;
    try {
      await peers
        .getPeer(address, id)
        .unary(PATTERN_INGESTER.push.path, request, asTenant(tenant, { timeoutMs }));
    } catch {
      countDroppedLines(streams);
    } finally {
      inFlightBytes -= request.length;
    }
  };
  return {
    gather: pusher.gather,
    async push(tenant, streams) {
      await pusher.push(tenant, streams);
      const members = ring.healthy("write");
      if (members.length === 0) return;
      // Simple modulo hashing is enough: queriers sum over all pattern ingesters, so a stream may
      // move between them.
      const pickIngester = ({ labelText }: PushStream) =>
        members[streamToken(tenant, labelText) % members.length]!;
      const batches = Map.groupBy(streams, pickIngester);
      for (const [member, batch] of batches) void send(member, tenant, batch);
    },
  };
}

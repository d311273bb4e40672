/** Reports pushes to the ingester of the same process under the metrics of remote pushes. */

import { BadRequest } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import { toHttpError } from "../http/errors.ts";

/** Dashboards expect Loki's gRPC push method, so local pushes are reported under it. */
const PUSH_METHOD = "/logproto.Pusher/Push";

/** Counts pushes to the local ingester that bypass the ring. `RingPusher` counts its own. */
export function withAppendCounters(pusher: Pusher, meter: Meter): Pusher {
  const labels = { ingester: "self" };
  // Adding 0 makes the series appear before the first push.
  meter.count("loki_distributor_ingester_appends_total", 0, labels);
  meter.count("loki_distributor_ingester_append_failures_total", 0, labels);
  return {
    ...(pusher.returnsRows && { returnsRows: true }),
    gather: pusher.gather,
    async push(tenant, streams) {
      meter.count("loki_distributor_ingester_appends_total", 1, labels);
      try {
        await pusher.push(tenant, streams);
      } catch (error) {
        // A client error is not an ingester failure.
        if (!(error instanceof BadRequest)) {
          meter.count("loki_distributor_ingester_append_failures_total", 1, labels);
        }
        throw error;
      }
    },
  };
}

/** Times pushes to the local ingester, and records them in the same metrics as remote pushes. */
export function withPushDurations(pusher: Pusher, meter: Meter, clock: Clock): Pusher {
  return {
    ...(pusher.returnsRows && { returnsRows: true }),
    gather: pusher.gather,
    async push(tenant, streams) {
      const startMs = clock.ticksMs();
      let status = 200;
      try {
        await pusher.push(tenant, streams);
      } catch (error) {
        status = toHttpError(error).status;
        throw error;
      } finally {
        observePush(meter, { status, seconds: (clock.ticksMs() - startMs) / 1000 });
      }
    },
  };
}

/** Records both the client-side and the server-side duration. */
function observePush(meter: Meter, { status, seconds }: { status: number; seconds: number }): void {
  meter.observe("loki_ingester_client_request_duration_seconds", seconds, {
    operation: PUSH_METHOD,
    status_code: `${Math.floor(status / 100)}xx`,
  });
  meter.observe("loki_request_duration_seconds", seconds, {
    method: "gRPC",
    route: PUSH_METHOD,
    status_code: status === 200 ? "success" : String(status),
    ws: "false",
  });
}

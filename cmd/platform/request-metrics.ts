/**
 * Wraps gRPC handlers and the memcached, Consul and object store clients to record request metrics.
 * Metric names and labels match Loki's, so that existing dashboards keep working.
 */
import { FORWARD_PATH, PUSHER } from "../../core/cluster/rpc/methods.ts";
import type { Cache } from "../../core/ports/cache.ts";
import type { KeyValueStore } from "../../core/ports/key-value.ts";
import { type Meter, NOOP_METER } from "../../core/ports/meter.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import {
  RpcFailure,
  type RpcHandler,
  type RpcHandlers,
  type ServerCallContext,
} from "../../core/ports/rpc.ts";
import { meteredStore } from "../../core/storage/store/metered.ts";
import { runtime } from "./runtime.ts";

type Labels = Readonly<Record<string, string>>;

function startTimer(meter: Meter, name: string): (labels: Labels) => void {
  const startMs = runtime.clock.ticksMs();
  return (labels) => meter.observe(name, (runtime.clock.ticksMs() - startMs) / 1000, labels);
}

export function meteredHandlers(handlers: RpcHandlers, meter: Meter): RpcHandlers {
  return Object.fromEntries(
    Object.entries(handlers).map(([path, handler]) => [
      path,
      // Dashboards expect all pushes under Loki's method.
      meteredHandler(path === FORWARD_PATH ? PUSHER.push.path : path, handler, meter),
    ]),
  );
}

function meteredHandler(route: string, handler: RpcHandler, meter: Meter): RpcHandler {
  const start = () => {
    const stop = startTimer(meter, "loki_request_duration_seconds");
    return (status: string) => stop({ method: "gRPC", route, status_code: status, ws: "false" });
  };
  if ("unary" in handler) {
    return {
      async unary(request, call) {
        const finish = start();
        try {
          const response = await handler.unary(request, call);
          finish("success");
          return response;
        } catch (error) {
          finish(failureStatus(error, call));
          throw error;
        }
      },
    };
  }
  return {
    async *stream(requests, call) {
      const finish = start();
      // This status remains if the caller stops reading the gRPC stream early.
      let status = "cancel";
      try {
        yield* handler.stream(requests, call);
        status = "success";
      } catch (error) {
        status = failureStatus(error, call);
        throw error;
      } finally {
        finish(status);
      }
    },
  };
}

/**
 * Returns the `status_code` label of a failed call. A code of 400 or more is an HTTP status, which
 * Loki's components send in place of a gRPC code.
 */
function failureStatus(error: unknown, { signal }: ServerCallContext): string {
  if (signal.aborted) return "cancel";
  return error instanceof RpcFailure && error.code >= 400 ? String(error.code) : "error";
}

/**
 * Awaits a request and records its duration, with status code 200 for success and 500 for failure.
 */
async function timed<T>(
  meter: Meter,
  name: string,
  labels: Labels,
  request: Promise<T>,
): Promise<T> {
  const stop = startTimer(meter, name);
  let status = "500";
  try {
    const result = await request;
    status = "200";
    return result;
  } finally {
    stop({ ...labels, status_code: status });
  }
}

export function meteredMemcached(cache: Cache, name: string, meter: Meter): Cache {
  const metric = "loki_memcache_request_duration_seconds";
  return {
    get: (keys) => timed(meter, metric, { method: "Memcache.GetMulti", name }, cache.get(keys)),
    put: (key, value) =>
      timed(meter, metric, { method: "Memcache.Put", name }, cache.put(key, value)),
  };
}

export function meteredConsul(consul: KeyValueStore, ring: string, meter: Meter): KeyValueStore {
  const metric = "loki_consul_request_duration_seconds";
  return {
    get: (key) => timed(meter, metric, { kv_name: ring, operation: "Get" }, consul.get(key)),
    swap: (key, value) =>
      timed(meter, metric, { kv_name: ring, operation: "CAS" }, consul.swap(key, value)),
  };
}

/**
 * Maps the store's operation names to the `operation` label values of the `loki_objstore_*`
 * metrics.
 */
const BUCKET_OPERATIONS: Labels = {
  GetObject: "get",
  PutObject: "upload",
  List: "iter",
  DeleteObject: "delete",
};

export function meteredBucket(objects: ObjectStore, meter: Meter): ObjectStore {
  // `meteredStore` reports only durations. This hook renames the operation and derives the
  // counters.
  const observe: Meter["observe"] = (
    name,
    seconds,
    { operation = "", status_code: status } = {},
  ) => {
    const labels = { operation: BUCKET_OPERATIONS[operation] ?? operation };
    meter.observe(name, seconds, labels);
    meter.count("loki_objstore_bucket_operations_total", 1, labels);
    // Adding 0 makes the series exist before the first failure.
    meter.count("loki_objstore_bucket_operation_failures_total", status === "500" ? 1 : 0, labels);
  };
  const name = "loki_objstore_bucket_operation_duration_seconds";
  return meteredStore(objects, {
    meter: { ...NOOP_METER, observe },
    clock: runtime.clock,
    name,
  });
}

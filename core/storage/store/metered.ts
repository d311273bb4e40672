/** Wrappers that record the duration and status of object store and index requests as metrics. */
import type { Clock } from "../../ports/clock.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";

interface Instruments {
  readonly meter: Meter;
  readonly clock: Clock;
}

/** Times every request except `list`. `name` is the name of the histogram. */
export function meteredStore(
  store: ObjectStore,
  options: Instruments & { readonly name: string },
): ObjectStore {
  const timed = createRequestTimer(options, options.name);
  return {
    get: (key, call) => timed("GetObject", () => store.get(key, call), "404"),
    put: (key, bytes, call) => timed("PutObject", () => store.put(key, bytes, call)),
    list: (prefix, call) => store.list(prefix, call),
    folders: (prefix, call) => timed("List", () => store.folders(prefix, call)),
    delete: (key, call) => timed("DeleteObject", () => store.delete(key, call)),
  };
}

/** Times index lookups. Chunk downloads happen later and are not included. */
export function meteredSource(source: LogSource, options: Instruments): LogSource {
  const timed = createRequestTimer(options, "loki_index_request_duration_seconds", {
    component: "index-store",
  });
  return {
    streams: (select, hints) => timed("chunk_refs", () => source.streams(select, hints)),
    labelNames: (select) => timed("label_names", () => source.labelNames(select)),
    labelValues: (select, name) => timed("label_values", () => source.labelValues(select, name)),
    series: (select) => timed("series", () => source.series(select)),
    volume: (select) => timed("volume", () => source.volume(select)),
  };
}

/** Counts an operation with the status `success` or `failure`. */
export async function countOutcome<T>(meter: Meter, name: string, run: () => T | Promise<T>) {
  let status = "failure";
  try {
    const result = await run();
    status = "success";
    return result;
  } finally {
    meter.count(name, 1, { status });
  }
}

/**
 * Returns a function that runs and times one request. `emptyStatus` is the status recorded if the
 * request returns undefined.
 */
function createRequestTimer(
  { meter, clock }: Instruments,
  name: string,
  labels?: Record<string, string>,
) {
  return async <T>(operation: string, request: () => Promise<T>, emptyStatus = "200") => {
    const startMs = clock.ticksMs();
    let status = "500";
    try {
      const result = await request();
      status = result === undefined ? emptyStatus : "200";
      return result;
    } catch (error) {
      if (error instanceof Error && error.name === "AbortError") status = "cancel";
      throw error;
    } finally {
      const seconds = (clock.ticksMs() - startMs) / 1000;
      meter.observe(name, seconds, { operation, status_code: status, ...labels });
    }
  };
}

/** Asks a server which labels and streams it has in a range, once for each question. */
import type { Labels } from "../../../core/model/labels.ts";
import type { ComparedRange } from "./compared-query.ts";
import { type PacedServer, toRangeParams } from "./paced-server.ts";

/** Its methods throw if the server fails. A request that it rejects finds nothing. */
export interface StreamLookup {
  /** Returns the values of a label, or the names of all labels if `label` is "". */
  listLabels(label: string, selector: string): Promise<readonly string[]>;
  /** Returns the labels of the newest line of a log query. */
  findStream(
    query: string,
    options?: { tenant?: string | undefined; range?: ComparedRange },
  ): Promise<Labels | undefined>;
}

export function createStreamLookup(server: PacedServer, defaultRange: ComparedRange): StreamLookup {
  const cache = new Map<string, unknown>();
  const cached = async <T>(request: unknown, load: () => Promise<T>): Promise<T> => {
    const key = JSON.stringify(request);
    if (!cache.has(key)) cache.set(key, await load());
    return cache.get(key) as T;
  };
  return {
    listLabels: (label, selector) =>
      cached([label, selector], () => server.listLabels(label, selector, defaultRange)),
    findStream: (query, { tenant, range = defaultRange } = {}) => {
      const params = { query, limit: "1", direction: "backward", ...toRangeParams(range) };
      return cached([params, tenant], async () => {
        const response = await server.query({ route: "query_range", params, tenant });
        if (response.kind === "failed") throw new Error(`${server.url}: ${response.message}`);
        if (response.kind !== "result" || response.result.kind !== "streams") return undefined;
        return response.result.streams[0]?.labels;
      });
    },
  };
}

/**
 * Lets the tools of `lokits mcp`, the Model Context Protocol server, read from a log server or a
 * bucket.
 */

import { getListField } from "../../client/response.ts";
import { explainEmptyResult } from "../../query/empty-result.ts";
import { fetchOutliers } from "../../query/outliers.ts";
import { readQueryLines } from "../../query/read-lines.ts";
import {
  buildWindowParams,
  openRemoteSource,
  type RemoteLocation,
} from "../../query/remote-source.ts";
import { parseSearchInput, translateForRemote } from "../../query/search-syntax.ts";
import { buildUnlimitedQuery, type QueryRunner } from "../../query/user-query.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import type { LogSource } from "./source.ts";

/**
 * Creates the source. A bucket is reopened for each tool call, so that results reflect new lines
 * and deletions.
 */
export async function openServerOrBucket(
  location: RemoteLocation,
  options: { readonly isStrict: boolean },
): Promise<LogSource> {
  // Open the source once now, so that invalid flags or a missing bucket fail at startup.
  await openRemoteSource(location);
  return {
    kind: location.kind,
    async open(addWarning, signal) {
      const remote = await openRemoteSource(location, options);
      const runQuery: QueryRunner = (query) => remote.runQuery({ ...query, signal });
      return {
        runQuery,
        translateSearch: (text, window) =>
          translateForRemote(parseSearchInput(text), location, { window, signal }),
        explainEmpty: (query) => explainEmptyResult(query, { kind: location.kind, runQuery }),
        async labels(name, window) {
          const body = await remote.get(
            name === undefined
              ? "/loki/api/v1/labels"
              : `/loki/api/v1/label/${encodeURIComponent(name)}/values`,
            await buildWindowParams(remote, window),
            signal,
          );
          (body as { warnings?: string[] }).warnings?.forEach(addWarning);
          return getListField<string>(body, "data");
        },
        lines: (query = "", window) =>
          readQueryLines(
            runQuery,
            buildUnlimitedQuery(expandAngleSelectors(query), window),
            addWarning,
          ),
        findOutliers: (query) => fetchOutliers(remote, query, addWarning, signal),
        close() {},
      };
    },
  };
}

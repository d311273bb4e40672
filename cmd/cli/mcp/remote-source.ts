/**
 * Lets the tools of `lokits mcp`, the Model Context Protocol server, read from a log server or a
 * bucket.
 */

import { getListField } from "../../client/response.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import type { Flags } from "../../terminal/flags.ts";
import { openApi } from "../logcli/loki-api.ts";
import { explainEmptyResult } from "../query/empty-result.ts";
import { parseSearchInput, translateForRemote } from "../query/search-syntax.ts";
import {
  buildUnlimitedQuery,
  hasBucketFlag,
  openBucketOrServer,
  type QueryRunner,
  readQueryLines,
} from "../summary/read-lines.ts";
import type { LogSource } from "./source.ts";

/**
 * Creates the source. A bucket is reopened for each tool call, so that results reflect new lines
 * and deletions.
 */
export async function openRemoteSource(flags: Flags): Promise<LogSource> {
  // Open the source once now, so that invalid flags or a missing bucket fail at startup.
  await openApi(flags);
  return {
    kind: hasBucketFlag(flags) ? "bucket" : "server",
    async open(addWarning, signal) {
      const remote = await openBucketOrServer(flags);
      const runQuery: QueryRunner = (query) => remote({ ...query, signal });
      return {
        runQuery,
        translateSearch: (text, window) =>
          translateForRemote(parseSearchInput(text), flags, { window, signal }),
        explainEmpty: (query) =>
          explainEmptyResult(query, {
            runQuery,
            isFileSearch: false,
            isServer: !hasBucketFlag(flags),
          }),
        async labels(name, { start, end }) {
          const api = await openApi(flags, signal);
          const params = api.timeRangeParams();
          if (start !== undefined) params.set("start", String(start));
          if (end !== undefined) params.set("end", String(end));
          const body = await api.get(
            name === undefined
              ? "/loki/api/v1/labels"
              : `/loki/api/v1/label/${encodeURIComponent(name)}/values`,
            params,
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
        close() {},
      };
    },
  };
}

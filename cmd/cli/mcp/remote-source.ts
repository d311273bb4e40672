/** The MCP source for a server or a bucket. */
import { getListField } from "../../client/response.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import type { Flags } from "../../terminal/flags.ts";
import { openApi } from "../logcli/loki-api.ts";
import { explainEmptyResult } from "../query/empty-result.ts";
import {
  buildUnlimitedQuery,
  hasBucketFlag,
  openRemote,
  type QueryRunner,
  readQueryLines,
} from "../summary/read-lines.ts";
import type { Source } from "./source.ts";

/** A bucket is opened anew for each call, so that new lines and deletes show. */
export async function remoteSource(flags: Flags): Promise<Source> {
  // Wrong flags and a missing bucket fail at the start.
  await openApi(flags);
  return {
    kind: hasBucketFlag(flags) ? "bucket" : "server",
    async open(note, signal) {
      const remote = await openRemote(flags);
      const ask: QueryRunner = (query) => remote({ ...query, signal });
      return {
        ask,
        explainEmpty: (query) =>
          explainEmptyResult(query, { ask, isText: false, isServer: !hasBucketFlag(flags) }),
        async labels(name, { start, end }) {
          const api = await openApi(flags, signal);
          const params = api.window();
          if (start !== undefined) params.set("start", String(start));
          if (end !== undefined) params.set("end", String(end));
          const body = await api.get(
            name === undefined
              ? "/loki/api/v1/labels"
              : `/loki/api/v1/label/${encodeURIComponent(name)}/values`,
            params,
          );
          (body as { warnings?: string[] }).warnings?.forEach(note);
          return getListField<string>(body, "data");
        },
        lines: (query = "", window) =>
          readQueryLines(ask, buildUnlimitedQuery(expandAngleSelectors(query), window), note),
        close() {},
      };
    },
  };
}

/** `lokits cost`: prints what takes the most storage and query time, and how to drop it. */

import type { ArgsDef } from "citty";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import type { CostReport, QueryCost } from "../../../core/ports/analysis.ts";
import { ResponseError } from "../../client/client.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { getListField } from "../../client/response.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { defineApiCommand, openApi } from "../logcli/loki-api.ts";
import { readsBucket, STORE_ARGS, STRICT_ARG, TIME_RANGE_ARGS } from "../query/query-flags.ts";
import { renderJsonLines, renderText } from "./render.ts";

const args: ArgsDef = {
  selector: {
    type: "positional",
    description: "Streams to analyze; all by default",
    required: false,
  },
  stages: { type: "boolean", description: "Print the agent's drop stage below each row" },
  output: REPORT_OUTPUT_ARG,
  ...TIME_RANGE_ARGS,
  ...STORE_ARGS,
  ...CLIENT_ARGS,
  strict: STRICT_ARG,
  timezone: GLOBAL_ARGS["timezone"]!,
  quiet: GLOBAL_ARGS["quiet"]!,
};

export const command = defineApiCommand({
  description: `Show the patterns, streams and queries that cost most

Examples:
  lokits cost --since 24h
  lokits cost '{namespace="shop"}' --stages`,
  args,
  run: cost,
});

async function cost(flags: Flags): Promise<number> {
  const isJson = flags.text("output") === "jsonl";
  const api = await openApi(flags);
  const get = (route: string, params: Record<string, string> = {}) =>
    api.get(`/loki/api/v1/${route}`, params).catch((cause) => {
      if (!(cause instanceof ResponseError && cause.status === 404)) throw cause;
      throw new Error("this needs a lokits server; for Loki, read its bucket with --store", {
        cause,
      });
    });
  // The queries are listed first, because the report would be one of them.
  const queries = readsBucket(flags)
    ? []
    : getListField<QueryCost>(await get("top_queries"), "data");
  const [query = ALL_STREAMS] = flags.positionals;
  if (process.stderr.isTTY && !flags.isEnabled("quiet")) console.error("Reading the lines…");
  const body = (await get("cost", { query })) as { data: CostReport };
  await print(
    isJson
      ? renderJsonLines(body.data, queries)
      : renderText(body.data, queries, flags.isEnabled("stages")),
  );
  return api.finish();
}

/**
 * `lokits volume` and `lokits volume_range`: print the log volume in bytes per series or label,
 * largest first, as a total or over time.
 */

import type { ArgsDef } from "citty";
import { parseQueryResult } from "../../client/query-result.ts";
import type { Flags } from "../../terminal/flags.ts";
import { formatMetricJson, formatMetricJsonLines } from "../../terminal/metric-format.ts";
import { formatMetricTable, tableWidth } from "../../terminal/metric-table.ts";
import { isStdoutTerminal, print, writeStdout } from "../../terminal/output.ts";
import { parseDuration } from "../../terminal/time-flags.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { API_ARGS, defineApiCommand, openApi } from "./loki-api.ts";

/** The API has no value for "all". A server fails the request beyond `volume_max_series`. */
const ALL_SERIES = 2 ** 31 - 1;

const args: ArgsDef = {
  query: { type: "positional", description: "Selector", required: true },
  ...API_ARGS,
  limit: { type: "string", valueHint: "N", description: "Maximum series to print; all by default" },
  targetLabels: {
    type: "string",
    description: "Label to group by, may be repeated",
    valueHint: "NAME",
  },
  aggregateByLabels: {
    type: "boolean",
    description: "Aggregate by label name instead of by series",
  },
  table: { type: "boolean", description: "Print a table (the default on a terminal)" },
};

const rangeArgs: ArgsDef = {
  ...args,
  step: {
    type: "string",
    description: "Time between points",
    default: "1h",
    valueHint: "DURATION",
  },
};

export const command = defineApiCommand({
  description: `Show the series with the most bytes, from the index

Examples:
  lokits volume '{namespace="shop"}' --since 24h
  lokits volume '{app=~".+"}' --targetLabels app --store file:///srv/loki`,
  args,
  run: (flags) => volume(flags, { isRangeQuery: false }),
});

export const rangeCommand = defineApiCommand({
  description: `Show the series with the most bytes, over time

Examples:
  lokits volume_range '{namespace="shop"}' --since 24h --step 1h`,
  args: rangeArgs,
  run: (flags) => volume(flags, { isRangeQuery: true }),
});

async function volume(flags: Flags, { isRangeQuery }: { isRangeQuery: boolean }): Promise<number> {
  const [query = ""] = flags.positionals;
  const api = await openApi(flags);
  const targets = flags.list("targetLabels");
  const body = await api.get(`/loki/api/v1/index/${isRangeQuery ? "volume_range" : "volume"}`, {
    query,
    limit: String(flags.integer("limit", 1) ?? ALL_SERIES),
    ...(targets.length > 0 && { targetLabels: targets.join(",") }),
    ...(flags.isEnabled("aggregateByLabels") && { aggregateBy: "labels" }),
    ...(isRangeQuery && { step: String(Number(parseDuration("step", flags.text("step")!)) / 1e9) }),
  });
  const result = parseQueryResult(body);
  if (result.kind === "streams")
    throw new Error("the server returned log lines instead of volumes");
  if (flags.text("output") === "jsonl") await print(formatMetricJsonLines(result));
  else if (flags.isEnabled("table") || isStdoutTerminal())
    await print(formatMetricTable(result, { zone: resolveTimezone(flags), width: tableWidth() }));
  else await writeStdout(formatMetricJson(result));
  return api.finish();
}

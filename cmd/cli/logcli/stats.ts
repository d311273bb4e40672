/** `lokits stats QUERY`: prints index statistics for a selector. */

import type { ArgsDef } from "citty";
import { printByteSize } from "../../../core/lib/go/byte-size.ts";
import { getListField, getNumberField } from "../../client/response.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print, wantsColour } from "../../terminal/output.ts";
import { readsBucket } from "../query/query-flags.ts";
import { API_ARGS, defineApiCommand, type LokiApi, openApi } from "./loki-api.ts";

const args: ArgsDef = {
  query: { type: "positional", description: "Selector", required: true },
  ...API_ARGS,
};

export const command = defineApiCommand({
  description: `Show index statistics: bytes, chunks, streams and entries

Examples:
  lokits stats '{namespace="shop"}' --since 24h
  lokits stats '{app=~".+"}' --store file:///srv/loki`,
  args,
  run: stats,
});

async function stats(flags: Flags): Promise<number> {
  const [query = ""] = flags.positionals;
  const api = await openApi(flags);
  const body = await api.get("/loki/api/v1/index/stats", { query });
  const bytes = getNumberField(body, "bytes");
  const chunks = getNumberField(body, "chunks");
  const streamDays = getNumberField(body, "streams");
  const entries = getNumberField(body, "entries");
  // The stats endpoint counts a stream once for each day, as Loki does. For a bucket, count
  // distinct streams instead. A server's number is printed unchanged, to match logcli.
  const streams =
    readsBucket(flags) && streamDays > 1 ? await countStreams(api, query) : streamDays;
  if (flags.text("output") === "jsonl") {
    await print([JSON.stringify({ bytes, chunks, streams, entries })]);
    return api.finish();
  }
  const colourKey = (name: string) => (wantsColour() ? `\x1b[34m${name}\x1b[0m` : name);
  await print([
    "{",
    `  ${colourKey("bytes")}: ${printByteSize(bytes)}`,
    `  ${colourKey("chunks")}: ${chunks}`,
    `  ${colourKey("streams")}: ${streams}`,
    `  ${colourKey("entries")}: ${entries}`,
    "}",
  ]);
  return api.finish();
}

async function countStreams(api: LokiApi, selector: string): Promise<number> {
  return getListField(await api.get("/loki/api/v1/series", { "match[]": selector }), "data").length;
}

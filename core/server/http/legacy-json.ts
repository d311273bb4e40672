/** Encodes the responses of the legacy `/api/prom` routes. */

import { quoteJson } from "../../lib/go/json-text.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { StreamsResult } from "../../model/result.ts";
import { printNanos } from "../../model/time.ts";
import type { QueryOutput } from "../../ports/query-service.ts";
import { jsonStats } from "./stats-json.ts";

/** `{"streams":[{"labels":"{…}","entries":[{"ts":"…","line":"…"}]}],"stats":{…}}` */
export function* encodeLegacyResponse(
  result: StreamsResult,
  { stats, warnings }: Pick<QueryOutput, "stats" | "warnings">,
): Generator<string> {
  let entries = 0;
  yield '{"streams":[';
  for (const [index, stream] of result.streams.entries()) {
    entries += stream.entries.length;
    const lines = stream.entries.map(({ time, line }) => encodeLegacyEntry(time, line));
    const labels = quoteJson(printLabels(stream.labels));
    yield `${index > 0 ? "," : ""}{"labels":${labels},"entries":[${lines.join(",")}]}`;
  }
  yield `],"stats":${jsonStats(stats, entries, warnings)}}\n`;
}

export function encodeLegacyEntry(time: bigint, line: string): string {
  return `{"ts":"${printNanos(time)}","line":${quoteJson(line)}}`;
}

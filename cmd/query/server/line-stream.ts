/**
 * Fetches all lines of a log query as a single streaming NDJSON response. This is a lokits
 * extension; Loki servers do not support it.
 */

import { parseRfc3339 } from "../../../core/lib/go/rfc3339.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { parseResponseLabels } from "../../../core/query/frontend/parse-response.ts";
import { type Client, withParams } from "../../client/client.ts";
import type { OutputEntry } from "../../terminal/output.ts";

const MAX_CACHED_LABEL_SETS = 10_000;
const PATH = "/loki/api/v1/query_range";

/**
 * One NDJSON record: a log line, or the final error or warnings. With context lines (`-C`), `group`
 * numbers each run of adjacent lines, and `match` is false for a line that is only context.
 */
interface StreamRecord {
  readonly labels?: Record<string, string>;
  readonly structuredMetadata?: Record<string, string>;
  readonly line?: string;
  readonly timestamp?: string;
  readonly group?: number;
  readonly match?: boolean;
  readonly error?: string;
  readonly warnings?: readonly string[];
}

/** Returns undefined if the server does not support streaming. An error response throws. */
export async function openLineStream(
  client: Client,
  params: URLSearchParams,
  quiet: boolean,
  init: RequestInit,
): Promise<Response | undefined> {
  const streamParams = new URLSearchParams([...params, ["stream", "true"]]);
  const response = await client.send(withParams(PATH, streamParams), init);
  const isNdjson =
    response.headers.get("content-type")?.startsWith("application/x-ndjson") === true;
  if (isNdjson) {
    if (!quiet) client.logRequest(PATH, streamParams);
    return response;
  }
  await response.body?.cancel();
  return undefined;
}

/** Parses the response into batches of entries, and appends the server's warnings to `warnings`. */
export async function* readStreamedEntries(
  response: Response,
  warnings: string[],
): AsyncGenerator<readonly OutputEntry[]> {
  const labelCache = new Map<string, Labels>();
  for await (const lines of splitLines(response.body!)) {
    const entries: OutputEntry[] = [];
    for (const text of lines) {
      const record = JSON.parse(text) as StreamRecord;
      if (record.line !== undefined) entries.push(toOutputEntry(record, labelCache));
      warnings.push(...(record.warnings ?? []));
      if (record.error === undefined) continue;
      if (entries.length > 0) yield entries;
      throw new Error(`the server aborted the response: ${record.error.trim()}`);
    }
    if (entries.length > 0) yield entries;
  }
}

function toOutputEntry(
  { labels = {}, structuredMetadata = {}, line = "", timestamp = "", group, match }: StreamRecord,
  labelCache: Map<string, Labels>,
): OutputEntry {
  const key = JSON.stringify(labels);
  let labelSet = labelCache.get(key);
  if (labelSet === undefined) {
    if (labelCache.size > MAX_CACHED_LABEL_SETS) labelCache.clear();
    labelSet = parseResponseLabels(labels);
    labelCache.set(key, labelSet);
  }
  const time = parseRfc3339(timestamp);
  if (time === undefined)
    throw new Error(`the server returned the invalid timestamp "${timestamp}"`);
  const contextFields = group === undefined ? {} : { group, match: match === true };
  return {
    time,
    labels: labelSet,
    line,
    metadata: parseResponseLabels(structuredMetadata),
    ...contextFields,
  };
}

/** Splits a byte stream into batches of complete lines. */
async function* splitLines(body: ReadableStream<Uint8Array>): AsyncGenerator<string[]> {
  const decoder = new TextDecoder();
  let partialLine = "";
  for await (const bytes of body as unknown as AsyncIterable<Uint8Array>) {
    const lines = (partialLine + decoder.decode(bytes, { stream: true })).split("\n");
    partialLine = lines.pop()!;
    if (lines.length > 0) yield lines;
  }
  if (partialLine !== "") throw new Error("the server's response ends in the middle of a line");
}

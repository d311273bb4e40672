/** Reads all lines of a query from a lokits server as one stream of NDJSON, which Loki's API does not have. */
import { parseRfc3339 } from "../../../core/lib/go/rfc3339.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { type Client, withParams } from "../../client/client.ts";
import { parseResponseLabels } from "../../client/query-result.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import { logToStderr } from "../../terminal/stderr-log.ts";

const PATH = "/loki/api/v1/query_range";

/** One NDJSON record: a log line, or the final error or warnings. */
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
export async function openStream(
  client: Client,
  params: URLSearchParams,
  quiet: boolean,
  init: RequestInit,
): Promise<Response | undefined> {
  const path = withParams(PATH, new URLSearchParams([...params, ["stream", "true"]]));
  const response = await client.send(path, init);
  const isLines = response.headers.get("content-type")?.startsWith("application/x-ndjson") === true;
  if (isLines) {
    if (!quiet) logToStderr(client.base + path);
    return response;
  }
  await response.body?.cancel();
  return undefined;
}

/** Warnings are added to the list as they come. */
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
  let set = labelCache.get(key);
  if (set === undefined) {
    if (labelCache.size > 10_000) labelCache.clear();
    set = parseResponseLabels(labels);
    labelCache.set(key, set);
  }
  const time = parseRfc3339(timestamp);
  if (time === undefined)
    throw new Error(`the server returned the invalid timestamp "${timestamp}"`);
  const around = group === undefined ? {} : { group, match: match === true };
  return { time, labels: set, line, metadata: parseResponseLabels(structuredMetadata), ...around };
}

/** Splits a byte stream into batches of complete lines. */
async function* splitLines(body: ReadableStream<Uint8Array>): AsyncGenerator<string[]> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const bytes of body as unknown as AsyncIterable<Uint8Array>) {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
    rest = lines.pop()!;
    if (lines.length > 0) yield lines;
  }
  if (rest !== "") throw new Error("the server's response ends in the middle of a line");
}

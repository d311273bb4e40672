/**
 * Streams log lines as NDJSON, `{"labels":{…},"line":"…","timestamp":"…"}`, with backpressure. The
 * HTTP status is sent before the query ends, so the outcome follows the lines as separate objects:
 * `{"error":"…"}`, `{"warnings":[…]}` or `{"cursor":"…"}`.
 */

import { jsonLabels, quoteJson } from "../../lib/go/json-text.ts";
import { printNanos } from "../../model/time.ts";
import type { LineEntry, LinesOutput } from "../../ports/query-service.ts";
import { DownstreamError, toHttpError } from "./errors.ts";
import { warningsMember } from "./warnings.ts";

export const NDJSON_TYPE = "application/x-ndjson";

export interface LinesOptions {
  /** Whether to also list each line's structured metadata and parsed labels separately. */
  readonly categorize: boolean;
  /** End with a cursor when there are more lines. */
  readonly cursor: boolean;
  /** Cancels the query when the client disconnects. */
  readonly onCancel: () => void;
}

/**
 * Streams a query's lines to the client. Waits for the first batch before it responds, so that an
 * early failure gets a normal error status.
 */
export async function linesResponse(result: LinesOutput, options: LinesOptions): Promise<Response> {
  const batches = result.batches[Symbol.asyncIterator]();
  let first: IteratorResult<readonly LineEntry[]>;
  try {
    first = await batches.next();
  } catch (error) {
    await batches.return?.();
    throw new DownstreamError(error);
  }
  const text = encodeBatches(resumeBatches(first, batches), result, options);
  return ndjsonResponse(text, options.onCancel);
}

/** Creates a response that pulls text only as fast as the client reads it. */
export function ndjsonResponse(text: AsyncGenerator<string>, onCancel: () => void): Response {
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const next = await text.next();
        if (next.done === true) controller.close();
        else controller.enqueue(encoder.encode(next.value));
      },
      async cancel() {
        onCancel();
        await text.return(undefined);
      },
    },
    { highWaterMark: 0 },
  );
  return new Response(body, { headers: { "Content-Type": NDJSON_TYPE } });
}

/** Yields `first`, which was already taken from the iterator, and then the remaining batches. */
async function* resumeBatches(
  first: IteratorResult<readonly LineEntry[]>,
  batches: AsyncIterator<readonly LineEntry[]>,
): AsyncGenerator<readonly LineEntry[]> {
  try {
    for (let next = first; next.done !== true; next = await batches.next()) yield next.value;
  } finally {
    await batches.return?.();
  }
}

/** Every yielded text ends with a newline. */
async function* encodeBatches(
  batches: AsyncGenerator<readonly LineEntry[]>,
  result: LinesOutput,
  { categorize, cursor }: LinesOptions,
): AsyncGenerator<string> {
  const labelTexts = new WeakMap<object, string>();
  const encodeLabels = ({ labels }: LineEntry) => {
    let text = labelTexts.get(labels);
    if (text === undefined) {
      text = `"labels":${jsonLabels(labels.labels)}`;
      if (categorize) {
        text += `,"structuredMetadata":${jsonLabels(labels.metadata)}`;
        text += `,"parsed":${jsonLabels(labels.parsed)}`;
      }
      labelTexts.set(labels, text);
    }
    return text;
  };
  try {
    for await (const batch of batches) {
      if (batch.length > 0)
        yield batch.map((entry) => encodeLine(entry, encodeLabels(entry))).join("");
    }
  } catch (error) {
    yield `{"error":${quoteJson(toHttpError(error).text)}}\n`;
    return;
  }
  const { warnings } = result.scan;
  if (warnings.length > 0) yield `{${warningsMember(warnings)}}\n`;
  const next = cursor ? result.cursor() : undefined;
  if (next !== undefined) yield `{"cursor":${quoteJson(next)}}\n`;
}

/**
 * Encodes one line. If context lines were requested, `group` identifies a run of adjacent lines and
 * `match` marks those that matched the query.
 */
function encodeLine({ time, line, group, match }: LineEntry, labels: string): string {
  const contextFields = group === undefined ? "" : `,"group":${group},"match":${match === true}`;
  return `{${labels},"line":${quoteJson(line)},"timestamp":"${printNanos(time)}"${contextFields}}\n`;
}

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

interface NdjsonOptions<T> {
  /** Encodes an item, with its newline. */
  readonly encode: (item: T) => string;
  /** These two are called after the last batch. */
  readonly getWarnings: () => readonly string[];
  readonly getCursor?: () => string | undefined;
  readonly onCancel: () => void;
}

/**
 * Streams batches only as fast as the client reads them. Waits for the first batch before it
 * responds, so that an early failure gets a normal error status.
 */
export async function ndjsonResponse<T>(
  source: AsyncIterable<readonly T[]>,
  options: NdjsonOptions<T>,
): Promise<Response> {
  const batches = source[Symbol.asyncIterator]();
  let first: IteratorResult<readonly T[]>;
  try {
    first = await batches.next();
  } catch (error) {
    await batches.return?.();
    throw new DownstreamError(error);
  }
  const text = encodeBatches(first, batches, options);
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const next = await text.next();
        if (next.done === true) controller.close();
        else controller.enqueue(encoder.encode(next.value));
      },
      async cancel() {
        options.onCancel();
        await text.return(undefined);
      },
    },
    { highWaterMark: 0 },
  );
  return new Response(body, { headers: { "Content-Type": NDJSON_TYPE } });
}

/** Encodes `first`, which was already taken from the iterator, the other batches and the outcome. */
async function* encodeBatches<T>(
  first: IteratorResult<readonly T[]>,
  batches: AsyncIterator<readonly T[]>,
  { encode, getWarnings, getCursor }: NdjsonOptions<T>,
): AsyncGenerator<string> {
  try {
    try {
      for (let next = first; next.done !== true; next = await batches.next())
        if (next.value.length > 0) yield next.value.map(encode).join("");
    } finally {
      await batches.return?.();
    }
  } catch (error) {
    yield `{"error":${quoteJson(toHttpError(error).text)}}\n`;
    return;
  }
  const warnings = getWarnings();
  if (warnings.length > 0) yield `{${warningsMember(warnings)}}\n`;
  const cursor = getCursor?.();
  if (cursor !== undefined) yield `{"cursor":${quoteJson(cursor)}}\n`;
}

export function linesResponse(
  result: LinesOutput,
  { categorize, cursor, onCancel }: LinesOptions,
): Promise<Response> {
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
  return ndjsonResponse(result.batches, {
    encode: (entry) => encodeLine(entry, encodeLabels(entry)),
    getWarnings: () => result.scan.warnings,
    getCursor: () => (cursor ? result.cursor() : undefined),
    onCancel,
  });
}

/**
 * Encodes one line. If context lines were requested, `group` identifies a run of adjacent lines and
 * `match` marks those that matched the query.
 */
function encodeLine({ time, line, group, match }: LineEntry, labels: string): string {
  const contextFields = group === undefined ? "" : `,"group":${group},"match":${match === true}`;
  return `{${labels},"line":${quoteJson(line)},"timestamp":"${printNanos(time)}"${contextFields}}\n`;
}

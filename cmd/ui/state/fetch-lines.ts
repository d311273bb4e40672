/**
 * Fetches log lines for the web UI. The server streams them as one JSON record per line,
 * so results can be shown before the response is complete.
 */

import { type ApiParameters, post, readBodyLines } from "./api.ts";
import type { Line } from "./line.ts";
import { LineReader, type Trailer } from "./line-reader.ts";

/**
 * Runs a log query and yields its lines in batches as they arrive. `onEnd` receives the response's
 * last record, with the cursor of the next page and any warnings. Throws if that record is an
 * error.
 */
export async function* streamLines(
  parameters: ApiParameters,
  signal: AbortSignal,
  onEnd?: (trailer: Trailer) => void,
): AsyncGenerator<Line[]> {
  const reader = new LineReader();
  const response = await post(
    "loki/api/v1/query_range",
    { ...parameters, stream: true },
    { signal },
  );
  for await (const texts of readBodyLines(response)) {
    signal.throwIfAborted();
    yield texts.flatMap((text) => reader.read(text) ?? []);
  }
  signal.throwIfAborted();
  if (reader.trailer.error !== undefined) throw new Error(reader.trailer.error);
  onEnd?.(reader.trailer);
}

export async function fetchLines(parameters: ApiParameters, signal: AbortSignal): Promise<Line[]> {
  const batches: Line[][] = [];
  for await (const batch of streamLines(parameters, signal)) batches.push(batch);
  return batches.flat();
}

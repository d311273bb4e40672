/**
 * The API client for delete requests. A request can be created only from a preview, so it uses
 * exactly the query and time range that the user reviewed.
 */

import { splitInput } from "../../../core/logql/search/input.ts";
import { formatRfc3339 } from "../text/format-time.ts";
import { toLogQl } from "./actions.ts";
import { apiFetch, encodeForm, getJson } from "./api.ts";
import { countLines } from "./counts.ts";
import { toPreviewQuery } from "./delete-query.ts";
import { fetchLines } from "./fetch-lines.ts";
import type { Line } from "./line.ts";
import { listGlobalStages } from "./query-edit.ts";
import { isLogQuery } from "./query-syntax.ts";
import { nowNs, type TimeBounds } from "./time-range.ts";

/** Times are Unix seconds. */
export interface DeleteRequest {
  readonly request_id: string;
  readonly query: string;
  readonly start_time: number;
  readonly end_time: number;
  readonly status: string;
  readonly author?: string;
  readonly cancel_until?: number;
  readonly receipt?: Readonly<
    Record<
      "processed_at" | "lines_matched" | "lines_removed" | "chunks_removed" | "chunks_rewritten",
      number
    >
  >;
}

export interface DeletePreview extends TimeBounds {
  readonly query: string;
  readonly count: number;
  readonly lines: readonly Line[];
}

const PATH = "loki/api/v1/delete";
const NS_PER_MS = 1_000_000n;

/** Returns the newest request first. */
export async function listDeletes(signal: AbortSignal): Promise<DeleteRequest[]> {
  return (await getJson<DeleteRequest[]>(PATH, signal)).reverse();
}

/** `text` is a search or a log query. Throws for a query that a delete request cannot have. */
export async function previewDelete(
  text: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
): Promise<DeletePreview> {
  const query = await toLogQl(splitInput(text), signal, { start, end });
  if (!isLogQuery(query)) throw new Error("A delete needs a log query, not a metric query.");
  const [globalStage] = listGlobalStages(query);
  if (globalStage)
    throw new Error(`A delete cannot use | ${globalStage}. Remove it from the query.`);
  // Delete requests have millisecond precision and cannot end in the future.
  const now = nowNs();
  const request = {
    query: toPreviewQuery(query),
    start: start - (start % NS_PER_MS),
    end: end > now ? now : end - (end % NS_PER_MS),
  };
  const lines = await fetchLines({ ...request, limit: 10 }, signal);
  // A count that lacks lines would understate what the request deletes.
  const count = await countLines(request.query, request, signal, { strict: true });
  return { ...request, query, count, lines };
}

export async function requestDelete({ query, start, end }: DeletePreview): Promise<void> {
  // The end of a delete is inclusive, whereas the end of a query is exclusive.
  await apiFetch(
    `${PATH}?${encodeForm({ query, start: formatRfc3339(start), end: formatRfc3339(end - NS_PER_MS) })}`,
    {
      method: "POST",
    },
  );
}

export async function undoDelete({ request_id }: DeleteRequest): Promise<void> {
  await apiFetch(`${PATH}?${encodeForm({ request_id })}`, { method: "DELETE" });
}

/** Diagnoses why a search found nothing, so that the UI can offer the next step. */
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { postJson } from "./api.ts";
import { fetchLabelNames } from "./label-names.ts";
import { extractSelector } from "./query-edit.ts";
import { nowNs, type TimeBounds } from "./time-range.ts";

type LogQuery = TimeBounds & { readonly query: string };

export type EmptyReason =
  /** The server has no lines from the last 30 days, which suggests that this is its first use. */
  | { readonly kind: "no-logs" }
  /** No stream of the last month has these labels. */
  | { readonly kind: "no-streams"; readonly selector: string }
  /** The selected streams have lines, but only outside the time range. */
  | { readonly kind: "outside-range"; readonly newest: string }
  /** The selected streams have lines in the range, but the query's filters drop all of them. */
  | { readonly kind: "filtered"; readonly stages: readonly StageLines[] };

export interface StageLines {
  readonly stage: string;
  /** The number of lines left after the stage. */
  readonly lines: number;
}

/** The range of one query; it is within Loki's default limit on query length. */
const LOOKBACK_NS = 30n * 86_400_000_000_000n;

export const MINUTE_NS = 60_000_000_000n;
const YEAR_2000_NS = 946_684_800_000_000_000n;

export async function diagnoseEmptyResult(
  request: LogQuery,
  signal: AbortSignal,
): Promise<EmptyReason | undefined> {
  const selector = extractSelector(request.query);
  if (selector === undefined) return undefined;
  const stages = await fetchStageCounts(request, signal);
  // The first entry is the selector, with the number of lines before any filter.
  if ((stages[0]?.lines ?? 0) > 0) return { kind: "filtered", stages };
  // A scan of zero lines does not prove that the range is empty, because the index may have ruled
  // out every line. Check again without filters.
  if (await fetchNewestTimestamp(selector, request, signal))
    return { kind: "filtered", stages: [] };
  const end = nowNs();
  const newest = await fetchNewestTimestamp(selector, { start: end - LOOKBACK_NS, end }, signal);
  if (newest !== undefined) return { kind: "outside-range", newest };
  return (await hasStreams(signal)) ? { kind: "no-streams", selector } : { kind: "no-logs" };
}

/**
 * Returns the limits and access policies that narrow a query, as clauses. With `coversMonth`, they
 * are those of the last 30 days, about which the diagnosis makes a claim too.
 */
export async function fetchRestrictions(
  { query, start, end }: LogQuery,
  { coversMonth, signal }: { coversMonth: boolean; signal: AbortSignal },
): Promise<readonly string[]> {
  const now = nowNs();
  const bounds =
    coversMonth && start > now - LOOKBACK_NS
      ? { start: now - LOOKBACK_NS, end: now }
      : { start, end };
  const parameters = {
    ...bounds,
    query: extractSelector(query) ?? query,
    policy: true,
    format: "json",
    limit: 1,
  };
  const { data } = await postJson<ExplainResponse>("loki/api/v1/explain", parameters, { signal });
  return data.restrictions ?? [];
}

interface ExplainResponse {
  readonly data: {
    readonly restrictions?: readonly string[];
    readonly analysis?: {
      readonly scans: readonly {
        readonly lines: number;
        readonly pipelines: readonly { readonly stages: readonly StageLines[] }[];
      }[];
    };
  };
}

/**
 * Returns the number of lines in the range, and the number left after each stage that drops some.
 */
async function fetchStageCounts(
  { query, start, end }: LogQuery,
  signal: AbortSignal,
): Promise<readonly StageLines[]> {
  const parameters = { query, start: String(start), end: String(end), analyze: true };
  const { data } = await postJson<ExplainResponse>(
    "loki/api/v1/explain",
    // The query is known to match nothing, so a limit of 1 does not cut the scan short.
    { ...parameters, format: "json", limit: 1 },
    { signal },
  );
  const scan = data.analysis?.scans[0];
  if (scan === undefined) return [];
  const first = { stage: extractSelector(query) ?? "", lines: scan.lines };
  const stages = [first, ...(scan.pipelines[0]?.stages ?? [])];
  return stages.filter(({ lines }, index) => lines !== stages[index - 1]?.lines);
}

export async function fetchNewestTimestamp(
  selector: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { data } = await postJson<{
    data: { result: readonly { values: readonly [string, string][] }[] };
  }>("loki/api/v1/query_range", { query: selector, start, end, limit: 1 }, { signal });
  return data.result[0]?.values[0]?.[0];
}

async function hasStreams(signal: AbortSignal): Promise<boolean> {
  const end = nowNs();
  return (await fetchLabelNames({ start: end - LOOKBACK_NS, end }, signal)).length > 0;
}

/**
 * Searches backwards, 30 days at a time, for the newest line. Returns the 24 hours that end just
 * after that line, or undefined if there is no line.
 */
export async function findOlderLines(
  onProgress: (time: bigint) => void,
  signal: AbortSignal,
): Promise<TimeBounds | undefined> {
  for (let end = nowNs(); end > YEAR_2000_NS; end -= LOOKBACK_NS) {
    onProgress(end);
    const newest = await fetchNewestTimestamp(
      ALL_STREAMS,
      { start: end - LOOKBACK_NS, end },
      signal,
    );
    if (newest === undefined) continue;
    const after = (BigInt(newest) / MINUTE_NS + 1n) * MINUTE_NS;
    return { start: after - 1440n * MINUTE_NS, end: after };
  }
  return undefined;
}

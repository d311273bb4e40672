/** Why a search found nothing, so that the page can offer the next step. */
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { postJson } from "./api.ts";
import { labelNames } from "./label-names.ts";
import { selectorOf } from "./query-edit.ts";
import { type Bounds, nowNs } from "./time-range.ts";

type LogQuery = Bounds & { readonly query: string };

export type Emptiness =
  /** The server has no lines at all. */
  | { readonly kind: "first" }
  /** No stream of the last month has these labels. */
  | { readonly kind: "unknown"; readonly selector: string }
  /** There are lines, at another time. */
  | { readonly kind: "elsewhen"; readonly newest: string }
  /** There are lines, and the stages of the query leave none. */
  | { readonly kind: "filtered"; readonly stages: readonly StageLines[] };

export interface StageLines {
  readonly stage: string;
  /** Lines that are left after it. */
  readonly lines: number;
}

/** A querier looks no further back in one query than its limits let it; this is within Loki's. */
const LOOK_BACK = 30n * 86_400_000_000_000n;

export const MINUTE = 60_000_000_000n;
/** The start of the year 2000. */
const OLDEST = 946_684_800_000_000_000n;

export async function reasonFor(
  asked: LogQuery,
  signal: AbortSignal,
): Promise<Emptiness | undefined> {
  const selector = selectorOf(asked.query);
  if (selector === undefined) return undefined;
  const stages = await stagesOf(asked, signal);
  if ((stages[0]?.lines ?? 0) > 0) return { kind: "filtered", stages };
  // Skip files may have spared the query every line.
  if (await newestOf(selector, asked, signal)) return { kind: "filtered", stages: [] };
  const end = nowNs();
  const newest = await newestOf(selector, { start: end - LOOK_BACK, end }, signal);
  if (newest !== undefined) return { kind: "elsewhen", newest };
  return (await hasStreams(signal)) ? { kind: "unknown", selector } : { kind: "first" };
}

interface Explained {
  readonly data: {
    readonly analysis?: {
      readonly scans: readonly {
        readonly lines: number;
        readonly pipelines: readonly { readonly stages: readonly StageLines[] }[];
      }[];
    };
  };
}

/** Lines in the time that is searched, and those that each stage leaves. */
async function stagesOf(
  { query, start, end }: LogQuery,
  signal: AbortSignal,
): Promise<readonly StageLines[]> {
  const parameters = { query, start: String(start), end: String(end), analyze: true };
  const { data } = await postJson<Explained>(
    "loki/api/v1/explain",
    { ...parameters, format: "json", limit: 1 },
    { signal },
  );
  const scan = data.analysis?.scans[0];
  if (scan === undefined) return [];
  const first = { stage: selectorOf(query) ?? "", lines: scan.lines };
  return [first, ...(scan.pipelines[0]?.stages ?? [])];
}

async function newestOf(
  selector: string,
  { start, end }: Bounds,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { data } = await postJson<{
    data: { result: readonly { values: readonly [string, string][] }[] };
  }>("loki/api/v1/query_range", { query: selector, start, end, limit: 1 }, { signal });
  return data.result[0]?.values[0]?.[0];
}

async function hasStreams(signal: AbortSignal): Promise<boolean> {
  const end = nowNs();
  return (await labelNames({ start: end - LOOK_BACK, end }, signal)).length > 0;
}

/** The day up to the newest line, looking back month by month through the index; undefined if there is none. */
export async function findOlderLines(
  progress: (time: bigint) => void,
  signal: AbortSignal,
): Promise<Bounds | undefined> {
  for (let end = nowNs(); end > OLDEST; end -= LOOK_BACK) {
    progress(end);
    const newest = await newestOf(ALL_STREAMS, { start: end - LOOK_BACK, end }, signal);
    if (newest === undefined) continue;
    const after = (BigInt(newest) / MINUTE + 1n) * MINUTE;
    return { start: after - 1440n * MINUTE, end: after };
  }
  return undefined;
}

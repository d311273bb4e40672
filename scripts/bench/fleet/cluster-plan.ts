/** Generates the pushes and queries of the cluster workload, which are the same for every deployment. */
import { FAMILIES_WITHOUT_PANEL, RECENT_WINDOWS, take } from "./live-plan.ts";
import { encodePushes, type PushBody } from "./pushes.ts";
import { drawQueries, moveToWindow, type Query } from "./queries.ts";
import { DRAWS, Workload } from "./workload.ts";

const HISTORY = { seconds: 4 * 3600, stepSeconds: 60 };
/** Together, these are less than `max_chunk_age`, so that recent lines stay in the ingesters. */
const RECENT_SECONDS = 100 * 60;
const LIVE_SECONDS = 120;
/** An ingester stops after this fraction of a load, and misses this many seconds of lines. */
const RESTART = { fraction: 0.3, seconds: 60 };
/** Recent queries search for IDs of this age at most, so that every window contains them. */
const MAX_ID_AGE_SECONDS = 600;
export const SMALL_PUSHES = { count: 3000, lines: 10 };

/** Large pushes before, during and after the restart of an ingester. */
export type Load = Readonly<Record<"before" | "during" | "after", readonly PushBody[]>>;

export interface ClusterPlan {
  /** The Unix time at which the recent lines end and the live ones begin. */
  readonly nowSeconds: number;
  readonly history: Load;
  readonly historyLines: number;
  readonly recent: Load;
  /** One push for each second from `nowSeconds` on. They are sent between queries. */
  readonly live: readonly PushBody[];
  readonly smallPushes: readonly PushBody[];
  readonly queries: Readonly<Record<"stored" | "recent", readonly Query[]>>;
  /** The dashboard's queries, which are yet to be moved to a window. */
  readonly panels: readonly Query[];
}

interface ClusterOptions {
  readonly seed: number;
  /** Lines per second. */
  readonly rate: number;
  /** Replaces the fleet's own number of streams. */
  readonly streams: number | undefined;
  /** Selects query families. */
  readonly only: RegExp;
  readonly nowMs: number;
}

export function createClusterPlan(options: ClusterOptions): ClusterPlan {
  const { seed, rate, streams, only, nowMs } = options;
  const nowSeconds = 60 * Math.floor(nowMs / 60_000);
  const historyLines = rate * HISTORY.seconds;
  const loadedLines = historyLines + rate * RECENT_SECONDS;
  const timedLines = loadedLines + rate * LIVE_SECONDS;
  const smallLines = SMALL_PUSHES.count * SMALL_PUSHES.lines;
  const workload = new Workload({ seed, lines: timedLines + smallLines, days: 1, streams });
  const idLines = rate * MAX_ID_AGE_SECONDS;
  const entries = workload.entries({
    startSeconds: nowSeconds - RECENT_SECONDS - HISTORY.seconds,
    // The lines of the small pushes are 0.1 ms apart.
    offsetSeconds: (index) =>
      Math.min(index, timedLines) / rate + Math.max(0, index - timedLines) / 1e4,
    // The first draw searches the history, and the others search the recent lines.
    sampledFraction: (index) =>
      Math.max(
        Math.min(1, index / historyLines) / DRAWS,
        (index - (loadedLines - idLines)) / idLines,
      ),
  });
  const encodeNext = (lines: number, linesPerPush?: number) => [
    ...encodePushes(take(entries, lines), linesPerPush),
  ];
  const encodeLoad = (seconds: number): Load => {
    const first = Math.round(RESTART.fraction * seconds);
    return {
      before: encodeNext(rate * first),
      during: encodeNext(rate * RESTART.seconds),
      after: encodeNext(rate * (seconds - first - RESTART.seconds)),
    };
  };
  const pushes = {
    history: encodeLoad(HISTORY.seconds),
    recent: encodeLoad(RECENT_SECONDS),
    live: encodeNext(rate * LIVE_SECONDS, rate),
    smallPushes: encodeNext(smallLines, SMALL_PUSHES.lines),
  };

  // The history, the dashboard and each window have their own draw, so that no query prepares
  // another.
  const queries = drawQueries(workload).filter(({ family }) => only.test(family));
  const families = queries.length / DRAWS;
  const getDraw = (draw: number) => queries.slice(draw * families, (draw + 1) * families);
  return {
    nowSeconds,
    historyLines,
    ...pushes,
    panels: getDraw(1).filter(({ family }) => !FAMILIES_WITHOUT_PANEL.includes(family)),
    queries: {
      stored: getDraw(0).map((query) => moveToWindow(query, HISTORY, nowSeconds - RECENT_SECONDS)),
      recent: RECENT_WINDOWS.flatMap((window, index) =>
        getDraw(index + 2).map((query) => moveToWindow(query, window, nowSeconds)),
      ),
    },
  };
}

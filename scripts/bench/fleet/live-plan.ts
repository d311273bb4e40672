/**
 * Generates the pushes and queries of the live workload. They are made in advance, so that every
 * server gets the same bytes and the generator does not compete with a server for the CPU.
 */
import { encodePushes, type PushBody } from "./pushes.ts";
import { drawQueries, moveToWindow, type Query, type Window } from "./queries.ts";
import { DRAWS, type Entry, Workload } from "./workload.ts";

/** With these durations, no chunk reaches `max_chunk_age` and no line is 10 minutes ahead. */
const HISTORY_SECONDS = 110 * 60;
const STEADY_SECONDS = 8 * 60;
const STEADY_PUSHES_PER_SECOND = 25;
/** Concurrent pushes can overtake each other, and a server rejects lines that are far behind. */
const MAX_PUSH_SECONDS = 120;
/** Queries search for IDs of this age at most, so that every window contains them. */
const MAX_ID_AGE_SECONDS = 600;

/** Each burst has as many lines as the fleet writes in `seconds`. */
const BURSTS = [
  { linesPerPush: 10, seconds: 300 },
  { linesPerPush: 100, seconds: 600 },
];
/** The timestamps in a burst are this many times closer together than the others. */
const BURST_SPEEDUP = 100;

/** The steps give about 240 points, as in a Grafana panel. */
export const LAST_HOUR: Window = { seconds: 3600, stepSeconds: 15 };
const LAST_15_MINUTES: Window = { seconds: 900, stepSeconds: 5 };
const LAST_2_HOURS: Window = { seconds: 7200, stepSeconds: 30 };
export const RECENT_WINDOWS = [LAST_15_MINUTES, LAST_HOUR, LAST_2_HOURS];
export const FAMILIES_WITHOUT_PANEL = ["absent_id", "id_in_line"];

export interface LivePlan {
  /** The Unix time at which the history ends and the steady pushes begin. */
  readonly nowSeconds: number;
  /** Large pushes, which are sent before any query. */
  readonly history: readonly PushBody[];
  /** Small pushes, which arrive every `steadyIntervalMs` during the queries. */
  readonly steady: readonly PushBody[];
  readonly steadyIntervalMs: number;
  /** Small pushes, which are sent as fast as possible after the queries. */
  readonly bursts: readonly { linesPerPush: number; bodies: readonly PushBody[] }[];
  readonly firstQueries: readonly Query[];
  /** The dashboard's queries, which are yet to be moved to a window. */
  readonly panels: readonly Query[];
}

interface LiveOptions {
  readonly seed: number;
  /** Lines per second. */
  readonly rate: number;
  /** Selects query families. */
  readonly only: RegExp;
  readonly nowMs: number;
}

export function createLivePlan({ seed, rate, only, nowMs }: LiveOptions): LivePlan {
  const { stepSeconds } = LAST_2_HOURS;
  const nowSeconds = stepSeconds * Math.floor(nowMs / 1000 / stepSeconds);
  const burstStartSeconds = HISTORY_SECONDS + STEADY_SECONDS;
  const totalSeconds = BURSTS.reduce((sum, { seconds }) => sum + seconds, burstStartSeconds);
  const workload = new Workload({ seed, lines: rate * totalSeconds, days: 1 });
  const entries = workload.entries({
    startSeconds: nowSeconds - HISTORY_SECONDS,
    offsetSeconds: (index) => {
      const seconds = index / rate;
      if (seconds < burstStartSeconds) return seconds;
      return burstStartSeconds + (seconds - burstStartSeconds) / BURST_SPEEDUP;
    },
    sampledFraction: (index) =>
      (index - rate * (HISTORY_SECONDS - MAX_ID_AGE_SECONDS)) / (rate * MAX_ID_AGE_SECONDS),
  });
  const encodeNext = (seconds: number, linesPerPush: number) => [
    ...encodePushes(take(entries, rate * seconds), linesPerPush),
  ];
  const linesPerSteadyPush = Math.ceil(rate / STEADY_PUSHES_PER_SECOND);
  const history = encodeNext(HISTORY_SECONDS, rate * MAX_PUSH_SECONDS);
  const steady = encodeNext(STEADY_SECONDS, linesPerSteadyPush);
  const bursts = BURSTS.map(({ linesPerPush, seconds }) => ({
    linesPerPush,
    bodies: encodeNext(seconds, linesPerPush),
  }));

  // The dashboard and each window have their own draw, so that no query prepares another.
  const queries = drawQueries(workload).filter(({ family }) => only.test(family));
  const families = queries.length / DRAWS;
  const getDraw = (draw: number) => queries.slice(draw * families, (draw + 1) * families);
  return {
    nowSeconds,
    history,
    steady,
    steadyIntervalMs: (1000 * linesPerSteadyPush) / rate,
    bursts,
    panels: getDraw(0).filter(({ family }) => !FAMILIES_WITHOUT_PANEL.includes(family)),
    firstQueries: RECENT_WINDOWS.flatMap((window, index) =>
      getDraw(index + 1).map((query) => moveToWindow(query, window, nowSeconds)),
    ),
  };
}

/** Yields the next `count` entries, and leaves the iterator open. */
export function* take(entries: Iterator<Entry>, count: number): Generator<Entry> {
  for (let index = 0; index < count; index++) yield entries.next().value;
}

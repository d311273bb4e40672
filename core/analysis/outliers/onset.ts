/**
 * Finds the rare messages that first appear around the start of a selection, such as that of a
 * migration. They have too few lines for any test of frequency, but are often the cause.
 */
import { printLabels } from "../../lib/labels/labels.ts";
import { type EventGroup, toStoredPattern } from "../patterns/group-events.ts";
import { type Interval, type LineSet, type SampledLine, sum } from "../sampling/line-set.ts";
import { countSides, isCompared, type OnsetSearch } from "./comparison.ts";
import type { Timeline } from "./significance.ts";

/** A cause precedes its errors, as by a timeout, and users select roughly. */
const MIN_MARGIN_MS = 60_000;
const MARGIN_FRACTION = 0.2;
const MAX_READ_LINES = 2_000_000;
const MAX_COUNTED = 10;
/** An indented line only continues another. */
const MESSAGE = /^(?!\s).*\p{L}/u;
const MAX_ROWS = 3;
/** A stream with this many unique lines in the sample of earlier times always has new messages. */
const MAX_UNIQUE_LINES = 20;

/** Undefined if the time before the selection is too short to call a message new. */
export async function searchOnset(
  lineSet: LineSet,
  buckets: readonly Interval[],
  { first, end, exposures, totals }: Timeline,
): Promise<OnsetSearch | undefined> {
  if (end <= first) return undefined;
  const onsetMs = buckets[first]!.startMs;
  const marginMs = Math.max(MIN_MARGIN_MS, MARGIN_FRACTION * sum(exposures, first, end));
  const from = buckets.findIndex(({ endMs }) => endMs > onsetMs - marginMs);
  const to = Math.min(
    end,
    buckets.findLastIndex(({ startMs }) => startMs < onsetMs + marginMs) + 1,
  );
  if (sum(exposures, 0, from) < sum(exposures, from, to)) return undefined;
  const window = { startMs: buckets[from]!.startMs, endMs: buckets[to - 1]!.endMs };
  const stride = Math.max(1, Math.ceil(sum(totals, from, to) / MAX_READ_LINES));
  return {
    lines: await lineSet.sampleFirstLines({ ...window, stride }),
    async listNew(groups) {
      const candidates = nominate(groups, window);
      const counts = await lineSet.countPatterns(candidates.map(toStoredPattern), buckets);
      return candidates
        .flatMap(({ events, earliest: { timeMs, stream }, ...name }, index) => {
          const lines = sum(counts[index]!, from, end);
          // A message that goes on afterwards may come from a periodic job.
          if (sum(counts[index]!, 0, from) > 0 || sum(counts[index]!, end) >= lines / 2) return [];
          const onset = { timeMs, lines, stream: Object.fromEntries(stream) };
          return [{ ...name, ...countSides(events.filter(isCompared)), onset }];
        })
        .slice(0, MAX_ROWS)
        .sort((a, b) => a.onset.timeMs - b.onset.timeMs);
    },
  };
}

/** Streams take turns, because a program that starts prints many new messages at once. */
function nominate(groups: readonly EventGroup<SampledLine>[], { startMs, endMs }: Interval) {
  const dated = groups
    .map((group) => ({
      ...group,
      earliest: group.events.reduce((a, b) => (b.timeMs < a.timeMs ? b : a)),
    }))
    .filter(
      ({ pattern, frame, earliest }) => earliest.timeMs < endMs && (frame || MESSAGE.test(pattern)),
    )
    .sort((a, b) => a.earliest.timeMs - b.earliest.timeMs);
  return [...Map.groupBy(dated, ({ earliest }) => printLabels(earliest.stream)).values()]
    .flatMap((ofStream) => {
      const earlier = ofStream.filter(({ earliest }) => earliest.timeMs < startMs);
      if (earlier.filter(({ events }) => events.length === 1).length >= MAX_UNIQUE_LINES) return [];
      return ofStream.slice(earlier.length).map((group, turn) => ({ group, turn }));
    })
    .sort((a, b) => a.turn - b.turn || a.group.earliest.timeMs - b.group.earliest.timeMs)
    .slice(0, MAX_COUNTED)
    .map(({ group }) => group);
}

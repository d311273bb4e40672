/**
 * Loads the data of the overview screen: line, error and warning counts over time for every
 * service. Each stream is counted under exactly one service.
 */

import { quote } from "../../../core/lib/go/quote.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { parseLevel } from "../text/level.ts";
import { fetchCounts } from "./counts.ts";
import { fetchLabelNames } from "./label-names.ts";
import { assessHealth, type Health, type StepCounts, sum } from "./service-health.ts";
import { getFlushedHour } from "./session.ts";
import { chooseStepSeconds, secondsToNs, type TimeBounds } from "./time-range.ts";
import { createBars } from "./volume.ts";

export interface Service extends StepCounts, Health {
  readonly name: string;
  readonly selector: string;
}

export interface Overview extends TimeBounds {
  readonly labels: readonly string[];
  /** The time range of each step. A service's count arrays have one entry per step. */
  readonly steps: readonly TimeBounds[];
  /** The services, ordered by descending severity. */
  readonly services: readonly Service[];
}

/** A stream's service name is the value of the first label in this list that the stream has. */
export const SERVICE_LABELS = [
  "service_name",
  "service",
  "app",
  "application",
  "container",
  "unit",
  "job",
];
/** What ingestion puts in `service_name` when it finds no name. */
const UNNAMED = "unknown_service";
const MAX_STEPS = 72;

/**
 * Counts the lines of each service, or of each value of `groupLabel` if that is not empty.
 *
 * Several labels can name a service, such as `app` and `job`. Each gets one query, which excludes
 * the streams that an earlier label covers. A last query counts the remaining streams.
 */
export async function loadOverview(
  bounds: TimeBounds,
  groupLabel: string,
  signal: AbortSignal,
): Promise<Overview> {
  const labels = await fetchLabelNames({ ...bounds, strict: false }, signal);
  const names = groupLabel ? [groupLabel] : chooseServiceLabels(labels);
  const step = chooseStepSeconds(bounds, MAX_STEPS);
  const steps = createBars(bounds, secondsToNs(step));
  // The number of the first step, counted from the Unix epoch.
  const firstStep = Number(bounds.start / secondsToNs(step));
  // The final, empty name stands for the streams that have none of these labels.
  const groups = [...names, ""].map(async (name, index) => {
    const earlierLabels = names.slice(0, index);
    const buildSelector = (matcher: string) => {
      // The last group has no label to match, so it uses the match-all selector without its braces.
      const firstMatcher = name ? matcher : ALL_STREAMS.slice(1, -1);
      return `{${[firstMatcher, ...earlierLabels.map(matchAbsent)].join(", ")}}`;
    };
    const query = buildSelector(matchPresent(name));
    const { series } = await fetchCounts("line_counts", bounds, { query, step, by: name }, signal);
    const byValue = Map.groupBy(series, ({ value }) => value);
    return Array.from(byValue, ([value, valueSeries]) => {
      const countPerStep = (levelFilter?: string) => {
        const totals = steps.map(() => 0);
        for (const { level, counts } of valueSeries) {
          if (levelFilter && parseLevel(level) !== levelFilter) continue;
          for (const [ms, lines] of counts) totals[ms / 1000 / step - firstStep]! += lines;
        }
        return totals;
      };
      const counts = {
        lines: countPerStep(),
        errors: countPerStep("error"),
        warnings: countPerStep("warn"),
      };
      return {
        name: value || "(other streams)",
        selector: buildSelector(`${name}=${quote(value)}`),
        ...counts,
      };
    });
  });
  const counted = (await Promise.all(groups)).flat();
  // Trailing steps in which no service has any lines must not count as one service going silent.
  // Neither must those that Loki has yet to flush.
  const flushedEnd = getFlushedHour()?.end;
  const activeStepCount =
    steps.findLastIndex(
      ({ end }, stepIndex) =>
        end <= (flushedEnd ?? end) && counted.some(({ lines }) => lines[stepIndex]),
    ) + 1;
  const services = counted
    .map((service) => ({ ...service, ...assessHealth(service, activeStepCount) }))
    .sort((a, b) => b.severity - a.severity || sum(b.lines) - sum(a.lines));
  return { ...bounds, labels, steps, services };
}

function chooseServiceLabels(labels: readonly string[]): string[] {
  const serviceLabels = SERVICE_LABELS.filter((name) => labels.includes(name));
  return serviceLabels.length > 0 ? serviceLabels : labels.slice(0, 1);
}

function matchPresent(label: string): string {
  return label === "service_name" ? `${label}=~".+", ${label}!="${UNNAMED}"` : `${label}=~".+"`;
}

function matchAbsent(label: string): string {
  return label === "service_name" ? `${label}=~"|${UNNAMED}"` : `${label}=""`;
}

/** Converts the step indexes [from, to) to a time range. */
export function incidentBounds(
  { steps }: Overview,
  { from, to }: { from: number; to: number },
): TimeBounds {
  return { start: steps[Math.max(0, from)]!.start, end: steps[to - 1]!.end };
}

/** Every service with its lines and errors over time. Each stream belongs to exactly one row. */
import { quote } from "../../../core/lib/go/quote.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { parseLevel } from "../text/level.ts";
import { fetchCounts } from "./counts.ts";
import { assessHealth, type Health, type StepCounts, sum } from "./health.ts";
import { fetchLabelNames } from "./label-names.ts";
import { type Bounds, secondsToNs, stepSeconds } from "./time-range.ts";
import { createBars } from "./volume.ts";

export interface Service extends StepCounts, Health {
  readonly name: string;
  readonly selector: string;
}

export interface Overview extends Bounds {
  readonly labels: readonly string[];
  readonly steps: readonly Bounds[];
  /** The worst first. */
  readonly services: readonly Service[];
}

/** The first of these that a stream has names its service. */
const SERVICE_LABELS = [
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
const STEPS_MAX = 72;

/** `by` is a label to group by in place of the service. */
export async function loadOverview(
  bounds: Bounds,
  by: string,
  signal: AbortSignal,
): Promise<Overview> {
  const labels = await fetchLabelNames(bounds, signal);
  const serviceLabels = SERVICE_LABELS.filter((name) => labels.includes(name));
  const names = by ? [by] : serviceLabels.length > 0 ? serviceLabels : labels.slice(0, 1);
  const step = stepSeconds(bounds, STEPS_MAX);
  const steps = createBars(bounds, secondsToNs(step));
  const first = Number(bounds.start / secondsToNs(step));
  const groups = [...names, ""].map(async (name, index) => {
    const unclaimed = names
      .slice(0, index)
      .map((item) => (item === "service_name" ? `${item}=~"|${UNNAMED}"` : `${item}=""`));
    const select = (matcher: string) =>
      `{${[name ? name + matcher : ALL_STREAMS.slice(1, -1), ...unclaimed].join(", ")}}`;
    const query = select(name === "service_name" ? `=~".+", ${name}!="${UNNAMED}"` : '=~".+"');
    const { series } = await fetchCounts("line_counts", bounds, { query, step, by: name }, signal);
    const byValue = new Map<string, typeof series>();
    for (const item of series) byValue.set(item.value, [...(byValue.get(item.value) ?? []), item]);
    return Array.from(byValue, ([value, valueSeries]) => {
      const perStep = (wanted?: string) => {
        const totals = steps.map(() => 0);
        for (const { level, counts } of valueSeries) {
          if (wanted && parseLevel(level) !== wanted) continue;
          for (const [ms, lines] of counts) totals[ms / 1000 / step - first]! += lines;
        }
        return totals;
      };
      const counts = { lines: perStep(), errors: perStep("error"), warnings: perStep("warn") };
      return {
        name: value || "(other streams)",
        selector: select(`=${quote(value)}`),
        ...counts,
      };
    });
  });
  const counted = (await Promise.all(groups)).flat();
  // Where all logs end, such as at the present moment, no single service has fallen silent.
  const length = steps.findLastIndex((_, at) => counted.some(({ lines }) => lines[at])) + 1;
  const services = counted
    .map((service) => ({ ...service, ...assessHealth(service, length) }))
    .sort((a, b) => b.severity - a.severity || sum(b.lines) - sum(a.lines));
  return { ...bounds, labels, steps, services };
}

export function incidentBounds(
  { steps }: Overview,
  { from, to }: { from: number; to: number },
): Bounds {
  return { start: steps[Math.max(0, from)]!.start, end: steps[to - 1]!.end };
}

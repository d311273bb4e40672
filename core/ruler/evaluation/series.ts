/** Builds the series that recording and alerting rules write. */
import { createLabels, labelsKey } from "../../lib/labels/labels.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Label, type Labels, METRIC_NAME } from "../../model/labels.ts";
import type { Rule } from "../rules/group.ts";
import { type Alerts, getAlertState, isActive } from "./alert-state.ts";
import type { Point } from "./context.ts";
import type { Sample } from "./queries.ts";

/**
 * Applies a recording rule's name and labels to its query result. Throws BadRequest for duplicate
 * series or if `limit` is exceeded.
 */
export function recordedSeries(rule: Rule, samples: readonly Sample[], limit: number): Sample[] {
  const series = samples.map(({ labels, value }) => ({
    labels: overrideLabels(labels, ...rule.labels, [METRIC_NAME, rule.record]),
    value,
  }));
  if (new Set(series.map(({ labels }) => labelsKey(labels))).size < series.length) {
    throw new BadRequest(
      "vector contains metrics with the same labelset after applying rule labels",
    );
  }
  if (limit > 0 && series.length > limit)
    throw new BadRequest(`exceeded limit of ${limit} with ${series.length} series`);
  return series;
}

/** Returns Prometheus' `ALERTS` and `ALERTS_FOR_STATE` series. */
export function alertSeries(alerts: Alerts): Sample[] {
  return [...alerts.values()].filter(isActive).flatMap((alert) => [
    {
      labels: overrideLabels(
        alert.labels,
        [METRIC_NAME, "ALERTS"],
        ["alertstate", getAlertState(alert)],
      ),
      value: 1,
    },
    {
      labels: overrideLabels(alert.labels, [METRIC_NAME, "ALERTS_FOR_STATE"]),
      value: Math.floor(alert.activeAtMs / 1000),
    },
  ]);
}

/** Returns a point per current series, and a stale marker for each series that has disappeared. */
export function buildPoints(
  series: readonly Sample[],
  previous: readonly Sample[],
  timeMs: number,
): Point[] {
  const keys = new Set(series.map(({ labels }) => labelsKey(labels)));
  const ended = previous.filter(({ labels }) => !keys.has(labelsKey(labels)));
  return [
    ...series.map(({ labels, value }) => ({ labels, value, timeMs })),
    ...ended.map(({ labels }): Point => ({ labels, value: "stale", timeMs })),
  ];
}

function overrideLabels(labels: Labels, ...others: Label[]): Labels {
  return createLabels(new Map([...labels, ...others]));
}

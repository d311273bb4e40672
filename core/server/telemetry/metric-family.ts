/**
 * The types and helpers with which metric-families.ts declares the server's Prometheus metrics. A
 * family is all the series that share one metric name.
 */

export interface FamilyInfo {
  readonly kind: Kind;
  readonly help: string;
  /** The label sets of the series that are exported as zero from startup. */
  readonly initial: readonly MetricLabels[];
}

export type Kind = "counter" | "gauge" | "histogram";

export type MetricLabels = Readonly<Record<string, string>>;

/** The compact form used in the definition tables. */
export type FamilyDefinition = readonly [
  name: string,
  kind: Kind,
  help: string,
  initial?: readonly MetricLabels[],
];

/** One series without labels. */
export const UNLABELLED: readonly MetricLabels[] = [{}];

export function seriesPerValue(label: string, values: readonly string[]): readonly MetricLabels[] {
  return values.map((value) => ({ [label]: value }));
}

/** Two series: `status="success"` and `status="failure"`. */
export const OUTCOMES = seriesPerValue("status", ["success", "failure"]);

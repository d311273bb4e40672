/**
 * The types and helpers with which the server and the agent declare their Prometheus metrics. A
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

export type FamilyDefinition = readonly [name: string, info: FamilyInfo];

/** The family appears with its first value. */
export const NO_SERIES: readonly MetricLabels[] = [];

export function defineFamilies(
  kind: Kind,
  initial: readonly MetricLabels[],
  helpByName: Readonly<Record<string, string>>,
): FamilyDefinition[] {
  return Object.entries(helpByName).map(([name, help]) => [name, { kind, help, initial }]);
}

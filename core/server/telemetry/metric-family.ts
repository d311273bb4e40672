/** What is known of a metric before anybody counts it. */
export interface FamilyInfo {
  readonly kind: Kind;
  readonly help: string;
  readonly initial: readonly MetricLabels[];
}

export type Kind = "counter" | "gauge" | "histogram";

export type MetricLabels = Readonly<Record<string, string>>;

/** A family as the lists of them write it. */
export type Row = readonly [
  name: string,
  kind: Kind,
  help: string,
  initial?: readonly MetricLabels[],
];

/** One series without labels. */
export const ONE: readonly MetricLabels[] = [{}];

export function each(label: string, values: readonly string[]): readonly MetricLabels[] {
  return values.map((value) => ({ [label]: value }));
}

export const OUTCOMES = each("status", ["success", "failure"]);

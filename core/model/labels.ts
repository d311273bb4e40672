/** Label sets as plain values. Parsing, printing and hashing are in core/lib/labels. */

/** One label pair: name, value. */
export type Label = readonly [name: string, value: string];

/** Label pairs with unique names, sorted by name in byte order. */
export type Labels = readonly Label[];

/** Loki's chunk header sets this label to `logs`. It is never part of a stream. */
export const METRIC_NAME = "__name__";

export const SERVICE_NAME = "service_name";

export interface ParsedLabels {
  readonly labels: Labels;
  /** The labels in canonical form, such as `{app="x", env="prod"}`. */
  readonly text: string;
}

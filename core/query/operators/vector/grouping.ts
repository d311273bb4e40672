/** The labels by which series are put together. */

import type { Grouping, VectorMatching } from "../../../logql/syntax/ast.ts";
import { type Label, type Labels, METRIC_NAME } from "../../../model/labels.ts";

/** The labels that a grouping keeps. A listed label that is not there is left out, not empty. */
export function groupLabels(labels: Labels, { without, names }: Grouping): Labels {
  if (!without && labels.every((label) => names.includes(label[0]))) return labels;
  return without
    ? labels.filter(([name]) => name !== METRIC_NAME && !names.includes(name))
    : labels.filter(([name]) => names.includes(name));
}

/** The labels that two samples must have in common to match. One without a value is as good as none. */
export function signatureLabels(labels: Labels, { on, names }: VectorMatching): Labels {
  return labels.filter(([name, value]) => names.includes(name) === on && value !== "");
}

/** As operations that make new label sets leave them. */
export function withoutEmpty(labels: Labels): Label[] {
  return labels.filter(([, value]) => value !== "");
}

/**
 * Loki 3's `service_name` discovery: a stream without that label gets it from the first configured
 * label that it has.
 */
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import type { ParsedLabels } from "./label-cache.ts";

export const SERVICE_NAME = "service_name";
export const UNKNOWN_SERVICE = "unknown_service";

/** Labels of the streams that Loki derives from others, which already belong to a service. */
const DERIVED = ["__aggregated_metric__", "__pattern__"];

/** The set itself when it has a service name, or when `names` is empty: then nothing is discovered. */
export function withServiceName(set: ParsedLabels, names: readonly string[]): ParsedLabels {
  if (names.length === 0 || set.labels.length === 0) return set;
  if (labelValue(set.labels, SERVICE_NAME) !== "") return set;
  if (DERIVED.some((name) => labelValue(set.labels, name) !== "")) return set;
  const source = names.find((name) => labelValue(set.labels, name) !== "");
  const value = source === undefined ? UNKNOWN_SERVICE : labelValue(set.labels, source);
  const labels = createLabels([...set.labels, [SERVICE_NAME, value]]);
  return { labels, text: printLabels(labels) };
}

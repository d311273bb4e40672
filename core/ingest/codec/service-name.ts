/**
 * Loki 3's `service_name` discovery. A stream without that label copies the value of another label,
 * such as `app`, or else gets "unknown_service".
 */
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { type ParsedLabels, SERVICE_NAME } from "../../model/labels.ts";

export const UNKNOWN_SERVICE = "unknown_service";

/** Labels of the streams that Loki derives from others, which already belong to a service. */
const DERIVED_STREAM_LABELS = ["__aggregated_metric__", "__pattern__"];

/**
 * Adds `service_name` with the value of the first label in `names` that the stream has. Returns the
 * input unchanged if it already has a service name, or if `names` is empty, which disables
 * discovery.
 */
export function withServiceName(parsed: ParsedLabels, names: readonly string[]): ParsedLabels {
  if (names.length === 0) return parsed;
  if (labelValue(parsed.labels, SERVICE_NAME) !== "") return parsed;
  if (DERIVED_STREAM_LABELS.some((name) => labelValue(parsed.labels, name) !== "")) return parsed;
  const source = names.find((name) => labelValue(parsed.labels, name) !== "");
  const value = source === undefined ? UNKNOWN_SERVICE : labelValue(parsed.labels, source);
  const labels = createLabels([...parsed.labels, [SERVICE_NAME, value]]);
  return { labels, text: printLabels(labels) };
}

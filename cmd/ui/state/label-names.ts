/** Fetches the names of stream labels from the server. */
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { fetchData } from "./api.ts";
import type { TimeBounds } from "./time-range.ts";

/** Labels that log shippers commonly attach, in ascending order of priority. */
const COMMON_LABELS = ["host", "container", "namespace", "job", "app", "service_name"];

/** Returns the names that a selector can use, common ones first. */
export async function fetchLabelNames(
  { start, end, query }: TimeBounds & { readonly query?: string },
  signal?: AbortSignal,
): Promise<string[]> {
  const names =
    (await fetchData<string[] | undefined>("labels", { start, end, query }, signal)) ?? [];
  return names
    .filter((name) => !name.startsWith("__") && !RESERVED.has(name))
    .sort((a, b) => COMMON_LABELS.indexOf(b) - COMMON_LABELS.indexOf(a));
}

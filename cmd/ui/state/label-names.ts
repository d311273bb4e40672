/** Fetches the names of stream labels from the server. */
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { fetchData } from "./api.ts";
import type { TimeBounds } from "./time-range.ts";

/** Labels that log shippers commonly attach, in ascending order of priority. */
const COMMON_LABELS = ["host", "container", "namespace", "job", "app", "service_name"];

/**
 * Returns the names that a selector can use, common ones first. Pass `strict: false` only if a query of
 * the same range follows, whose banner shows what was unreadable.
 */
export async function fetchLabelNames(
  { start, end, query, strict }: TimeBounds & { readonly query?: string; readonly strict?: false },
  signal?: AbortSignal,
): Promise<string[]> {
  const names =
    (await fetchData<string[] | undefined>("labels", { start, end, query, strict }, signal)) ?? [];
  return names
    .filter((name) => !name.startsWith("__") && !RESERVED.has(name))
    .sort((a, b) => COMMON_LABELS.indexOf(b) - COMMON_LABELS.indexOf(a));
}

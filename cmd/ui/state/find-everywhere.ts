/** Searches all streams for a value in the text, in a label or in structured metadata. */
import { quote } from "../../../core/lib/go/quote.ts";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { setQuery } from "./actions.ts";
import { errorMessage } from "./api.ts";
import { estimateCost } from "./cost.ts";
import { fetchLines } from "./fetch-lines.ts";
import { failSearch, resetSearch } from "./search.ts";
import { isWithinBudget } from "./session.ts";
import { nowNs, resolveRange } from "./time-range.ts";
import { view } from "./view.ts";

/**
 * Runs a search for `value` in the line text and in the label `name`. OpenTelemetry's `trace_id`
 * and `span_id` are always searched too, because services store the same ID under different names.
 */
export async function findEverywhere(value: string, name = "trace_id"): Promise<void> {
  const signal = resetSearch();
  const labelFilter = [...new Set([name, "trace_id", "span_id"])]
    .filter((item) => !RESERVED.has(item.toLowerCase()))
    .map((item) => `${item}=${quote(value)}`)
    .join(" or ");
  try {
    // A plain line filter is much faster. It is sufficient unless some line has the value in a
    // label but not in its text, so probe for such a line first.
    const bounds = resolveRange(view.value.range, nowNs());
    const query = `${ALL_STREAMS} | ${labelFilter} != ${quote(value)}`;
    const isTextEnough =
      isWithinBudget(await estimateCost(query, bounds, signal)) &&
      (await fetchLines({ ...bounds, query, limit: 1 }, signal)).length === 0;
    const stages = isTextEnough
      ? `|= ${quote(value)}`
      : `| regexp ${quote(`(?P<in_text>${escapeRegex(value)})`)} | in_text!="" or ${labelFilter}`;
    setQuery(`${ALL_STREAMS} ${stages}`);
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

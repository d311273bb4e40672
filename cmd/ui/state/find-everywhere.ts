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

/** OpenTelemetry's names are always tried: other shippers spell them in many ways. */
export async function findEverywhere(value: string, name = "trace_id"): Promise<void> {
  const signal = resetSearch();
  const inLabels = [...new Set([name, "trace_id", "span_id"])]
    .filter((item) => !RESERVED.has(item.toLowerCase()))
    .map((item) => `${item}=${quote(value)}`)
    .join(" or ");
  try {
    // A line filter is much faster, and enough if no line has the value only outside its text.
    const bounds = resolveRange(view.value.range, nowNs());
    const query = `${ALL_STREAMS} | ${inLabels} != ${quote(value)}`;
    const isTextEnough =
      isWithinBudget(await estimateCost(query, bounds, signal)) &&
      (await fetchLines({ ...bounds, query, limit: 1 }, signal)).length === 0;
    const stages = isTextEnough
      ? `|= ${quote(value)}`
      : `| regexp ${quote(`(?P<in_text>${escapeRegex(value)})`)} | in_text!="" or ${inLabels}`;
    setQuery(`${ALL_STREAMS} ${stages}`);
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

/** Opens the log lines behind one point of a metric series. */
import { errorMessage, postJson } from "./api.ts";
import type { LabelMap } from "./line.ts";
import { notify } from "./notice.ts";
import { secondsToNs, toTimeRange } from "./time-range.ts";
import { searchUrl } from "./view.ts";

interface SeriesLines {
  readonly query: string;
  readonly range_ns: string;
  readonly offset_ns: string;
}

/**
 * The server derives the log query, because the LogQL parser is too large for the page. `search` is
 * shown in its place, if it is known to mean the same.
 */
export async function showSeriesLines(
  { query, labels, seconds }: { query: string; labels: LabelMap; seconds: number },
  search?: string,
): Promise<void> {
  try {
    const { logs, reason } = await postJson<{ logs?: SeriesLines; reason?: string }>(
      "loki/api/v1/format_query",
      { query, series: JSON.stringify(labels) },
    );
    if (logs === undefined) return notify(reason ?? "the server cannot tell the lines of a series");
    // A metric window is (start, end], whereas a log search is [start, end).
    const end = secondsToNs(seconds) + 1n - BigInt(logs.offset_ns);
    const range = toTimeRange({ start: end - BigInt(logs.range_ns), end });
    const text = search || logs.query;
    location.assign(searchUrl(text, range));
  } catch (error) {
    notify(errorMessage(error));
  }
}

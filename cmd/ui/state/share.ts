/** Copies links to the current view. */
import { copyToClipboard } from "./clipboard.ts";
import type { Line } from "./line.ts";
import { formatLineRef, toLineRef } from "./line-ref.ts";
import { activeSearch } from "./search.ts";
import { nowNs, resolveRange, type TimeRange, toTimeRange } from "./time-range.ts";
import { view, viewUrl } from "./view.ts";

/**
 * Returns the current time range as fixed timestamps. A relative range, such as "the last hour",
 * would have moved by the time a link is opened.
 */
export function absoluteRange(): TimeRange {
  const bounds = activeSearch.value ?? resolveRange(view.value.range, nowNs());
  return toTimeRange(activeSearch.value?.kind === "live" ? { ...bounds, end: nowNs() } : bounds);
}

export async function copyLink(): Promise<void> {
  await copyToClipboard(viewUrl({ range: absoluteRange() }), "link");
}

/** Copies a link whose range ends at the time it is opened. */
export async function copyRelativeLink(): Promise<void> {
  const { start, end } = resolveRange(view.value.range, nowNs());
  // A range shorter than one second becomes one second.
  const last = { from: `now-${(end - start) / 1_000_000_000n || 1}s`, to: "now" };
  await copyToClipboard(
    viewUrl({ line: "", ...(view.value.range.to !== "now" && { range: last }) }),
    "link",
  );
}

export async function copyLineLink(line: Line): Promise<void> {
  await copyToClipboard(
    viewUrl({ range: absoluteRange(), line: formatLineRef(toLineRef(line)) }),
    "link to the line",
  );
}

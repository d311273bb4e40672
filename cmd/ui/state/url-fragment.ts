/**
 * Converts what the UI shows to and from a URL fragment, such as
 * `#q={app="shop"}&from=now-1h&to=now`. A fragment is part of a copied link, but proxies never see
 * it.
 */
import { isValidRange, LAST_HOUR, normalizeBound, type TimeRange } from "./time-range.ts";

export const SCREENS = ["overview", "search", "alerts", "storage", "deletes", "server"] as const;
export type Screen = (typeof SCREENS)[number];

export interface Column {
  readonly name: string;
  /** The width in characters. */
  readonly width: number;
}

export const COLUMN_WIDTH = 16;

export interface View {
  readonly screen: Screen;
  /** The text of the search box: LogQL, search terms, or both. */
  readonly query: string;
  readonly range: TimeRange;
  /** Labels and fields that have a column each. */
  readonly columns: readonly Column[];
  readonly isWrapped: boolean;
  readonly oldestFirst: boolean;
  /** The highlighted line: its timestamp and a hash of its text. */
  readonly line: string;
  readonly tenant: string;
  /** Seconds between bars or points; 0 is automatic. */
  readonly step: number;
  /** The label that groups the overview or the histogram; "" for the default. */
  readonly by: string;
  /** The numeric field that is charted, such as `took_ms` or `duration(took)`; "" for none. */
  readonly chart: string;
  /** The label or field that groups that chart; "" for none. */
  readonly chartBy: string;
}

export function parseFragment(hash: string): View {
  // URLSearchParams would read the `+` in a query such as `{a=~".+"}` as a space.
  const params = new URLSearchParams(hash.replace(/^#/, "").replaceAll("+", "%2B"));
  const text = (name: string) => params.get(name) ?? "";
  const labelName = (name: string) => (/^\w+$/.test(text(name)) ? text(name) : "");
  const range = { from: normalizeBound(text("from")), to: normalizeBound(text("to") || "now") };
  const screen = SCREENS.find((item) => item === text("screen"));
  return {
    screen: screen ?? defaultScreen(text("q")),
    step: Number(text("step")) || 0,
    by: labelName("by"),
    chart: /^(\w+|(duration|bytes)\(\w+\))$/.test(text("chart")) ? text("chart") : "",
    chartBy: labelName("chart_by"),
    query: text("q"),
    range: isValidRange(range) ? range : LAST_HOUR,
    columns: text("cols")
      .split(",")
      .filter((name) => name !== "")
      .map(parseColumn),
    isWrapped: text("wrap") === "1",
    oldestFirst: text("order") === "oldest",
    line: /^\d+-[\da-f]+$/.test(text("line")) ? text("line") : "",
    tenant: isTenant(text("tenant")) ? text("tenant") : "",
  };
}

export function formatFragment(view: View): string {
  const parameters: [name: string, value: string, isIncluded: boolean][] = [
    ["screen", view.screen, view.screen !== defaultScreen(view.query)],
    ["tenant", view.tenant, view.tenant !== ""],
    ["q", view.query, view.query !== ""],
    ["from", view.range.from, true],
    ["to", view.range.to, true],
    ["cols", view.columns.map(formatColumn).join(","), view.columns.length > 0],
    ["step", String(view.step), view.step > 0],
    ["by", view.by, view.by !== ""],
    ["chart", view.chart, view.chart !== ""],
    ["chart_by", view.chartBy, view.chart !== "" && view.chartBy !== ""],
    ["wrap", "1", view.isWrapped],
    ["order", "oldest", view.oldestFirst],
    ["line", view.line, view.line !== ""],
  ];
  return `#${parameters
    .filter(([, , isIncluded]) => isIncluded)
    .map(([name, value]) => `${name}=${encodeValue(value)}`)
    .join("&")}`;
}

function defaultScreen(query: string): Screen {
  return query === "" ? "overview" : "search";
}

/**
 * Accepts one or several tenant ids. It is strict because they go into headers and shell commands.
 */
export function isTenant(text: string): boolean {
  return /^[\w!.*'()|-]+$/.test(text);
}

/** Parses a column name with an optional width, such as `user` or `msg:40`. */
function parseColumn(text: string): Column {
  const [, name = text, width = COLUMN_WIDTH] = /^(.+):(\d{1,3})$/.exec(text) ?? [];
  return { name, width: Number(width) };
}

function formatColumn({ name, width }: Column): string {
  return width === COLUMN_WIDTH ? name : `${name}:${width}`;
}

/** Leaves `{}=,:` unescaped for readability; browsers and mail clients preserve them. */
function encodeValue(text: string): string {
  return encodeURIComponent(text.toWellFormed()).replace(/%(7B|7D|3D|2C|3A)/g, decodeURIComponent);
}

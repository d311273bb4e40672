/**
 * What is shown, as it stands in the address behind `#`: no proxy sees that part, and a copy of it shows the same.
 * `#q={app="shop"}&from=now-1h&to=now`
 */
import { isRange, LAST_HOUR, type TimeRange } from "./time-range.ts";

export const SCREENS = ["overview", "search", "alerts", "storage", "deletes", "server"] as const;
export type Screen = (typeof SCREENS)[number];

export interface Column {
  readonly name: string;
  /** Characters. */
  readonly width: number;
}

export const COLUMN_WIDTH = 16;

export interface View {
  readonly screen: Screen;
  readonly query: string;
  readonly range: TimeRange;
  /** Labels and fields that have a column each. */
  readonly columns: readonly Column[];
  readonly isWrapped: boolean;
  readonly oldestFirst: boolean;
  /** A line that is marked: its moment, and a hash of its text. */
  readonly line: string;
  readonly tenant: string;
  /** Seconds between bars or points; 0 is automatic. */
  readonly step: number;
  /** The label that groups the overview or the histogram; "" for the default. */
  readonly by: string;
}

export function readAddress(hash: string): View {
  const given = new URLSearchParams(hash.replace(/^#/, "").replaceAll("+", "%2B"));
  const text = (name: string) => given.get(name) ?? "";
  const range = { from: text("from"), to: text("to") };
  const screen = SCREENS.find((each) => each === text("screen"));
  return {
    screen: screen ?? defaultScreen(text("q")),
    step: Number(text("step")) || 0,
    by: /^\w+$/.test(text("by")) ? text("by") : "",
    query: text("q"),
    range: isRange(range) ? range : LAST_HOUR,
    columns: text("cols")
      .split(",")
      .filter((name) => name !== "")
      .map(readColumn),
    isWrapped: text("wrap") === "1",
    oldestFirst: text("order") === "oldest",
    line: /^\d+-[\da-f]+$/.test(text("line")) ? text("line") : "",
    tenant: isTenant(text("tenant")) ? text("tenant") : "",
  };
}

export function printAddress(view: View): string {
  const parts: [name: string, value: string, isSaid: boolean][] = [
    ["screen", view.screen, view.screen !== defaultScreen(view.query)],
    ["tenant", view.tenant, view.tenant !== ""],
    ["q", view.query, view.query !== ""],
    ["from", view.range.from, true],
    ["to", view.range.to, true],
    ["cols", view.columns.map(printColumn).join(","), view.columns.length > 0],
    ["step", String(view.step), view.step > 0],
    ["by", view.by, view.by !== ""],
    ["wrap", "1", view.isWrapped],
    ["order", "oldest", view.oldestFirst],
    ["line", view.line, view.line !== ""],
  ];
  return `#${parts
    .filter(([, , isSaid]) => isSaid)
    .map(([name, value]) => `${name}=${escaped(value)}`)
    .join("&")}`;
}

function defaultScreen(query: string): Screen {
  return query === "" ? "overview" : "search";
}

/** One name or several. It goes into headers, and into commands that people copy. */
export function isTenant(text: string): boolean {
  return /^[\w!.*'()|-]+$/.test(text);
}

/** `user`, `msg:40` */
function readColumn(text: string): Column {
  const [, name = text, width = COLUMN_WIDTH] = /^(.+):(\d{1,3})$/.exec(text) ?? [];
  return { name, width: Number(width) };
}

function printColumn({ name, width }: Column): string {
  return width === COLUMN_WIDTH ? name : `${name}:${width}`;
}

/** Browsers and mail programs leave these as they are, so the query stays readable. */
function escaped(text: string): string {
  return encodeURIComponent(text.toWellFormed()).replace(/%(7B|7D|3D|2C|3A)/g, decodeURIComponent);
}

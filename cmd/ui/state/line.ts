/** The web UI's representation of a log line. */
import type { Level } from "../text/level.ts";

export type LabelMap = Readonly<Record<string, string>>;

export interface LineLabels {
  /** The indexed stream labels. */
  readonly stream: LabelMap;
  readonly metadata: LabelMap;
  /** The labels that the query's parser stages extracted. */
  readonly parsed: LabelMap;
}

export interface Line {
  /** The Unix timestamp in nanoseconds, as a decimal string. */
  readonly time: string;
  readonly text: string;
  readonly labels: LineLabels;
  readonly level: Level;
  /** Set on a marker that the user inserted into a tail; it exists only in the browser. */
  readonly isMark?: true;
  /** Set on a stack trace that the browser has folded: its stored lines, oldest first. */
  readonly parts?: readonly Line[];
}

export function compareByTime({ time: a }: Line, { time: b }: Line): number {
  // Of two decimal strings, the longer is the larger number.
  if (a.length !== b.length) return a.length - b.length;
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

export function lineTimeMs({ time }: Line): number {
  return Number(time.slice(0, -6));
}

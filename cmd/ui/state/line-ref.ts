/**
 * Identifies a line in a link by its nanosecond timestamp and the API's `line_hash`:
 * `1797606067125000000-9f3a01c2`.
 */
import { fnv1 } from "../../../core/lib/bytes/fnv1.ts";
import type { Line } from "./line.ts";

export interface LineRef {
  readonly time: string;
  /** "" stands for any line with the timestamp. */
  readonly hash: string;
}

export function toLineRef({ time, text, parts }: Pick<Line, "time" | "text" | "parts">): LineRef {
  const hash = fnv1(new TextEncoder().encode(parts?.[0]?.text ?? text));
  return { time, hash: hash.toString(16).padStart(8, "0") };
}

export function formatLineRef({ time, hash }: LineRef): string {
  return `${time}-${hash}`;
}

export function parseLineRef(text: string): LineRef | undefined {
  const [time, hash] = text.split("-");
  return time && hash ? { time, hash } : undefined;
}

export function matchesLineRef({ time, hash }: LineRef, line: Line): boolean {
  return line.time === time && (hash === "" || toLineRef(line).hash === hash);
}

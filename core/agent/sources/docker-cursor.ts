/**
 * A position in a container's log. Docker can only resume at a time, and times do not order a log:
 * lines may share one, stdout and stderr overtake each other, and a long line has the time of its
 * first part. So reading resumes a little early, and each stream skips what it has had.
 */

import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import type { Position } from "../positions.ts";
import type { DockerLine } from "./docker-logs.ts";

export const SECOND_NS = 1_000_000_000n;

/** The time of a stream's last line, and how many of its lines had that time. */
interface LastLine {
  readonly time: bigint;
  readonly count: bigint;
}

export interface DockerCursor extends Readonly<Record<DockerLine["stream"], LastLine>> {
  /** No unread line is earlier. */
  readonly sinceNs: bigint;
}

const NO_LINE: LastLine = { time: 0n, count: 0n };

export function cursorAt(sinceNs: bigint): DockerCursor {
  return { sinceNs, stdout: NO_LINE, stderr: NO_LINE };
}

/** `unfinishedNs` is the time of the other stream's line, if only a part of it has arrived. */
export function advanceCursor(
  cursor: DockerCursor,
  stream: DockerLine["stream"],
  time: bigint,
  unfinishedNs = time,
): DockerCursor {
  const last = cursor[stream];
  return {
    ...cursor,
    sinceNs: minBigInt(maxBigInt(cursor.sinceNs, time - SECOND_NS), minBigInt(time, unfinishedNs)),
    [stream]: { time, count: time === last.time ? last.count + 1n : 1n },
  };
}

/** The first time after all lines that were read. */
export function findEndNs({ sinceNs, stdout, stderr }: DockerCursor): bigint {
  return stdout.count + stderr.count === 0n ? sinceNs : maxBigInt(stdout.time, stderr.time) + 1n;
}

/** Returns a filter for the lines of one response that starts at `cursor.sinceNs`. */
export function createUnreadFilter(cursor: DockerCursor): (line: DockerLine) => boolean {
  const toSkip = { stdout: cursor.stdout.count, stderr: cursor.stderr.count };
  return ({ stream, time }) => {
    if (time === undefined || toSkip[stream] === 0n) return true;
    const isUnread = time > cursor[stream].time;
    if (isUnread) toSkip[stream] = 0n;
    else if (time === cursor[stream].time) toSkip[stream]--;
    return isUnread;
  };
}

/**
 * Returns a filter for a followed response of a daemon before Docker 24, which takes a rotation for a
 * truncation and sends the start of the new file twice. A stream's times otherwise only go back with
 * the clock, and then its last line lies in the future.
 */
export function createRepeatFilter(): (line: DockerLine, nowNs: bigint) => boolean {
  const lastLines: Partial<Record<DockerLine["stream"], DockerLine>> = {};
  return (line, nowNs) => {
    const { time: lastNs = 0n, text } = lastLines[line.stream] ?? {};
    if (line.time === undefined) return false;
    if (line.time === lastNs ? line.text === text : line.time < lastNs && lastNs <= nowNs)
      return true;
    lastLines[line.stream] = line;
    return false;
  };
}

/** Promtail's offset is in whole seconds, so `mark` stores the rest. */
export function toPosition(cursor: DockerCursor): Position {
  const { sinceNs, stdout, stderr } = cursor;
  return {
    offset: String(findEndNs(cursor) / SECOND_NS),
    mark: [sinceNs, stdout.time, stdout.count, stderr.time, stderr.count].join(" "),
  };
}

/** A mark may also be a single time, and a position from promtail has none. */
export function parseCursor(position: Position | undefined): DockerCursor | undefined {
  const text = position?.mark || `${position?.offset}000000000`;
  if (!/^\d+( \d+)*$/.test(text)) return undefined;
  const numbers = text.split(" ").map(BigInt);
  const lastLine = (at: number) => ({ time: numbers[at] ?? 0n, count: numbers[at + 1] ?? 0n });
  return { sinceNs: numbers[0]!, stdout: lastLine(1), stderr: lastLine(3) };
}

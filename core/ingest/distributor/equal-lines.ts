/**
 * Keeps the equal lines of a push. Storage drops an entry whose timestamp, line and metadata equal
 * those of another, so each repeat is moved to the next free nanosecond. The result depends only on
 * the push, so a resent push gets the same timestamps and adds nothing.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { StepCounter, type Steps } from "../../lib/concurrency/steps.ts";
import { EMPTY_BLOCK } from "../../model/block.ts";
import { assert } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { type RowRange, rangeOf } from "../../model/row-range.ts";
import { sameLine, separateDuplicates } from "../../storage/chunk/deduplicate.ts";
import { concatenate } from "../../storage/chunk/merge.ts";
import type { PlainPush } from "../codec/push-kernel.ts";

/** Returns each stream once, with its repeats moved. It changes timestamps in place. */
export function* keepEqualLines(pushed: readonly PushStream[]): Steps<readonly PushStream[]> {
  const streams = yield* joinListings(pushed);
  const counter = new StepCounter();
  for (const stream of streams) {
    const range = rangeOf(stream);
    if (mayHaveRepeats(range)) yield* separateDuplicates(stream.rows);
    if (counter.endsStep(range.end - range.first)) yield;
  }
  return streams;
}

/** Returns false only if `keepEqualLines` would change nothing. */
export function mayHaveEqualLines({ streams, hasTies }: PlainPush): boolean {
  return repeatsStream(streams) || (hasTies && streams.some(mayHaveRepeats));
}

function repeatsStream(pushed: readonly PushStream[]): boolean {
  if (pushed.length < 2) return false;
  const labelTexts = new Set<string>();
  for (const { labelText } of pushed) labelTexts.add(labelText);
  return labelTexts.size < pushed.length;
}

/** Joins the rows of a stream that is listed several times. Some clients list it for each line. */
function* joinListings(pushed: readonly PushStream[]): Steps<readonly PushStream[]> {
  if (!repeatsStream(pushed)) return pushed;
  const listingsByLabels = new Map<string, PushStream[]>();
  for (const stream of pushed) {
    const listings = listingsByLabels.get(stream.labelText);
    if (listings === undefined) listingsByLabels.set(stream.labelText, [stream]);
    else listings.push(stream);
  }
  const joined: PushStream[] = [];
  const counter = new StepCounter();
  for (const listings of listingsByLabels.values()) {
    const first = listings[0]!;
    if (listings.length === 1) {
      joined.push(first);
      continue;
    }
    const { text } = first.rows;
    const columns = [];
    for (const { rows } of listings) {
      assert(rows.text === text, "the streams of a push must share one text buffer");
      // Without its text, a block keeps its offsets and no line is copied.
      columns.push({ ...rows, text: EMPTY_BLOCK.text });
      if (counter.endsStep(rows.rows)) yield;
    }
    const rows = { ...concatenate(columns), text, scattered: true };
    joined.push({ labels: first.labels, labelText: first.labelText, rows });
  }
  return joined;
}

/** Beyond this many lines of one timestamp, hashing them is cheaper than comparing each pair. */
const MAX_COMPARED_LINES = 16;
const MAX_SORTED_LINES = 32_768;

/** Rules out most streams: those in time order with few lines per timestamp, or without equal times. */
function mayHaveRepeats({ batch, first, end }: RowRange): boolean {
  if (end - first < 2) return false;
  const { lanes } = getViews(batch);
  let tieStart = first;
  for (let row = first + 1; row < end; row++) {
    const order = compareTimes(lanes, row, lanes, row - 1);
    if (order > 0) tieStart = row;
    else if (order < 0) return hasEqualTimes(batch.times.slice(first, end));
    else if (row - tieStart > MAX_COMPARED_LINES) return true;
    for (let other = tieStart; other < row; other++)
      if (sameLine(batch, row, batch, other)) return true;
  }
  return false;
}

function hasEqualTimes(times: BigInt64Array): boolean {
  // Sorting a long stream would not yield.
  if (times.length > MAX_SORTED_LINES) return true;
  const lanes = toLanes(times.sort());
  for (let row = 1; row < times.length; row++)
    if (compareTimes(lanes, row, lanes, row - 1) === 0) return true;
  return false;
}

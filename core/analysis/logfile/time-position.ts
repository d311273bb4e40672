/**
 * Infers where the timestamp is in a log of unknown format. Every date in the sample lines votes
 * for its position, and the most common plausible position wins.
 */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { DateParser, type DateParserOptions } from "./date-parser.ts";
import { findInJson, type TryParseTimestamp } from "./time-fields.ts";

/**
 * Where a timestamp starts. A string is the fixed ASCII text just before it, such as a field name.
 * A number is the count of words before it.
 */
export type TimePosition = string | number;

const SPACE = 0x20;
const OPEN_BRACE = 0x7b;
const TEXT_SEARCH_BYTES = 256;
const JSON_SEARCH_BYTES = 8192;
/** How much of the text before a date is examined, for example for a field name. */
const CONTEXT_BYTES = 48;
/**
 * Matches the last one to four characters, if they are tabs or printable ASCII other than digits.
 */
const TRAILING_NON_DIGITS = /[\t -/:-~]{1,4}$/;
/** Matches a final `"name":` or `name=`, with an optional opening quote. */
const TRAILING_FIELD_NAME = /(?:"[\w@.$-]+" ?: ?|[\w.-]+=)"?$/;
/** A bare number is accepted as a Unix time only if its field name matches this pattern. */
const TIME_NAME = /[tT]ime|TIME|[dD]ate|[cC]reated|(?:_at|At|_ts)\W/;
/** Matches text that introduces some other date than the line's timestamp, such as an expiry. */
const OTHER_DATE = /(?:expir|until|birth|deadline|valid|since|\bdue)[a-z_]*(?: at| on)?\W*$/i;

/**
 * Returns the position at which more than half of the lines have a full timestamp, roughly in
 * order and not in the future. A date that fails these tests is part of a message.
 */
export function learnTimePosition(
  lines: readonly Uint8Array[],
  options: DateParserOptions,
): TimePosition | undefined {
  const date = new DateParser(options);
  const votes = new Map<TimePosition, number[]>();
  const unindented = lines.filter((line) => line[0]! > SPACE);
  for (const line of unindented) {
    for (const [position, seconds] of findCandidates(line, date)) {
      if (seconds > options.referenceSeconds + DAY_SECONDS) continue;
      if (!votes.has(position)) votes.set(position, []);
      votes.get(position)!.push(seconds);
    }
  }
  const ranked = Array.from(votes, ([position, times]) => ({ position, times }))
    .filter(({ times }) => times.length > unindented.length / 2 && isRoughlyOrdered(times))
    .sort((a, b) => b.times.length - a.times.length);
  // A nested date more often belongs to something that the event is about.
  const isTopLevel = ({ position }: { position: TimePosition }) =>
    unindented.some((line) =>
      findInJson(
        line,
        0,
        line.length,
        () => true,
        (text, start, end) => fromUtf8(text, start, end) === getFieldName(position),
      ),
    );
  return (ranked.find(isTopLevel) ?? ranked[0])?.position;
}

/** Returns the name of the JSON or logfmt field at a position, if it is in one. */
export function getFieldName(position: TimePosition | undefined): string | undefined {
  return typeof position === "string" ? /([\w@.$-]+)(?:" ?:|=)/.exec(position)?.[1] : undefined;
}

/** Passes the text at a position to `accept`. */
export function findAtPosition(
  text: Uint8Array,
  start: number,
  end: number,
  position: TimePosition,
  accept: TryParseTimestamp,
): boolean {
  if (text[start]! <= SPACE) return false;
  if (typeof position === "number") return accept(text, skipWords(text, start, end, position), end);
  for (let offset = start; offset + position.length < end; offset++) {
    let matchedLength = 0;
    while (
      matchedLength < position.length &&
      text[offset + matchedLength] === position.charCodeAt(matchedLength)
    )
      matchedLength++;
    if (matchedLength === position.length && accept(text, offset + matchedLength, end)) return true;
  }
  return false;
}

/** Returns the candidate positions in a line, each with the Unix seconds found there. */
function findCandidates(line: Uint8Array, date: DateParser): Map<TimePosition, number> {
  const candidates = new Map<TimePosition, number>();
  const isJson = line[0] === OPEN_BRACE;
  const stop = Math.min(line.length, isJson ? JSON_SEARCH_BYTES : TEXT_SEARCH_BYTES);
  let words = 0;
  for (let offset = 1; offset < stop; offset++) {
    if (line[offset - 1]! <= SPACE && line[offset]! > SPACE) words++;
    if (isAlphanumeric(line[offset - 1]!) || !date.read(line, offset, line.length)) continue;
    const before = fromUtf8(line, Math.max(0, offset - CONTEXT_BYTES), offset);
    const field = TRAILING_FIELD_NAME.exec(before)?.[0];
    // A written date must include its year and its seconds.
    const isCompleteTimestamp =
      date.shape === "epoch"
        ? TIME_NAME.test(field ?? "")
        : date.cycle === undefined && /:\d\d:\d\d/.test(fromUtf8(line, offset, date.end));
    if (!isCompleteTimestamp || OTHER_DATE.test(before) || (isJson && field === undefined))
      continue;
    if (field === undefined && skipWords(line, 0, line.length, words) === offset)
      candidates.set(words, date.seconds);
    // Whitespace alone does not identify a position.
    const anchor = field ?? TRAILING_NON_DIGITS.exec(before)?.[0];
    if (anchor?.trim() && !candidates.has(anchor)) candidates.set(anchor, date.seconds);
  }
  return candidates;
}

/** Returns the offset after `count` words and any brackets or quotes that open the next word. */
function skipWords(text: Uint8Array, start: number, end: number, count: number): number {
  let offset = start;
  for (let word = 0; word < count; word++) {
    while (offset < end && text[offset]! > SPACE) offset++;
    while (offset < end && text[offset]! <= SPACE) offset++;
  }
  while (offset < end && text[offset]! > SPACE && !isAlphanumeric(text[offset]!)) offset++;
  return offset;
}

/**
 * Whether times mostly ascend or mostly descend. Jumps of up to an hour are ignored, because
 * requests are often logged on completion with their start time.
 */
function isRoughlyOrdered(times: readonly number[]): boolean {
  const steps = times.slice(1).map((time, index) => time - times[index]!);
  const forward = steps.filter((step) => step > 3600).length;
  const backward = steps.filter((step) => step < -3600).length;
  return Math.min(forward, backward) <= steps.length / 10;
}

function isAlphanumeric(byte: number): boolean {
  return isDigit(byte) || isLetter(byte);
}

/**
 * Answers of queries as Loki's JSON, in pieces: an answer of many lines
 * is never one string of its whole size.
 */
import { formatFloat } from "../../lib/go/float.ts";
import {
  escapeHtmlInJson,
  jsonLabels,
  jsonStreamLabels,
  quoteJson,
} from "../../lib/go/json-text.ts";
import type { Labels } from "../../model/labels.ts";
import type { MatrixSeries, QueryResult, ResultEntry, ResultStream } from "../../model/result.ts";
import { streamLabels } from "../../model/result.ts";
import type { Direction, QueryOutput } from "../../ports/query-service.ts";
import { jsonStats } from "./stats-json.ts";
import { warningsMember } from "./warnings.ts";

/** Characters that a piece has at least, but for the last one. */
const PIECE_CHARS = 256 * 1024;
const PART_CHARS = PIECE_CHARS / 8;

export interface EncodeOptions {
  /** `X-Loki-Response-Encoding-Flags: categorize-labels`: say where each label came from. */
  readonly categorize?: boolean;
  /** In which the lines of each stream are, unless the query put them into another order. */
  readonly direction?: Direction;
}

/** `{"status":"success","data":{"resultType":…,"result":[…],"stats":{…}}}` */
export function* encodeAnswer(
  { result, stats, warnings, cursor }: QueryOutput,
  options: EncodeOptions = {},
): Generator<string> {
  const warned = warnings.length === 0 ? "" : `${warningsMember(warnings)},`;
  const flags =
    options.categorize && result.kind === "streams" ? `"encodingFlags":["categorize-labels"],` : "";
  let piece = `{"status":"success",${warned}"data":{"resultType":"${result.kind}",${flags}"result":`;
  for (const part of encodeResult(result, options)) {
    piece += part;
    if (piece.length < PIECE_CHARS) continue;
    yield piece;
    piece = "";
  }
  const end = result.kind === "streams" ? "\n" : "";
  const rest = cursor === undefined ? "" : `,"cursor":${quoteJson(cursor)}`;
  yield `${piece},"stats":${jsonStats(stats, entriesOf(result), warnings)}${rest}}}${end}`;
}

function* encodeResult(result: QueryResult, options: EncodeOptions): Generator<string> {
  switch (result.kind) {
    case "streams": {
      const streams = options.categorize
        ? categorized(result.streams, options.direction ?? "backward")
        : result.streams;
      yield* list(streams, (stream) => encodeStream(stream, options));
      return;
    }
    case "matrix":
      yield* list(result.series, encodeSeries);
      return;
    case "vector":
      yield* list(result.samples, ({ labels, timeMs, value }) => [
        `{"metric":${jsonLabels(labels)},"value":${point(timeMs, value)}}`,
      ]);
      return;
    case "scalar":
      // Loki prints this time in milliseconds, and only this one.
      yield `[${formatFloat(result.timeMs)},"${formatFloat(result.value)}"]`;
  }
}

function* list<T>(items: readonly T[], encode: (item: T) => Iterable<string>): Generator<string> {
  yield "[";
  for (const [index, item] of items.entries()) {
    if (index > 0) yield ",";
    yield* encode(item);
  }
  yield "]";
}

function* encodeStream(stream: ResultStream, options: EncodeOptions): Generator<string> {
  yield `{"stream":${jsonStreamLabels(stream.labels)},"values":[`;
  const { entries } = stream;
  for (let first = 0; first < entries.length; ) {
    if (first > 0) yield ",";
    const part = (options.categorize ? categorizedPart : plainPart)(entries, first);
    first += part.count;
    yield part.text;
  }
  yield "]}";
}

/** Entries with commas between them, of about `PART_CHARS` characters. */
interface Part {
  readonly text: string;
  readonly count: number;
}

/** The runtime writes many in one call sooner than each by itself. */
function plainPart(entries: readonly ResultEntry[], first: number): Part {
  const pairs: string[][] = [];
  for (let at = first, chars = 0; at < entries.length && chars < PART_CHARS; at++) {
    const { time, line } = entries[at]!;
    const digits = `${time}`;
    pairs.push([digits, line]);
    chars += digits.length + line.length;
  }
  return { text: escapeHtmlInJson(JSON.stringify(pairs)).slice(1, -1), count: pairs.length };
}

/** Measured as written: labels may be far longer than their line. */
function categorizedPart(entries: readonly ResultEntry[], first: number): Part {
  let text = "";
  let at = first;
  for (; at < entries.length && text.length < PART_CHARS; at++)
    text += `${at === first ? "" : ","}${encodeEntry(entries[at]!, { categorize: true })}`;
  return { text, count: at - first };
}

/** `["<ns>","line"]`, and with categories the labels of the entry's own. */
export function encodeEntry(entry: ResultEntry, { categorize }: EncodeOptions): string {
  const pair = `["${entry.time}",${quoteJson(entry.line)}`;
  return categorize ? `${pair},${encodeCategories(entry)}]` : `${pair}]`;
}

function encodeCategories({ metadata = [], parsed = [] }: ResultEntry): string {
  const members: string[] = [];
  if (metadata.length > 0) members.push(`"structuredMetadata":${jsonStreamLabels(metadata)}`);
  if (parsed.length > 0) members.push(`"parsed":${jsonStreamLabels(parsed)}`);
  return `{${members.join(",")}}`;
}

/** The entries again, by the labels of their streams alone; the streams in the order of their first coming. */
function categorized(
  streams: readonly ResultStream[],
  direction: Direction,
): readonly ResultStream[] {
  const groups = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
  for (const { labels, entries } of streams) {
    for (const entry of entries) {
      const own = streamLabels(labels, entry);
      const key = jsonStreamLabels(own);
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { labels: own, entries: [entry] });
      else group.entries.push(entry);
    }
  }
  const sign = direction === "forward" ? 1 : -1;
  const compare = (a: ResultEntry, b: ResultEntry) =>
    a.time === b.time ? 0 : a.time < b.time ? -sign : sign;
  // Lines that the query sorted stay as they are.
  const inOrder = streams.every(({ entries }) =>
    entries.every((entry, index) => index === 0 || compare(entries[index - 1]!, entry) <= 0),
  );
  if (inOrder) for (const { entries } of groups.values()) entries.sort(compare);
  return [...groups.values()];
}

function* encodeSeries({ labels, times, values }: MatrixSeries): Generator<string> {
  const points = times.map((timeMs, index) => point(timeMs, values[index]!));
  yield `{"metric":${jsonLabels(labels)},"values":[${points.join(",")}]}`;
}

/** `[1795410000.5,"2"]`: seconds as a number, the value as text without an exponent. */
function point(timeMs: number, value: number): string {
  return `[${formatFloat(timeMs / 1000)},"${formatFloat(value)}"]`;
}

/** Lines, samples of a matrix, or elements of a vector. */
export function entriesOf(result: QueryResult): number {
  switch (result.kind) {
    case "streams":
      return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
    case "matrix":
      return result.series.reduce((sum, { values }) => sum + values.length, 0);
    case "vector":
      return result.samples.length;
    case "scalar":
      return 0;
  }
}

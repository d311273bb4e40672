/**
 * Encodes query responses as Loki's JSON. Output is yielded in pieces, so a large response is never
 * one string.
 */
import { formatFloat } from "../../lib/go/float.ts";
import { jsonLabels, jsonStreamLabels, quoteJson, toGoJson } from "../../lib/go/json-text.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import {
  type MatrixSeries,
  type QueryResult,
  type ResultEntry,
  type ResultStream,
  type StreamsResult,
  streamLabels,
} from "../../model/result.ts";
import { printNanos } from "../../model/time.ts";
import type { Direction, QueryOutput } from "../../ports/query-service.ts";
import { encodeQueryStats } from "./stats-json.ts";
import { warningsMember } from "./warnings.ts";

/** The minimum length of every piece but the last. */
const PIECE_CHARS = 256 * 1024;
/** The approximate length of one batch of entries. */
const BATCH_CHARS = PIECE_CHARS / 8;

export interface EncodeOptions {
  /** `X-Loki-Response-Encoding-Flags: categorize-labels`: say where each label came from. */
  readonly categorize?: boolean;
  /** The order of each stream's lines, unless the query sorted them differently. */
  readonly direction?: Direction;
}

/** Encodes `{"status":"success","data":{"resultType":…,"result":[…],"stats":{…}}}`. */
export function* encodeQueryResponse(
  { result, stats, warnings, cursor }: QueryOutput,
  options: EncodeOptions = {},
): Generator<string> {
  const warningsJson = warnings.length === 0 ? "" : `${warningsMember(warnings)},`;
  const flags =
    options.categorize && result.kind === "streams" ? `"encodingFlags":["categorize-labels"],` : "";
  let piece = `{"status":"success",${warningsJson}"data":{"resultType":"${result.kind}",${flags}"result":`;
  for (const fragment of encodeResult(result, options)) {
    piece += fragment;
    if (piece.length >= PIECE_CHARS) {
      yield piece;
      piece = "";
    }
  }
  // As in Loki, only log results end with a newline.
  const end = result.kind === "streams" ? "\n" : "";
  const cursorJson = cursor === undefined ? "" : `,"cursor":${quoteJson(cursor)}`;
  const statsJson = encodeQueryStats(stats, countResultEntries(result), warnings);
  yield `${piece},"stats":${statsJson}${cursorJson}}}${end}`;
}

function* encodeResult(result: QueryResult, options: EncodeOptions): Generator<string> {
  switch (result.kind) {
    case "streams": {
      const streams = options.categorize
        ? regroupByStream(result.streams, options.direction ?? "backward")
        : result.streams;
      yield* encodeStreams(streams, options);
      return;
    }
    case "matrix": {
      const pointPrefixes = new Map<number, string>();
      yield* encodeArray(result.series, (series) => [encodeSeries(series, pointPrefixes)]);
      return;
    }
    case "vector":
      yield* encodeArray(result.samples, ({ labels, timeMs, value }) => [
        `{"metric":${jsonLabels(labels)},"value":${encodePoint(timeMs, value)}}`,
      ]);
      return;
    case "scalar":
      // Loki prints a scalar's timestamp in milliseconds, unlike those of other samples.
      yield `[${formatFloat(result.timeMs)},"${formatFloat(result.value)}"]`;
  }
}

function* encodeArray<T>(
  items: readonly T[],
  encode: (item: T) => Iterable<string>,
): Generator<string> {
  yield "[";
  for (const [index, item] of items.entries()) {
    if (index > 0) yield ",";
    yield* encode(item);
  }
  yield "]";
}

/**
 * Encodes the array of streams. The work per stream is kept small, because structured metadata
 * often gives each line a stream of its own.
 */
function* encodeStreams(
  streams: readonly ResultStream[],
  { categorize }: EncodeOptions,
): Generator<string> {
  const encodeBatch = categorize ? createCategorizedEncoder() : encodePlainBatch;
  const encodeLabels = createStreamLabelEncoder();
  let text = "[";
  let separator = "";
  for (const { labels, entries } of streams) {
    text += `${separator}{"stream":${encodeLabels(labels)},"values":[`;
    separator = ",";
    for (let first = 0; first < entries.length;) {
      const batch = encodeBatch(entries, first);
      text += first > 0 ? `,${batch.text}` : batch.text;
      first += batch.count;
      if (text.length < BATCH_CHARS) continue;
      yield text;
      text = "";
    }
    text += "]}";
  }
  yield `${text}]`;
}

/** Works like `jsonStreamLabels`, but reuses the text of the labels that the last stream had too. */
function createStreamLabelEncoder(): (labels: Labels) => string {
  let previous: Labels = [];
  // The text before each value, the value, and finally the end. One `join` copies them all.
  const parts: string[] = [];
  return (labels) => {
    if (labels.length === 0) return "{}";
    if (labels.length !== previous.length) parts.length = 2 * labels.length;
    for (let index = 0; index < labels.length; index++) {
      const label = labels[index]!;
      const earlier = index < previous.length ? previous[index] : undefined;
      if (label === earlier) continue;
      if (label[0] !== earlier?.[0])
        parts[2 * index] = `${index === 0 ? "{" : '",'}${JSON.stringify(label[0])}:"`;
      const value = label[1];
      parts[2 * index + 1] = MAY_NEED_ESCAPE.test(value)
        ? JSON.stringify(value).slice(1, -1)
        : value;
    }
    parts[2 * labels.length] = '"}';
    previous = labels;
    return parts.join("");
  };
}

const MAY_NEED_ESCAPE = /["\\\x00-\x1f\ud800-\udfff]/;

/** A batch of encoded entries, separated by commas. */
interface EncodedBatch {
  readonly text: string;
  readonly count: number;
}

/**
 * Encodes one batch, starting at index `first`. One `JSON.stringify` call for many entries is
 * faster than one call each.
 */
function encodePlainBatch(entries: readonly ResultEntry[], first: number): EncodedBatch {
  const pairs: string[][] = [];
  for (let index = first, chars = 0; index < entries.length && chars < BATCH_CHARS; index++) {
    const { time, line } = entries[index]!;
    const digits = `${time}`;
    pairs.push([digits, line]);
    chars += digits.length + line.length;
  }
  // The slice removes the outer brackets, because all batches of a stream go into one array.
  return { text: toGoJson(pairs).slice(1, -1), count: pairs.length };
}

/**
 * Returns a function that encodes one batch with each entry's own labels. The batch is limited by its
 * encoded length, because labels may be far longer than their line.
 */
function createCategorizedEncoder() {
  const encoders = { metadata: createStreamLabelEncoder(), parsed: createStreamLabelEncoder() };
  return (entries: readonly ResultEntry[], first: number): EncodedBatch => {
    let text = "";
    let index = first;
    for (; index < entries.length && text.length < BATCH_CHARS; index++)
      text += `${index === first ? "" : ","}${encodeEntry(entries[index]!, { categorize: true }, encoders)}`;
    return { text, count: index - first };
  };
}

const LABEL_ENCODERS = { metadata: jsonStreamLabels, parsed: jsonStreamLabels };

/** Encodes `["<ns>","line"]`, adding the entry's own labels if `categorize` is set. */
export function encodeEntry(
  { time, line, metadata = [], parsed = [] }: ResultEntry,
  { categorize }: EncodeOptions,
  encoders = LABEL_ENCODERS,
): string {
  const pair = `["${time}",${quoteJson(line)}`;
  if (!categorize) return `${pair}]`;
  const first = metadata.length > 0 ? `"structuredMetadata":${encoders.metadata(metadata)}` : "";
  const second = parsed.length > 0 ? `"parsed":${encoders.parsed(parsed)}` : "";
  return `${pair},{${first}${first && second ? "," : ""}${second}}]`;
}

/** Regroups entries by stream labels alone. Streams are in order of first appearance. */
function regroupByStream(
  streams: readonly ResultStream[],
  direction: Direction,
): readonly ResultStream[] {
  const groups = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
  for (const { labels, entries } of streams) {
    for (const entry of entries) {
      const baseLabels = streamLabels(labels, entry);
      const key = jsonStreamLabels(baseLabels);
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { labels: baseLabels, entries: [entry] });
      else group.entries.push(entry);
    }
  }
  const sign = direction === "forward" ? 1 : -1;
  const compare = (a: ResultEntry, b: ResultEntry) => {
    if (a.time === b.time) return 0;
    return a.time < b.time ? -sign : sign;
  };
  // Sort the merged entries by time, unless the query has sorted them by something else.
  const inOrder = streams.every(({ entries }) =>
    entries.every((entry, index) => index === 0 || compare(entries[index - 1]!, entry) <= 0),
  );
  if (inOrder) for (const { entries } of groups.values()) entries.sort(compare);
  return [...groups.values()];
}

/** Ends a point of a series that another point follows. */
const POINT_SEPARATOR = '"],';

/** The series of a result share their times, so `pointPrefixes` keeps the text for each time. */
function encodeSeries({ labels, times, values }: MatrixSeries, pointPrefixes: Map<number, string>) {
  if (times.length === 0) return `{"metric":${jsonLabels(labels)},"values":[]}`;
  // One `join` converts the numbers and builds the text, without a string for each point.
  const parts = new Array<string | number>(2 * times.length);
  for (let index = 0; index < times.length; index++) {
    const timeMs = times[index]!;
    const value = values[index]!;
    let prefix = pointPrefixes.get(timeMs);
    if (prefix === undefined) {
      prefix = `${POINT_SEPARATOR}[${formatFloat(timeMs / 1000)},"`;
      pointPrefixes.set(timeMs, prefix);
    }
    parts[2 * index] = index === 0 ? prefix.slice(POINT_SEPARATOR.length) : prefix;
    parts[2 * index + 1] = value > 0 && (value | 0) === value ? value | 0 : formatFloat(value);
  }
  return `{"metric":${jsonLabels(labels)},"values":[${parts.join("")}"]]}`;
}

/**
 * Encodes a sample as `[1795410000.5,"2"]`: the time in seconds, and the value as a string without
 * an exponent.
 */
function encodePoint(timeMs: number, value: number): string {
  return `[${formatFloat(timeMs / 1000)},"${formatFloat(value)}"]`;
}

/** Counts the lines of a log result, or the samples of a metric result. */
export function countResultEntries(result: QueryResult): number {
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

/**
 * Encodes a response of the legacy `/api/prom/query` route:
 * `{"streams":[{"labels":"{…}","entries":[{"ts":"…","line":"…"}]}],"stats":{…}}`.
 */
export function* encodeLegacyResponse(
  result: StreamsResult,
  { stats, warnings }: Pick<QueryOutput, "stats" | "warnings">,
): Generator<string> {
  let entries = 0;
  yield '{"streams":[';
  for (const [index, stream] of result.streams.entries()) {
    entries += stream.entries.length;
    const lines = stream.entries.map(({ time, line }) => encodeLegacyEntry(time, line));
    const labels = quoteJson(printLabels(stream.labels));
    yield `${index > 0 ? "," : ""}{"labels":${labels},"entries":[${lines.join(",")}]}`;
  }
  yield `],"stats":${encodeQueryStats(stats, entries, warnings)}}\n`;
}

export function encodeLegacyEntry(time: bigint, line: string): string {
  return `{"ts":"${printNanos(time)}","line":${quoteJson(line)}}`;
}

/**
 * Parses a streamed query response, which has one JSON record for each log line. A search can load
 * hundreds of thousands of lines, so records are cut apart as text rather than parsed whole: each
 * distinct label set is then parsed once, and shared by its lines.
 */
import { lineLevel } from "../../../core/lib/log-format/line-level.ts";
import { LEVEL_LABELS } from "../../../core/model/line-level.ts";
import { type Level, parseLevel } from "../text/level.ts";
import type { LabelMap, Line, LineLabels } from "./line.ts";

/** The metadata that follows the last line of a streamed response. */
export interface Trailer {
  readonly cursor?: string;
  readonly warnings?: readonly string[];
  readonly error?: string;
}

/**
 * Marks where the line text starts in a JSON record. The marker cannot occur elsewhere: a label
 * named `line` is never preceded by `},`, and quotes inside strings are escaped.
 */
const LINE_START = '},"line":"';
const TIME_START = ',"timestamp":"';
const MAX_CACHED_LABEL_SETS = 10_000;

/** Parses `{"labels":{…},"line":"…","timestamp":"…"}` records and the trailer after them. */
export class LineReader {
  /** Caches labels by their JSON text. */
  readonly #labels = new Map<string, LineLabels>();
  trailer: Trailer = {};

  /**
   * Parses one JSON record. A record that is not a log line is merged into `trailer`, and undefined
   * is returned.
   */
  read(json: string): Line | undefined {
    // The offset just after the marker's "}", or 0 if there is no marker.
    const labelsEnd = json.indexOf(LINE_START) + 1;
    if (labelsEnd === 0) {
      if (json !== "") this.trailer = { ...this.trailer, ...(JSON.parse(json) as Trailer) };
      return undefined;
    }
    const end = json.lastIndexOf(TIME_START);
    // The slice starts at the line's opening quote, so it is a complete JSON string.
    const line: string = JSON.parse(json.slice(labelsEnd + LINE_START.length - 2, end));
    // Drop the record's final `"}`.
    const timestamp = json.slice(end + TIME_START.length, -2);
    const labels = this.#parseLabels(json.slice(0, labelsEnd));
    return new LazyLevelLine(parseTimestamp(timestamp), line, labels);
  }

  /** `json` is the part of a record before the line, so it lacks the closing brace. */
  #parseLabels(json: string): LineLabels {
    let cached = this.#labels.get(json);
    if (cached === undefined) {
      const { labels, structuredMetadata, parsed } = JSON.parse(`${json}}`) as {
        labels: LabelMap;
        structuredMetadata?: LabelMap;
        parsed?: LabelMap;
      };
      cached = splitLabels(labels, structuredMetadata ?? {}, parsed ?? {});
      // Bound the cache, because parsed labels may be different on every line.
      if (this.#labels.size >= MAX_CACHED_LABEL_SETS) this.#labels.clear();
      this.#labels.set(json, cached);
    }
    return cached;
  }
}

/** `labels` includes the metadata and the parsed labels. */
function splitLabels(labels: LabelMap, metadata: LabelMap, parsed: LabelMap): LineLabels {
  const streamLabels = Object.entries(labels).filter(
    ([name]) => !Object.hasOwn(metadata, name) && !Object.hasOwn(parsed, name),
  );
  return { stream: Object.fromEntries(streamLabels), metadata, parsed };
}

/** A line whose log level is detected on first access, since most levels are never read. */
export class LazyLevelLine implements Line {
  readonly time: string;
  readonly text: string;
  readonly labels: LineLabels;
  #level: Level | undefined;

  constructor(time: string, text: string, labels: LineLabels) {
    this.time = time;
    this.text = text;
    this.labels = labels;
  }

  get level(): Level {
    const { metadata, parsed, stream } = this.labels;
    return (this.#level ??= detectLevel(this.text, metadata, parsed, stream));
  }
}

/** Caches the last second: lines arrive in time order, so most share it with the previous line. */
let cachedSecond = { second: "none", digits: "" };

/** Converts a timestamp such as `2026-12-18T14:05:02.113Z` to Unix nanoseconds. */
function parseTimestamp(timestamp: string): string {
  if (!timestamp.startsWith(cachedSecond.second)) {
    // The first 19 characters reach to the seconds. Any fraction lies between the "." and the "Z".
    const second = timestamp.slice(0, 19);
    cachedSecond = { second, digits: String(Date.parse(`${second}Z`) / 1000) };
  }
  return cachedSecond.digits + timestamp.slice(20, -1).padEnd(9, "0");
}

export function detectLevel(
  text: string,
  ...labels: readonly Readonly<Record<string, string>>[]
): Level {
  const labelValues = LEVEL_LABELS.flatMap((name) => labels.map((set) => set[name]));
  return parseLevel(lineLevel(text, labelValues));
}

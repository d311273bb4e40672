/**
 * Computes Loki 3's `detected_level` metadata for pushed lines. The level comes from the first
 * source that has one: existing `detected_level` metadata, a level label, level metadata, the
 * OpenTelemetry severity number, or the line. Within a line, a JSON or logfmt level field wins over
 * a keyword such as "ERROR" in the text. With `discover_log_formats`, the line is read as in a log
 * file instead, which recognizes more formats than Loki does.
 */

import { createJsonLevelReader } from "../../analysis/logfile/json-level.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { endsStep, StepCounter, type Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { fieldLevel, type LevelFieldSettings } from "../../lib/log-format/field-level.ts";
import {
  decodeLinePrefix,
  firstNonEmpty,
  lineEnd,
  MAX_INSPECTED_BYTES,
} from "../../lib/log-format/line-fields.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import { levelByName } from "../../lib/log-format/message-level.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { BatchStream, type LabelMemo, type PushStream } from "../../model/push.ts";
import { rangeOf } from "../../model/row-range.ts";
import type { LevelDetector } from "../codec/push-kernel.ts";
import { type MetadataLookup, PairAdder } from "./add-metadata.ts";
import { detectLevelFast, KERNEL_ARGUMENT, PushLevelScanner } from "./line-level.ts";

/** The metadata name of OpenTelemetry's numeric severity. */
const SEVERITY_NUMBER = "severity_number";
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** Matches a delimited level keyword anywhere in a line. */
const LEVEL_KEYWORD = new RegExp(
  String.raw`(?:^|[\s[({"=])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[ \t\n[\](){}:,!"=])`,
  "i",
);

export type { LevelFieldSettings };

interface LevelSettings extends LevelFieldSettings {
  readonly discoverLogFormats?: boolean;
}

/** Returns the streams with `detected_level` metadata added to every row. */
export function* withLevels(
  streams: readonly PushStream[],
  settings: LevelSettings,
): Steps<PushStream[]> {
  const fields = settings.logLevelFields;
  const ranges = streams.map(rangeOf);
  const scanner = new PushLevelScanner(ranges);
  const states = new Map<Block, { adder: PairAdder; stated: StatedPairs }>();
  const counter = new StepCounter();
  const result: PushStream[] = [];
  for (const stream of streams) {
    const { labels, labelText, memo } = stream;
    const index = result.length;
    const { batch, first, end } = ranges[index]!;
    const detectFormat = settings.discoverLogFormats && createFormatDetector(batch.text, settings);
    const detectInLine = detectFormat
      ? (row: number) => detectFormat(batch.starts[row]!, lineEnd(batch, row))
      : (row: number) =>
          scanner.get(index, row) ?? detectLevel(decodeLinePrefix(batch, row), settings);
    const streamLevel = findStreamLevel(labels, fields, memo);
    let state = states.get(batch);
    if (state === undefined || state.adder.nextRow > first) {
      state = {
        adder: new PairAdder(batch, DETECTED_LEVEL),
        stated: new StatedPairs(batch, fields),
      };
      states.set(batch, state);
    }
    const { adder, stated } = state;
    for (let row = first; row < end; row++) {
      const level = stated.load(row)
        ? findStatedLevel(streamLevel, stated.lookup, settings)
        : streamLevel;
      adder.add(row, level === undefined ? detectInLine(row) : normalizeLevel(level));
      if (endsStep(row - first)) yield;
    }
    result.push(new BatchStream({ batch: adder.result, first, end }, labels, labelText));
    if (counter.endsStep(end - first)) yield;
  }
  return result;
}

/** Returns what the push kernel needs to give the results of `withLevels` for a protobuf message. */
export function createLevelDetector(
  message: Uint8Array,
  settings: LevelSettings,
  getStream: () => LabelMemo & { readonly labels: Labels },
): LevelDetector {
  const fields = settings.logLevelFields;
  const readLabel = () => findStreamLevel(getStream().labels, fields, getStream());
  const detectInLine = settings.discoverLogFormats
    ? createFormatDetector(message, settings)
    : (start: number, end: number) =>
        detectLevelFast(message, start, end) ??
        detectLevel(fromUtf8(message, start, end), settings);
  return {
    names: listStatingNames(fields),
    keywords: settings.discoverLogFormats ? undefined : KERNEL_ARGUMENT,
    ofStream() {
      const level = readLabel();
      return level === undefined ? undefined : normalizeLevel(level);
    },
    ofRow(start, end, lookup) {
      const stated = lookup && findStatedLevel(readLabel(), lookup, settings);
      return normalizeLevel(
        stated ?? detectInLine(start, Math.min(end, start + MAX_INSPECTED_BYTES)),
      );
    },
  };
}

const STATING_NAMES = new WeakMap<readonly string[], readonly string[]>();

/** Returns the metadata names, besides `detected_level`, that may state a row's level. */
function listStatingNames(fields: readonly string[]): readonly string[] {
  return STATING_NAMES.getOrInsertComputed(fields, () => [SEVERITY_NUMBER, ...fields]);
}

/** Returns the level in a row's metadata or in its stream's labels, if there is one. */
function findStatedLevel(
  streamLevel: string | undefined,
  lookup: MetadataLookup,
  settings: LevelSettings,
): string | undefined {
  const detected = lookup(DETECTED_LEVEL);
  if (detected !== undefined) return detected;
  const field = firstNonEmpty(settings.logLevelFields, (name) => lookup(name) ?? "");
  const name = streamLevel ?? field;
  if (name !== undefined && !settings.discoverLogFormats) return name;
  const byNumber = severityToLevel(lookup(SEVERITY_NUMBER));
  if (name === undefined || (field ?? byNumber) === undefined) return name ?? byNumber;
  // Loki keeps a name that it does not know, such as `SEVERE`, which `level=error` would miss.
  const numbered = byNumber === "unknown" ? undefined : byNumber;
  return LEVEL_NAMES.get(name.toLowerCase()) ?? numbered ?? levelByName(name) ?? name;
}

/** Finds the pairs of a row that may state its level. */
class StatedPairs {
  readonly #metadata: MetadataColumn | undefined;
  readonly #names: readonly string[];
  /** For each symbol, 1 if it is such a name, -1 if not, and 0 until that is known. */
  readonly #isStating: Int8Array;
  /** The positions of the current row's such pairs. */
  readonly #found: number[] = [];

  constructor({ metadata }: Block, fields: readonly string[]) {
    this.#metadata = metadata;
    this.#names = [DETECTED_LEVEL, ...listStatingNames(fields)];
    this.#isStating = new Int8Array(metadata?.symbols.length ?? 0);
  }

  /** Returns whether the row has any. */
  load(row: number): boolean {
    if (this.#metadata === undefined) return false;
    const { symbols, pairStarts, pairs } = this.#metadata;
    const isStating = this.#isStating;
    if (this.#found.length > 0) this.#found.length = 0;
    for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
      const name = pairs[2 * pair]!;
      if (isStating[name] === 0) isStating[name] = this.#names.includes(symbols[name]!) ? 1 : -1;
      if (isStating[name] === 1) this.#found.push(2 * pair);
    }
    return this.#found.length > 0;
  }

  readonly lookup: MetadataLookup = (name) => {
    const { symbols, pairs } = this.#metadata!;
    for (const at of this.#found) if (symbols[pairs[at]!] === name) return symbols[pairs[at + 1]!];
    return undefined;
  };
}

function findStreamLevel(labels: Labels, fields: readonly string[], memo?: LabelMemo) {
  if (memo?.levelFields === fields) return memo.level;
  const level = firstNonEmpty(fields, (name) => labelValue(labels, name));
  if (memo !== undefined) Object.assign(memo, { level, levelFields: fields });
  return level;
}

/** Returns a function that detects a line's level as in a log file. Configured fields come first. */
function createFormatDetector(
  text: Uint8Array,
  settings: LevelFieldSettings,
): (start: number, end: number) => string {
  if (!hasDefaultFields(settings)) {
    return (start, end) => {
      const line = fromUtf8(text, start, end);
      return fieldLevel(line, settings, lineLevel(line));
    };
  }
  const readJsonLevel = createJsonLevelReader(text);
  return (start, end) => readJsonLevel(start, end) ?? lineLevel(fromUtf8(text, start, end));
}

function hasDefaultFields({ logLevelFields, logLevelFromJsonMaxDepth }: LevelFieldSettings) {
  return (
    logLevelFromJsonMaxDepth === DEFAULT_LIMITS.logLevelFromJsonMaxDepth &&
    logLevelFields.every((name, index) => name === LEVEL_FIELDS[index])
  );
}

/**
 * Maps an OpenTelemetry severity number to a level: 1 to 4 is trace, 5 to 8 is debug, and so on.
 */
function severityToLevel(text: string | undefined): string | undefined {
  if (text === undefined || !/^\d{1,2}$/.test(text)) return undefined;
  const number = Number(text);
  return number === 0 ? "unknown" : SEVERITIES[Math.floor((number - 1) / 4)];
}

/** Returns the canonical level for a name, or the name itself if it is unknown. */
function normalizeLevel(name: string): string {
  return LEVEL_NAMES.get(name) ?? LEVEL_NAMES.get(name.toLowerCase()) ?? name;
}

/** Returns the level in a line's JSON or logfmt fields, else its first level keyword. */
export function detectLevel(line: string, names: LevelFieldSettings): string {
  const word = LEVEL_KEYWORD.exec(line)?.[1];
  const keywordLevel = word === undefined ? "unknown" : normalizeLevel(word);
  return fieldLevel(line, names, keywordLevel);
}

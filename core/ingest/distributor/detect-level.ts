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
import type { Block } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { BatchStream, type LabelMemo, type PushStream } from "../../model/push.ts";
import { type RowRange, rangeOf } from "../../model/row-range.ts";
import type { LevelDetector } from "../codec/push-kernel.ts";
import { addMetadata, type MetadataLookup, PairAdder } from "./add-metadata.ts";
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
  const adders = new Map<Block, PairAdder>();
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
    // Fast path: most senders give no metadata, or only trace IDs.
    if (!mayHaveLevel(ranges[index]!, fields)) {
      const level = streamLevel === undefined ? undefined : normalizeLevel(streamLevel);
      let adder = adders.get(batch);
      if (adder === undefined || adder.nextRow > first)
        adders.set(batch, (adder = new PairAdder(batch, DETECTED_LEVEL)));
      for (let row = first; row < end; row++) {
        adder.add(row, level ?? detectInLine(row));
        if (endsStep(row - first)) yield;
      }
      result.push(new BatchStream({ batch: adder.result, first, end }, labels, labelText));
    } else {
      const rows = yield* addMetadata(stream.rows, (row, lookup) => {
        const level = findStatedLevel(streamLevel, lookup, settings) ?? detectInLine(first + row);
        return [[DETECTED_LEVEL, normalizeLevel(level)]];
      });
      result.push({ labels, labelText, rows });
    }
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
    names: STATING_NAMES.getOrInsertComputed(fields, () => [SEVERITY_NUMBER, ...fields]),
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

/** Returns the level in a row's metadata or in its stream's labels, if there is one. */
function findStatedLevel(
  streamLevel: string | undefined,
  lookup: MetadataLookup,
  settings: LevelSettings,
): string | undefined {
  const detected = lookup(DETECTED_LEVEL);
  if (detected !== undefined) return detected;
  const field = firstNonEmpty(settings.logLevelFields, (name) => lookup(name) ?? "");
  const byNumber = severityToLevel(lookup(SEVERITY_NUMBER));
  const name = streamLevel ?? field;
  if (!settings.discoverLogFormats || name === undefined || (field ?? byNumber) === undefined)
    return name ?? byNumber;
  // Loki keeps a name that it does not know, such as `SEVERE`, which `level=error` would miss.
  const numbered = byNumber === "unknown" ? undefined : byNumber;
  return LEVEL_NAMES.get(name.toLowerCase()) ?? numbered ?? levelByName(name) ?? name;
}

const CHECKED_SYMBOLS = new Int32Array(32);

function mayHaveLevel({ batch, first, end }: RowRange, fields: readonly string[]): boolean {
  if (batch.metadata === undefined) return false;
  const { symbols, pairStarts, pairs } = batch.metadata;
  // Most rows repeat a few names, and comparing numbers is much faster than comparing their text.
  const checked = CHECKED_SYMBOLS.fill(-1);
  for (let pair = pairStarts[first]!; pair < pairStarts[end]!; pair++) {
    const symbol = pairs[2 * pair]! | 0;
    if (checked[symbol & 31] === symbol) continue;
    checked[symbol & 31] = symbol;
    const name = symbols[symbol];
    if (name === undefined || name === DETECTED_LEVEL || name === SEVERITY_NUMBER) return true;
    if (fields.includes(name)) return true;
  }
  return false;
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

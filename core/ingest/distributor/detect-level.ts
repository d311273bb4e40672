/**
 * Computes Loki 3's `detected_level` metadata for pushed lines. The level comes from the first
 * source that has one: existing `detected_level` metadata, a level label, level metadata, the
 * OpenTelemetry severity number, or the line. Within a line, a JSON or logfmt level field wins over
 * a keyword such as "ERROR" in the text. With `discover_log_formats`, the line is read as in a log
 * file instead, which recognizes more formats than Loki does.
 */

import { createJsonLevelReader } from "../../analysis/logfile/json-level.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { fieldLevel, type LevelFieldSettings } from "../../lib/log-format/field-level.ts";
import { decodeLinePrefix, firstNonEmpty, lineEnd } from "../../lib/log-format/line-fields.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import type { LabelMemo, PushStream } from "../../model/push.ts";
import { addMetadata, addOnePairPerRow } from "./add-metadata.ts";
import { PushLevelScanner } from "./line-level.ts";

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

/** Returns the rows of each stream with `detected_level` metadata added to every row. */
export function* withLevels(
  streams: readonly Pick<PushStream, "rows" | "labels" | "memo">[],
  settings: LevelSettings,
): Steps<Block[]> {
  const fields = settings.logLevelFields;
  const scanner = new PushLevelScanner(streams.map(({ rows }) => rows));
  const blocks: Block[] = [];
  for (const { rows: block, labels, memo } of streams) {
    const index = blocks.length;
    const detectInLine = settings.discoverLogFormats
      ? createFormatDetector(block, settings)
      : (row: number) =>
          scanner.get(index, row) ?? detectLevel(decodeLinePrefix(block, row), settings);
    const streamLevel = findStreamLevel(labels, fields, memo);
    // Fast path: most senders give no metadata, or only trace IDs.
    if (!mayHaveLevel(block.metadata, fields)) {
      const level = streamLevel === undefined ? undefined : normalizeLevel(streamLevel);
      const derive = level === undefined ? detectInLine : () => level;
      blocks.push(yield* addOnePairPerRow(block, DETECTED_LEVEL, derive));
    } else {
      const added = addMetadata(block, (row, lookup) => {
        const level =
          lookup(DETECTED_LEVEL) ??
          streamLevel ??
          firstNonEmpty(fields, (name) => lookup(name) ?? "") ??
          severityToLevel(lookup(SEVERITY_NUMBER)) ??
          detectInLine(row);
        return [[DETECTED_LEVEL, normalizeLevel(level)]];
      });
      blocks.push(yield* added);
    }
    yield;
  }
  return blocks;
}

function mayHaveLevel(metadata: MetadataColumn | undefined, fields: readonly string[]): boolean {
  if (metadata === undefined) return false;
  const { symbols, pairs } = metadata;
  for (let position = 0; position < pairs.length; position += 2) {
    const name = symbols[pairs[position]!];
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

/** Returns a function that detects a row's level as in a log file. Configured fields come first. */
function createFormatDetector(block: Block, settings: LevelFieldSettings): (row: number) => string {
  if (!hasDefaultFields(settings)) {
    return (row) => {
      const line = decodeLinePrefix(block, row);
      return fieldLevel(line, settings, lineLevel(line));
    };
  }
  const readJsonLevel = createJsonLevelReader(block.text);
  return (row) =>
    readJsonLevel(block.starts[row]!, lineEnd(block, row)) ??
    lineLevel(decodeLinePrefix(block, row));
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

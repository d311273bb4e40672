/** Computes Loki 3's `detected_level` metadata from the labels, the metadata or the line itself. */

import { fieldLevel, type LevelNames } from "../../analysis/logfile/field-level.ts";
import { decodeLinePrefix, firstNonEmpty, lineEnd } from "../../analysis/logfile/line-fields.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { addMetadata, withOnePair } from "./add-metadata.ts";
import { detectLevelFast } from "./detect-level-fast.ts";

/** The metadata name of OpenTelemetry's numeric severity. */
const SEVERITY_NUMBER = "severity_number";
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** Matches a delimited level keyword anywhere in a line. */
const WORD = new RegExp(
  String.raw`(?:^|[\s[({"=])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[ \t\n[\](){}:,!"=])`,
  "i",
);

export type { LevelNames };

/** The rows with a level for each, in metadata. */
export function withLevels(block: Block, labels: Labels, names: LevelNames): Steps<Block> {
  const fields = names.logLevelFields;
  const streamLevel = firstNonEmpty(fields, (name) => labelValue(labels, name));
  // Fast path: most senders give no metadata.
  if (block.metadata === undefined) {
    const level = streamLevel === undefined ? undefined : normalizeLevel(streamLevel);
    return withOnePair(block, DETECTED_LEVEL, (row) => level ?? detectRowLevel(block, row, names));
  }
  return addMetadata(block, (row, lookup) => {
    const level =
      lookup(DETECTED_LEVEL) ??
      streamLevel ??
      firstNonEmpty(fields, (name) => lookup(name) ?? "") ??
      severityToLevel(lookup(SEVERITY_NUMBER)) ??
      detectRowLevel(block, row, names);
    return [[DETECTED_LEVEL, normalizeLevel(level)]];
  });
}

function detectRowLevel(block: Block, row: number, names: LevelNames): string {
  const fastLevel = detectLevelFast(block.text, block.starts[row]!, lineEnd(block, row));
  return fastLevel ?? detectLevel(decodeLinePrefix(block, row), names);
}

/** OpenTelemetry's numbers: four for each level, from 1 on. */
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
export function detectLevel(line: string, names: LevelNames): string {
  const word = WORD.exec(line)?.[1];
  const keywordLevel = word === undefined ? "unknown" : normalizeLevel(word);
  return fieldLevel(line, names, keywordLevel);
}

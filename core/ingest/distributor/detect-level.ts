/**
 * Loki 3's `detected_level`: structured metadata that says how bad a line is, from the labels, the
 * metadata or the line itself.
 */

import { fieldLevel, type LevelNames } from "../../analysis/logfile/field-level.ts";
import { decodeLinePrefix, firstNonEmpty, lineEnd } from "../../analysis/logfile/line-fields.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { addMetadata, withOnePair } from "./added-metadata.ts";
import { plainLevel } from "./plain-level.ts";

/** Where the number of a level from OpenTelemetry is kept, and the levels in their order. */
const SEVERITY_NUMBER = "severity_number";
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** A word for a level between the bounds of a word, anywhere in a line. */
const WORD = new RegExp(
  String.raw`(?:^|[\s[({"=])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[ \t\n[\](){}:,!"=])`,
  "i",
);

export type { LevelNames };

/** The rows with a level for each, in metadata. */
export function withLevels(block: Block, labels: Labels, names: LevelNames): Steps<Block> {
  const fields = names.logLevelFields;
  const ofStream = firstNonEmpty(fields, (name) => labelValue(labels, name));
  // Fast path: most senders give no metadata.
  if (block.metadata === undefined) {
    const level = ofStream === undefined ? undefined : normalLevel(ofStream);
    return withOnePair(block, DETECTED_LEVEL, (row) => level ?? levelOfRow(block, row, names));
  }
  return addMetadata(block, (row, own) => {
    const level =
      own(DETECTED_LEVEL) ??
      ofStream ??
      firstNonEmpty(fields, (name) => own(name) ?? "") ??
      levelOfSeverity(own(SEVERITY_NUMBER)) ??
      levelOfRow(block, row, names);
    return [[DETECTED_LEVEL, normalLevel(level)]];
  });
}

function levelOfRow(block: Block, row: number, names: LevelNames): string {
  const plain = plainLevel(block.text, block.starts[row]!, lineEnd(block, row));
  return plain ?? detectLevel(decodeLinePrefix(block, row), names);
}

/** OpenTelemetry's numbers: four for each level, from 1 on. */
function levelOfSeverity(text: string | undefined): string | undefined {
  if (text === undefined || !/^\d{1,2}$/.test(text)) return undefined;
  const number = Number(text);
  return number === 0 ? "unknown" : SEVERITIES[Math.floor((number - 1) / 4)];
}

/** The level that a name stands for; a name that we do not know stays as it is. */
function normalLevel(name: string): string {
  return LEVEL_NAMES.get(name) ?? LEVEL_NAMES.get(name.toLowerCase()) ?? name;
}

/** What a line says of itself: its fields if it is JSON or logfmt, else the first word that is a level. */
export function detectLevel(line: string, names: LevelNames): string {
  const word = WORD.exec(line)?.[1];
  const ofWord = word === undefined ? "unknown" : normalLevel(word);
  return fieldLevel(line, names, ofWord);
}

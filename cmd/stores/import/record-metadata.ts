/** Turns the fields of an exported record into structured metadata, so that a server can filter by them. */
import type { LogRecord } from "../../../core/analysis/logfile/records/record.ts";
import { jsonFields } from "../../../core/analysis/logfile/structured-line.ts";
import { sanitizeName } from "../../../core/logql/stages/sanitize.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";

/** These stay within a server's default limits of 128 entries and 64 KB. The line has the rest. */
const MAX_FIELDS = 100;
const MAX_TOTAL_LENGTH = 20_000;
const MAX_FIELD_LENGTH = 1000;

/** Returns `labels` with the record's level and fields added. */
export function withRecordFields(labels: Labels, { level, listFields }: LogRecord): Labels {
  const metadata = new Map(labels);
  if (level !== "") metadata.set(DETECTED_LEVEL, level);
  let totalLength = 0;
  for (const [key, value] of listFields().flatMap((object) => jsonFields(object) ?? [])) {
    const name = sanitizeName(key);
    const length = name.length + value.length;
    // Names that start with two underscores are reserved.
    if (!/^_?[^_]/.test(name) || value === "" || length > MAX_FIELD_LENGTH || metadata.has(name))
      continue;
    totalLength += length;
    if (metadata.size === MAX_FIELDS || totalLength > MAX_TOTAL_LENGTH) break;
    metadata.set(name, value);
  }
  return [...metadata];
}

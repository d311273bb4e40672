/**
 * Simplifies labels whose value a query does not inspect, as in `field_counts`. Such a label is
 * only absent, empty or not empty, so one placeholder stands for all its non-empty values. This lets
 * the index answer for unique IDs, whose values it does not store.
 */
import { utf8 } from "../../../../lib/bytes/text.ts";
import { PLACEHOLDER_VALUE } from "../../../../logql/stages/stream-classes.ts";
import {
  ABSENT,
  type Column,
  codeAt,
  FIRST_VALUE,
  UNKNOWN,
} from "../../../../ports/chunk-index.ts";

/** The dictionary of a presence column. Only the last of its four codes has any text. */
const EMPTY_CODE = FIRST_VALUE;
const PLACEHOLDER_CODE = FIRST_VALUE + 1;
const TEXT = utf8(PLACEHOLDER_VALUE);
const OFFSETS = Uint32Array.of(0, 0, 0, 0, TEXT.length);

/** Returns the column with the placeholder for each non-empty value. It is valid only for `rows`. */
export function toPresenceColumn(column: Column, rows: Uint32Array): Column {
  const { codes, firstRow = 0, offsets, hasExactPresence } = column;
  const newCodeByCode = new Uint8Array(offsets.length);
  newCodeByCode[UNKNOWN] = hasExactPresence ? PLACEHOLDER_CODE : UNKNOWN;
  for (let code = FIRST_VALUE; code + 1 < offsets.length; code++)
    newCodeByCode[code] = offsets[code] === offsets[code + 1] ? EMPTY_CODE : PLACEHOLDER_CODE;
  const newCodes = new Uint8Array(codes.length);
  for (let position = 0; position < rows.length; position++) {
    const index = rows[position]! - firstRow;
    const code = codeAt(codes, index);
    if (code !== ABSENT) newCodes[index] = newCodeByCode[code]!;
  }
  return { codes: newCodes, firstRow, text: TEXT, offsets: OFFSETS };
}

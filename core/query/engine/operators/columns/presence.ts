/**
 * Replaces the values of an index column with a placeholder, for queries such as `field_counts`
 * that only need to know whether a label is absent, empty or set. All rows that have a value then
 * look alike, and the index can even count unique IDs, whose values it does not store.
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

/**
 * A column stores each row's value as a code. A presence column has four codes: ABSENT, UNKNOWN and
 * the two below. Only the last has any text in the column's dictionary.
 */
const EMPTY_CODE = FIRST_VALUE;
const PLACEHOLDER_CODE = FIRST_VALUE + 1;
const DICTIONARY_TEXT = utf8(PLACEHOLDER_VALUE);
const DICTIONARY_OFFSETS = Uint32Array.of(0, 0, 0, 0, DICTIONARY_TEXT.length);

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
  return { codes: newCodes, firstRow, text: DICTIONARY_TEXT, offsets: DICTIONARY_OFFSETS };
}

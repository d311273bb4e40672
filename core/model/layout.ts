/**
 * What the lines of a chunk begin with, where they say things by position, as access logs do. Slots hold a run of bytes
 * without a delimiter; all between them is the same in every line, and anything may follow.
 *
 *     10.0.3.7 - alice [28/Oct/2023:03:00:00 +0000] "GET /login HTTP/1.1" 200 512 "-" "curl/8.4.0"
 *     ████████ - █████ [████████████████████ +0000] "███ ██████ HTTP/1.1" ███ ███ "-" "…
 */

/** The bytes before each slot, and those behind the last. A delimiter stands on both sides of a slot, but at the start of a line. */
export type Layout = readonly Uint8Array[];

/** 1 for tab, space, quotation mark and square brackets. Skip files depend on it. */
export const IS_DELIMITER = new Uint8Array(256);
for (const byte of [0x09, 0x20, 0x22, 0x5b, 0x5d]) IS_DELIMITER[byte] = 1;

/** The name of a slot's column. No label has it. */
export function slotName(slot: number): string {
  return `#${slot}`;
}

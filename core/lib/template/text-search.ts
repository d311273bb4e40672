/**
 * Substring search in linear time. The native search can be quadratic, so it is used only for short
 * needles.
 */
import { findLinear } from "../bytes/linear-search.ts";

/** The longest needle for the native search, which bounds its comparisons per character. */
const MAX_NATIVE_NEEDLE = 32;

export function includesText(text: string, part: string): boolean {
  if (part.length <= MAX_NATIVE_NEEDLE) return text.includes(part);
  return findLinear(toCodeUnits(text), toCodeUnits(part), { from: 0, end: text.length }) >= 0;
}

/** Like String.split with a non-empty separator. */
export function splitText(text: string, part: string): string[] {
  if (part.length <= MAX_NATIVE_NEEDLE) return text.split(part);
  const units = toCodeUnits(text);
  const needle = toCodeUnits(part);
  const pieces: string[] = [];
  for (let from = 0; ;) {
    const offset = findLinear(units, needle, { from, end: text.length });
    if (offset < 0) return [...pieces, text.slice(from)];
    pieces.push(text.slice(from, offset));
    from = offset + part.length;
  }
}

function toCodeUnits(text: string): Uint16Array {
  const units = new Uint16Array(text.length);
  for (let index = 0; index < text.length; index++) units[index] = text.charCodeAt(index);
  return units;
}

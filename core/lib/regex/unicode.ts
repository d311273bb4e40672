/**
 * Provides Unicode character classes and case folding for regexes. To use the same tables as Go, it
 * compiles a one-class pattern with re2js and reads the ranges back from the compiled program.
 */
import { RE2JS } from "re2js";
import { cleanRanges, hasRune, type Ranges } from "./ranges.ts";

const RANGE_CACHE = new Map<string, Ranges | undefined>();

/**
 * Returns the ranges of `\p{name}` for a category (`Lu`), a script (`Greek`) or `Any`, or undefined
 * for an unknown name.
 */
export function unicodeClass(name: string, fold: boolean): Ranges | undefined {
  if (!/^\w+$/.test(name)) return undefined;
  return getCachedRanges(`${fold ? "(?i)" : ""}\\p{${name}}`);
}

/** Adds all case variants to the ranges. */
export function foldRanges(ranges: Ranges): Ranges {
  const placeholder = PLACEHOLDER_RUNES.find((rune) =>
    [-1, 0, 1].every((delta) => !hasRune(ranges, rune + delta)),
  );
  let classSource = placeholder === undefined ? "" : escapeRune(placeholder);
  for (let index = 0; index < ranges.length; index += 2) {
    classSource += `${escapeRune(ranges[index]!)}-${escapeRune(ranges[index + 1]!)}`;
  }
  return getCachedRanges(`(?i)[${classSource}]`)!.filter((bound) => bound !== placeholder);
}

/**
 * Private-use runes without case variants. `foldRanges` temporarily adds one that the class neither
 * contains nor touches. Without it, re2js would reduce `[Dd]` to a literal and hide the other case.
 * If neither qualifies, the class is already too large to be reduced.
 */
const PLACEHOLDER_RUNES = [0xe000, 0xf000];

const VARIANT_CACHE = new Map<number, readonly number[]>();

/**
 * Returns all case variants of a rune in ascending order. For `k`, these are K, k and the Kelvin
 * sign.
 */
export function getCaseVariants(rune: number): readonly number[] {
  if (rune < 0x80) return ASCII_CASES[rune]!;
  let cases = VARIANT_CACHE.get(rune);
  if (cases === undefined) {
    const found: number[] = [];
    const ranges = foldRanges([rune, rune]);
    for (let index = 0; index < ranges.length; index += 2) {
      for (let variant = ranges[index]!; variant <= ranges[index + 1]!; variant++)
        found.push(variant);
    }
    cases = found;
    if (VARIANT_CACHE.size < MAX_VARIANT_CACHE) VARIANT_CACHE.set(rune, cases);
  }
  return cases;
}

const ASCII_CASES = Array.from({ length: 0x80 }, (_, rune) => {
  const upper = String.fromCharCode(rune).toUpperCase().charCodeAt(0);
  const lower = String.fromCharCode(rune).toLowerCase().charCodeAt(0);
  if (upper === lower) return [rune];
  if (upper === 0x4b) return [upper, lower, 0x212a]; // The Kelvin sign.
  return upper === 0x53 ? [upper, lower, 0x17f] : [upper, lower]; // The long s.
});

/** A safety limit, above the number of letters that have cases. */
const MAX_VARIANT_CACHE = 4096;
const MAX_RANGE_CACHE = 1024;

function escapeRune(rune: number): string {
  return `\\x{${rune.toString(16)}}`;
}

function getCachedRanges(pattern: string): Ranges | undefined {
  if (RANGE_CACHE.has(pattern)) return RANGE_CACHE.get(pattern);
  const ranges = compileRanges(pattern);
  if (RANGE_CACHE.size < MAX_RANGE_CACHE) RANGE_CACHE.set(pattern, ranges);
  return ranges;
}

function compileRanges(pattern: string): Ranges | undefined {
  let program: ReturnType<RE2JS["re2"]>["prog"];
  try {
    program = RE2JS.compile(pattern).re2().prog;
  } catch {
    return undefined; // The only pattern that cannot compile is one with an unknown class.
  }
  // Instruction 0 fails, 1 matches the class, 2 is the end.
  const runes = Array.from(program.inst[1].runes as Int32Array);
  // re2js stores a single rune on its own instead of as a range.
  return cleanRanges(runes.length === 1 ? [runes[0]!, runes[0]!] : runes);
}

/**
 * The level of a plain line, found as Loki 3.x finds it in lines that bring none: the first of the
 * level words that stands by itself (spec logql §15, detected_level).
 */
import { isLetter } from "../../bytes/ascii.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { DETECTED_LEVEL, LEVEL_WORDS, LEVELS } from "../../model/levels.ts";

/** By word, the place of its level in `LEVELS`. */
const WORDS: ReadonlyMap<string, number> = new Map(
  Array.from(LEVEL_WORDS, ([word, name]) => [word, LEVELS.indexOf(name)]),
);
/** Only so much of a line is looked at. */
const LOOK_BYTES = 512;
const LONGEST = 8;

/** A column with `detected_level` for the rows where one is found. */
export function levelsOf(block: Block): MetadataColumn {
  const firsts = new Uint32Array(block.rows + 1);
  const pairs: number[] = [];
  for (let row = 0; row < block.rows; row++) {
    const level = levelOf(block.text, block.starts[row]!, block.ends[row]!);
    if (level !== undefined) pairs.push(0, 1 + level);
    firsts[row + 1] = pairs.length / 2;
  }
  return { symbols: [DETECTED_LEVEL, ...LEVELS], firsts, pairs: Uint32Array.from(pairs) };
}

function levelOf(text: Uint8Array, start: number, end: number): number | undefined {
  const stop = Math.min(end, start + LOOK_BYTES);
  for (let at = start; at < stop; ) {
    if (!isLetter(text[at]!)) {
      at++;
      continue;
    }
    const from = at;
    while (at < stop && isLetter(text[at]!)) at++;
    if (at - from > LONGEST || at - from < 3) continue;
    if (!opens(text[from - 1], from === start) || !closes(text[at], at === end)) continue;
    let word = "";
    for (let index = from; index < at; index++) word += String.fromCharCode(text[index]! | 0x20);
    const level = WORDS.get(word);
    if (level !== undefined) return level;
  }
  return undefined;
}

/** Beside Loki's the marks between the columns of a table. */
const OPENING = new Set([...' \t\n[({"=,;|'].map((char) => char.charCodeAt(0)));
const CLOSING = new Set([...' \t\n[](){}:,!"=;|'].map((char) => char.charCodeAt(0)));

function opens(byte: number | undefined, atStart: boolean): boolean {
  return atStart || (byte !== undefined && OPENING.has(byte));
}

function closes(byte: number | undefined, atEnd: boolean): boolean {
  return atEnd || (byte !== undefined && CLOSING.has(byte));
}

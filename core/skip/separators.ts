/** Guesses from the first lines of a chunk which delimiters all of them begin with. A wrong guess costs the columns, no answer. */
import { fromUtf8, utf8 } from "../bytes/text.ts";
import type { Block } from "../model/block.ts";
import { IS_DELIMITER, type Layout } from "../model/layout.ts";
import { ODD_SHARE } from "./odd-lines.ts";

const SAMPLE = 50;
/** Lines with fewer in common are sentences. */
const SLOTS_MIN = 3;
export const SLOTS_MAX = 32;
/** A longer run of delimiters ends a layout. */
const SEPARATOR_MAX = 16;
const [BRACE, EQUALS] = [0x7b, 0x3d];

/** A layout that has nothing but delimiters between its slots; undefined for lines that have too little in common. */
export function separatorsOf(blocks: readonly Block[]): Layout | undefined {
  let lines = firstLines(blocks);
  const least = lines.length * (1 - ODD_SHARE);
  const common: string[] = [];
  while (lines.length > 0 && common.length <= SLOTS_MAX) {
    const depth = common.length;
    const most = mostOf(lines.map((line) => line[depth]));
    lines = lines.filter((line) => line[depth] === most);
    if (most === undefined || lines.length < least) break;
    common.push(most);
  }
  return common.length > SLOTS_MIN ? common.map((text) => utf8(text)) : undefined;
}

/** Of each its separators. */
function firstLines(blocks: readonly Block[]): string[][] {
  const lines: string[][] = [];
  for (const { rows, text, starts, ends } of blocks) {
    for (let row = 0; row < rows && lines.length < SAMPLE; row++)
      lines.push(separatorsIn(text.subarray(starts[row], ends[row])));
  }
  return lines;
}

/** The runs of delimiters before and behind each slot. JSON and logfmt have none: their fields go by names. */
function separatorsIn(line: Uint8Array): string[] {
  const runs: string[] = [];
  for (let at = 0; at < line.length && runs.length <= SLOTS_MAX; ) {
    const start = at;
    while (at < line.length && IS_DELIMITER[line[at]!] === 1) at++;
    if (at - start > SEPARATOR_MAX) break;
    runs.push(fromUtf8(line, start, at));
    for (; at < line.length && IS_DELIMITER[line[at]!] === 0; at++)
      if (runs.length === 1 && (line[at] === BRACE || line[at] === EQUALS)) return [];
  }
  return runs;
}

/** The one that more than half are, if there is such a one (Boyer and Moore). */
function mostOf<T>(all: readonly T[]): T | undefined {
  let most: T | undefined;
  let lead = 0;
  for (const each of all) {
    if (lead === 0) most = each;
    lead += each === most ? 1 : -1;
  }
  return most;
}

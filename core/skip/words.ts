/**
 * Which lines have the words that people look for most. Filters on them, such as `|= "error"`, are in half of all
 * dashboards, and most blocks have some such line.
 */
import { utf8 } from "../bytes/text.ts";
import type { Block } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import type { ValueColumn } from "../model/value-column.ts";
import { WORDS } from "../model/words.ts";
import type { ByteSearch } from "../ports/byte-search.ts";

const NEEDLES = WORDS.map((word) => utf8(word));

/** Of each word a byte, whether some line has it, followed by a bit for each row if so. */
export function encodeWords(blocks: readonly Block[], search: ByteSearch): Uint8Array {
  const rows = blocks.reduce((sum, block) => sum + block.rows, 0);
  const size = (rows + 7) >> 3;
  const out = new Uint8Array(WORDS.length * (1 + size));
  let at = 0;
  for (const needle of NEEDLES) {
    const bits = out.subarray(at + 1, at + 1 + size);
    let first = 0;
    let count = 0;
    for (const block of blocks) {
      count += mark(bits, { block, first, needle, search });
      first += block.rows;
    }
    out[at++] = count > 0 ? 1 : 0;
    if (count > 0) at += size;
  }
  return out.slice(0, at);
}

interface Look {
  readonly block: Block;
  /** The row of the chunk that the block's first one is. */
  readonly first: number;
  readonly needle: Uint8Array;
  readonly search: ByteSearch;
}

/** Sets the bits of the rows that have the needle; gives how many. */
function mark(bits: Uint8Array, { block, first, needle, search }: Look): number {
  const { text, starts, ends, rows, scattered } = block;
  let count = 0;
  const set = (row: number) => {
    bits[(first + row) >> 3]! |= 1 << ((first + row) & 7);
    count++;
  };
  if (scattered) {
    for (let row = 0; row < rows; row++) {
      if (search.indexOf(text.subarray(starts[row], ends[row]), needle, 0) >= 0) set(row);
    }
    return count;
  }
  let row = 0;
  for (let at = search.indexOf(text, needle, 0); at >= 0; ) {
    while (row < rows && ends[row]! < at + needle.length) row++;
    if (row === rows) break;
    // What stands between two lines is nobody's.
    const isInside = at >= starts[row]!;
    if (isInside) set(row++);
    at = search.indexOf(text, needle, isInside ? (starts[row] ?? text.length) : at + 1);
  }
  return count;
}

export class WordRows {
  readonly #bytes: Uint8Array;
  readonly #rows: number;
  readonly #grown: (bytes: number) => void;
  readonly #columns = new Map<string, ValueColumn>();

  /** `grown` is told of the memory that each column takes. */
  constructor(bytes: Uint8Array, rows: number, grown: (bytes: number) => void) {
    this.#grown = grown;
    this.#bytes = bytes;
    this.#rows = rows;
  }

  /** The rows that have the word have its first value. Throws Corrupt. */
  column(word: string): ValueColumn {
    let column = this.#columns.get(word);
    if (column === undefined) {
      column = { name: word, values: [word], numbers: this.#numbers(word) };
      this.#columns.set(word, column);
      this.#grown(this.#rows);
    }
    return column;
  }

  #numbers(word: string): Uint8Array {
    const size = (this.#rows + 7) >> 3;
    let at = 0;
    for (const other of WORDS) {
      if (at >= this.#bytes.length) break;
      const isSome = this.#bytes[at++] === 1;
      if (other === word) return this.#unpacked(isSome ? at : undefined);
      if (isSome) at += size;
    }
    throw new Corrupt(`no rows of the word ${word}`);
  }

  #unpacked(at: number | undefined): Uint8Array {
    const numbers = new Uint8Array(this.#rows);
    if (at === undefined) return numbers;
    if (at + (this.#rows >> 3) > this.#bytes.length) throw new Corrupt("rows of words are cut");
    for (let row = 0; row < numbers.length; row++) {
      numbers[row] = (this.#bytes[at + (row >> 3)]! >> (row & 7)) & 1;
    }
    return numbers;
  }
}

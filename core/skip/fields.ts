/**
 * Finds the fields of a chunk's lines where they are JSON or logfmt, by the very stages that queries run: what those
 * find in the columns again is what they would find in the lines.
 */
import { ByteCursor } from "../bytes/cursor.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { stageOfParser } from "../logql/stages/field-parser.ts";
import { logHints } from "../logql/stages/hints.ts";
import { Machine } from "../logql/stages/machine.ts";
import { Names } from "../logql/stages/names.ts";
import { StreamBase } from "../logql/stages/stream-base.ts";
import type { Block } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import type { FieldParser, OddLines } from "../model/fields.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import { FieldColumn } from "./field-column.ts";
import { type OddLine, oddLinesMax, readOddLines, writeOddLines } from "./odd-lines.ts";
import { counted } from "./value-column.ts";

/** Lines by which it is settled what the others are. */
const SAMPLE = 50;
/** Lines with ever new fields are no table. */
const NAMES_MAX = 1000;
/** A line with fewer pairs is a sentence with a `=` in it. */
const PAIRS_MIN = 2;

const PARSERS: readonly FieldParser[] = ["json", "logfmt"];

/** What is known of all fields of a chunk. */
export interface FieldsHead {
  /** The stage that finds them. */
  readonly parser: FieldParser;
  /** Names that lines have and no column. */
  readonly missing: ReadonlySet<string>;
  readonly odd: OddLines;
}

/** Fields as they are found, before they are written. */
export interface FoundFields extends Omit<FieldsHead, "odd"> {
  readonly columns: readonly FieldColumn[];
  readonly odd: readonly OddLine[];
}

/** `blocks` are all rows of the chunk in the order of its outline. Undefined when their lines are no tables. */
export function fieldsOf(blocks: readonly Block[], search: ByteSearch): FoundFields | undefined {
  const first = blocks.find(({ rows }) => rows > 0);
  if (first === undefined) return undefined;
  for (const parser of PARSERS) {
    const sample = new FieldReader(parser, Math.min(first.rows, SAMPLE), search);
    if (sample.read({ ...first, rows: Math.min(first.rows, SAMPLE) }) && sample.isTable) {
      return readAll(blocks, new FieldReader(parser, rowsOf(blocks), search));
    }
  }
  return undefined;
}

function readAll(blocks: readonly Block[], reader: FieldReader): FoundFields | undefined {
  return blocks.every((block) => reader.read(block)) ? reader.fields() : undefined;
}

function rowsOf(blocks: readonly Block[]): number {
  return blocks.reduce((sum, { rows }) => sum + rows, 0);
}

class FieldReader {
  readonly #parser: FieldParser;
  readonly #rows: number;
  readonly #names = new Names();
  readonly #machine: Machine;
  readonly #base: StreamBase;
  /** By number of name; null for one that has no column. */
  readonly #columns: (FieldColumn | null | undefined)[] = [];
  readonly #odd: OddLine[] = [];
  #row = 0;
  #pairs = 0;

  constructor(parser: FieldParser, rows: number, search: ByteSearch) {
    this.#parser = parser;
    this.#rows = rows;
    const stage = stageOfParser(parser);
    this.#machine = new Machine(this.#names, [stage], logHints([stage]), { search });
    this.#base = new StreamBase([], this.#names);
  }

  /** Whether what was read looks like a table. */
  get isTable(): boolean {
    return this.#pairs >= PAIRS_MIN * this.#row && this.#row > 0;
  }

  /** False when it is none after all. */
  read({ rows, times, text, starts, ends }: Block): boolean {
    // Without structured metadata, whose names would change those of fields.
    const block = { rows, times, text, starts, ends };
    const { labels } = this.#machine.row;
    for (let index = 0; index < rows; index++, this.#row++) {
      this.#machine.process(block, index, this.#base);
      if (labels.error !== "") {
        if (this.#odd.length >= oddLinesMax(this.#rows)) return false;
        this.#odd.push({ row: this.#row, line: text.slice(starts[index], ends[index]) });
        continue;
      }
      // Before each new one gets a column of all rows.
      if (this.#names.size >= NAMES_MAX) return false;
      this.#pairs += labels.count;
      for (let slot = 0; slot < labels.count; slot++) this.#take(slot);
    }
    return this.#names.size < NAMES_MAX;
  }

  #take(slot: number): void {
    const { labels } = this.#machine.row;
    const id = labels.id(slot);
    let column = this.#columns[id];
    if (column === null) return;
    if (column === undefined)
      this.#columns[id] = column = new FieldColumn(this.#names.text(id), this.#rows);
    const isKept =
      labels.isPlain(slot) &&
      column.set(this.#row, this.#machine.row.text, labels.start(slot), labels.end(slot));
    if (!isKept) this.#columns[id] = null;
  }

  fields(): FoundFields {
    const missing = new Set<string>();
    const columns = this.#columns.flatMap((column, id) => {
      if (column === null) missing.add(this.#names.text(id));
      return column ?? [];
    });
    return { parser: this.#parser, columns, missing, odd: this.#odd };
  }
}

/** All but the columns, which are sections of their own. */
export function encodeFields({ parser, missing, odd }: FoundFields): Uint8Array {
  const out = new ByteWriter();
  out.u8(PARSERS.indexOf(parser));
  out.uvarint(missing.size);
  for (const name of missing) out.string(name);
  writeOddLines(out, odd);
  return out.take();
}

/** Throws Corrupt when the bytes are no fields of so many rows. */
export function decodeFields(encoded: Uint8Array, rows: number): FieldsHead {
  const cursor = new ByteCursor(encoded);
  const parser = PARSERS[cursor.u8()];
  if (parser === undefined) throw new Corrupt("fields are of an unknown parser");
  const missing = new Set(Array.from({ length: counted(cursor) }, () => cursor.string()));
  return { parser, missing, odd: readOddLines(cursor, encoded, rows) };
}

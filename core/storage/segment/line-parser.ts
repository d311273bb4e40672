/**
 * Parses log lines for indexing: it finds each line's search terms and its JSON and logfmt fields.
 * One `LineParser` handles one batch of lines (a row group). Add lines with `parseRows`, or with
 * `copyRows` from a stored segment, which lets segments be merged without parsing their lines again.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import type { Block } from "../../model/block.ts";
import type { JsonShape, LogfmtShape } from "../../ports/chunk-index.ts";
import { JsonShapes } from "./json-shapes.ts";
import { getLineKernel, type LineKernel } from "./line-kernel.ts";
import { LogfmtShapes } from "./logfmt-shapes.ts";
import type { RowCopier } from "./row-lists.ts";
import { FieldColumns, NO_SHAPE, type ParsedFields } from "./shapes.ts";
import { type ParsedTerms, TermIndexBuilder } from "./term-index-builder.ts";

/** Awaited between steps of a few milliseconds, so that other work on the thread can run. */
export type Pause = () => Promise<void> | void;

/** The terms and fields of a stored row group, by row. */
export interface ParsedLines {
  readonly terms: ParsedTerms;
  readonly json: ParsedFields<JsonShape>;
  readonly logfmt: ParsedFields<LogfmtShape>;
}

export class LineParser {
  readonly fields = new FieldColumns();
  readonly json = new JsonShapes(this.fields);
  readonly logfmt = new LogfmtShapes(this.fields);
  readonly terms = new TermIndexBuilder();
  readonly #copiers = new Map<ParsedLines, RowCopier[]>();
  readonly #kernel: LineKernel | null;

  /** Without a kernel, and beyond its window, a line gets its terms but no shapes. */
  constructor(kernel = getLineKernel()) {
    this.#kernel = kernel;
  }

  /** Whether a limit on keys is reached, so that lines with further keys get no shape. */
  get isSaturated(): boolean {
    return this.json.isFull || this.logfmt.isFull;
  }

  /** Appends the rows [first, end) of a block. */
  parseRows(block: Block, first: number, end: number): void {
    const view = toDataView(block.text);
    let row = first;
    while (row < end) {
      const loadedRows = this.#kernel?.loadRows(block, row, end) ?? 0;
      if (loadedRows > 0) this.#parseWindow(block, row, row + loadedRows);
      else this.#parseLine(block.text, view, block.starts[row]!, block.ends[row]!);
      row += Math.max(1, loadedRows);
    }
  }

  #parseLine(text: Uint8Array, view: DataView, start: number, end: number): void {
    this.terms.addLine(text, view, start, end);
    this.json.shapes.endRow(NO_SHAPE, view);
    this.logfmt.shapes.endRow(NO_SHAPE, view);
  }

  /** Appends the rows that are loaded into the kernel. */
  #parseWindow({ text, starts, ends }: Block, first: number, end: number): void {
    const kernel = this.#kernel!;
    const { terms, json, logfmt } = this;
    let termList = kernel.tokenize(json, logfmt);
    for (let row = first; row < end; row++) {
      const jsonList = kernel.words[termList]!;
      const logfmtList = kernel.words[jsonList]!;
      terms.addTokenizedLine(kernel, termList, text, starts[row]!, ends[row]!);
      json.addRow(kernel, jsonList);
      logfmt.addRow(kernel, logfmtList);
      termList = kernel.words[logfmtList]!;
    }
  }

  /** Appends the rows [first, end) of a stored row group. */
  copyRows(source: ParsedLines, first: number, end: number): void {
    const copiers = this.#copiers.getOrInsertComputed(source, () => [
      this.terms.createCopier(source.terms),
      this.json.createCopier(source.json),
      this.logfmt.createCopier(source.logfmt),
    ]);
    for (const copy of copiers) copy(first, end);
  }
}

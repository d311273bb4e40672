/**
 * The query of a delete request, ready to be held against streams and rows. Only whether a row is
 * yielded counts, so nothing is made of it: no line, no labels.
 */
import { type CompiledMatcher, compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import { BaseLabels } from "../../logql/stages/base-labels.ts";
import { NameTable } from "../../logql/stages/name-table.ts";
import { logHints } from "../../logql/stages/parser-hints.ts";
import { splitTail } from "../../logql/stages/pipeline.ts";
import { type RowRange, StageRunner } from "../../logql/stages/stage-runner.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { Block } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";

export class CompiledQuery {
  /** True when there is nothing to ask a line: the selector says all. */
  readonly takesLines: boolean;
  readonly #readsTextOnly: boolean;
  readonly #matchers: readonly CompiledMatcher[];
  readonly #machine: StageRunner | undefined;

  /** Throws BadRequest in Loki's words when the query is none that yields lines one by one. */
  constructor(query: string, search: ByteSearch) {
    const { matchers, stages } = parseLogQuery(query);
    const { stages: own, tail } = splitTail(stages);
    if (tail.length > 0) throw new BadRequest(`${tail[0]!.kind} looks at more than one line`);
    this.#matchers = matchers.map(compileMatcher);
    this.#readsTextOnly = own.every(({ kind }) => kind === "line-filter");
    this.takesLines = own.length === 0;
    this.#machine = this.takesLines
      ? undefined
      : new StageRunner(new NameTable(), own, logHints(own), { search });
  }

  selects(labels: Labels): boolean {
    return matchesAll(this.#matchers, labels);
  }

  /** The test of the rows of one stream; undefined when every row passes. */
  forStream(labels: Labels): RowTest | undefined {
    return this.#machine && new RowTest(this.#machine, labels, this.#readsTextOnly);
  }
}

export class RowTest {
  readonly #machine: StageRunner;
  readonly #base: BaseLabels;
  readonly #readsTextOnly: boolean;

  constructor(machine: StageRunner, labels: Labels, readsTextOnly: boolean) {
    this.#readsTextOnly = readsTextOnly;
    this.#machine = machine;
    this.#base = new BaseLabels(labels, machine.names);
  }

  /** False only if the query yields no row with this text, whatever its metadata. */
  mayMatch(text: Uint8Array): boolean {
    if (!this.#readsTextOnly) return true;
    const block = {
      rows: 1,
      times: new BigInt64Array(1),
      text,
      starts: Uint32Array.of(0),
      ends: Uint32Array.of(text.length),
    };
    let matches = false;
    this.run(block, { first: 0, end: 1 }, () => {
      matches = true;
    });
    return matches;
  }

  /** Calls `found` with each row of the range that the query yields, in order. */
  run(block: Block, range: RowRange, found: (row: number) => void): void {
    const machine = this.#machine;
    const base = this.#base;
    machine.trim();
    base.refresh();
    const selection = machine.select(block, range, base);
    if (selection.count === 0) return;
    // Rows of a stream without labels of their own fare alike: one of them is enough.
    const isAlike = machine.work.length === 0 || (machine.labelsOnly && !block.metadata);
    if (isAlike && !machine.process(block, selection.row(0), base)) return;
    for (let index = 0; index < selection.count; index++) {
      const row = selection.row(index);
      if (isAlike || machine.process(block, row, base)) found(row);
    }
  }
}

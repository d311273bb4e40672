/** Lines of files with their neighbours: what `grep -C` shows, each group in one piece. */

import { Pacer } from "../../concurrency/pacer.ts";
import { joinEvents } from "../../logfile/events.ts";
import { LineBounds } from "../../logfile/line-pieces.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import type { Around } from "../../ports/query-service.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import type { QueryContext } from "../runtime/context.ts";
import { blockOf, entriesOf, type FileStream } from "./file-lines.ts";
import { type FileLine, inOneOrder, type LineQueue } from "./file-order.ts";

export interface FileContextOptions {
  readonly log: LogExpr;
  readonly around: Around;
  readonly context: QueryContext;
  /** First nanosecond wanted of a match, and the first that is not any more. */
  readonly from: bigint;
  readonly through: bigint;
  readonly numbered: boolean;
}

export async function* fileContext(
  files: readonly FileStream[],
  options: FileContextOptions,
): AsyncGenerator<readonly FileLine[]> {
  const { log, context } = options;
  const pipelines = {
    matching: new LinePipeline(log, context),
    plain: new LinePipeline({ ...log, stages: [] }, context),
  };
  // Numbers tell groups apart, so each log has numbers of its own.
  const queues = files.map((file, index): LineQueue => {
    const groups = { first: index + 1, step: files.length };
    return { first: file.first, read: () => groupsOf(file, { ...options, pipelines, groups }) };
  });
  yield* inOneOrder(queues);
}

interface GroupsOptions extends FileContextOptions {
  readonly pipelines: { readonly matching: LinePipeline; readonly plain: LinePipeline };
  readonly groups: { readonly first: number; readonly step: number };
}

async function* groupsOf(
  file: FileStream,
  { around, context, from, through, pipelines, groups, numbered }: GroupsOptions,
): AsyncGenerator<readonly FileLine[]> {
  const { clock, signal, stats } = context;
  const pacer = new Pacer(clock, signal);
  const { matching, plain } = pipelines;
  const bounds = new LineBounds();
  const neighbours = new Neighbours(around, groups);
  const reader = await file.open();
  let before = 0;
  try {
    for (;;) {
      const text = await reader.next();
      if (text === undefined) break;
      await pacer.step();
      bounds.split(text);
      const { count } = bounds;
      const firsts = file.isMultiline ? joinEvents(text, bounds, reader.clock) : undefined;
      const numberOf = numbered ? (row: number) => before + (firsts?.[row] ?? row) + 1 : undefined;
      const block = blockOf(text, bounds, reader.clock);
      stats.headLines += count;
      stats.headBytes += text.length;
      const input = { stream: file.stream, block };
      const found = await matching.run(input);
      const matches = [...entriesOf(found, file.stream, numberOf)]
        .map((line, index) => ({ row: found.rows[index]!, line }))
        .filter(({ line }) => line.time >= from && line.time < through);
      stats.postFilterLines += matches.length;
      yield neighbours.take({ rows: block.rows, matches }, (first, end) =>
        first === end
          ? []
          : [...entriesOf(plain.runSync(input, { first, end }), file.stream, numberOf)],
      );
      before += count;
    }
    file.done(reader);
  } finally {
    reader.close();
  }
}

interface Piece {
  readonly rows: number;
  readonly matches: readonly { readonly row: number; readonly line: FileLine }[];
}

/** Puts the lines around matches to them. Between pieces it keeps what the next match may want. */
class Neighbours {
  readonly #around: Around;
  readonly #step: number;
  #group: number;
  /** The last lines that were not shown; no more than a match may want. */
  #carry: FileLine[] = [];
  /** Lines still wanted after the last match. */
  #after = 0;
  /** Whether a line was left out since the last that was shown. */
  #isApart = false;

  constructor(around: Around, { first, step }: { first: number; step: number }) {
    this.#around = around;
    this.#group = first;
    this.#step = step;
  }

  take(
    { rows, matches }: Piece,
    linesOf: (first: number, end: number) => readonly FileLine[],
  ): FileLine[] {
    const shown: FileLine[] = [];
    const show = (lines: readonly FileLine[], match: boolean) => {
      for (const line of lines) shown.push({ ...line, group: this.#group, match });
    };
    let at = 0;
    const passTo = (row: number) => {
      const behind = Math.min(this.#after, row - at);
      show(linesOf(at, at + behind), false);
      this.#after -= behind;
      at += behind;
    };
    const { before, after } = this.#around;
    for (const { row, line } of matches) {
      passTo(row);
      const ahead = this.#lastOf(linesOf(Math.max(at, row - before), row), row - at);
      if (this.#isApart) this.#group += this.#step;
      show(ahead, false);
      show([line], true);
      this.#carry = [];
      this.#isApart = false;
      this.#after = after;
      at = row + 1;
    }
    passTo(rows);
    this.#carry = this.#lastOf(linesOf(Math.max(at, rows - before), rows), rows - at);
    return shown;
  }

  /** Of the lines since the last that was shown those that a match here would want. */
  #lastOf(fresh: readonly FileLine[], count: number): FileLine[] {
    const { before } = this.#around;
    const room = count > before ? 0 : before - count;
    const kept = room === 0 ? [] : this.#carry.slice(-room);
    if (count > before || kept.length < this.#carry.length) this.#isApart = true;
    return [...kept, ...fresh];
  }
}

/** Up to the last match that is wanted, and what stands behind it. */
export async function* firstMatches(
  batches: AsyncIterable<readonly FileLine[]>,
  { limit, after }: { limit: number; after: number },
): AsyncGenerator<readonly FileLine[]> {
  let [left, behind] = [limit, after];
  let last: FileLine | undefined;
  for await (const batch of batches) {
    const taken: FileLine[] = [];
    for (const line of batch) {
      if (left > 0) {
        taken.push(line);
        if (line.match === true && --left === 0) last = line;
      } else if (behind-- > 0 && line.group === last?.group) {
        taken.push({ ...line, match: false });
      } else {
        yield taken;
        return;
      }
    }
    yield taken;
    if (left === 0 && behind === 0) return;
  }
}

/** The last matches and what stands around them. */
export async function lastMatches(
  batches: AsyncIterable<readonly FileLine[]>,
  { limit, before }: { limit: number; before: number },
): Promise<{ lines: readonly FileLine[]; isCut: boolean }> {
  let held: FileLine[] = [];
  let matches = 0;
  let isCut = false;
  const cut = () => {
    if (matches <= limit) return;
    let first = held.length;
    for (let left = limit; left > 0; ) if (held[--first]!.match === true) left--;
    let start = first;
    while (start > 0 && first - start < before && held[start - 1]!.group === held[first]?.group)
      start--;
    const ahead = held.slice(start, first).map((line) => ({ ...line, match: false }));
    held = [...ahead, ...held.slice(first)];
    matches = limit;
    isCut = true;
  };
  for await (const batch of batches) {
    for (const line of batch) {
      held.push(line);
      if (line.match === true) matches++;
    }
    if (matches > 2 * limit) cut();
  }
  cut();
  return { lines: held, isCut };
}

/** Matches and their neighbours as groups of lines, stream by stream, with as few lines held as will do. */

import type { StreamId } from "../../model/block.ts";
import type { Around, LineEntry } from "../../ports/query-service.ts";
import type { Budget } from "../runtime/budget.ts";

/** Lines of a group that are given before it ends. */
const PART_LINES = 1024;

/** A row of a block, in the query's direction; the text is made when it is shown. */
export interface Row {
  readonly match: LineEntry | undefined;
  readonly plain: () => LineEntry;
}

interface Open {
  /** Lines before the one that the stream is at, not shown yet; without text where they are of its block. */
  carry: (LineEntry | Row)[];
  /** Neighbours still wanted after the last match. */
  after: number;
  /** Number of the group that the next line belongs to if it is shown. */
  group: number | undefined;
  lines: LineEntry[];
  /** Held for `carry`. */
  bytes: number;
}

export class Groups {
  /** Streams whose last match still wants neighbours. */
  #waiting = 0;
  readonly #around: Around;
  readonly #budget: Budget;
  readonly #streams = new Map<StreamId, Open>();
  #ready: LineEntry[][] = [];
  #count = 0;

  constructor(around: Around, budget: Budget) {
    this.#around = around;
    this.#budget = budget;
  }

  get areWaiting(): boolean {
    return this.#waiting > 0;
  }

  take(stream: StreamId, rows: Iterable<Row>, isWanted: (entry: LineEntry) => boolean): void {
    const open = this.#of(stream);
    const { before, after } = this.#around;
    for (const row of rows) {
      if (row.match !== undefined && isWanted(row.match)) {
        for (const earlier of open.carry.splice(0)) this.#show(open, plainOf(earlier), false);
        this.#show(open, row.match, true);
        this.#want(open, after);
      } else if (open.after > 0) {
        this.#show(open, row.plain(), false);
        this.#want(open, open.after - 1);
      } else {
        open.carry.push(row);
        if (open.carry.length <= before) continue;
        // A line is left out here, so what comes next is apart from what was shown.
        open.carry.shift();
        this.#close(open);
      }
    }
    // The block goes; its last lines may still be wanted.
    this.#budget.release(open.bytes);
    const kept = open.carry.map(plainOf);
    open.carry = kept;
    open.bytes = kept.reduce((sum, { line }) => sum + bytesOf(line), 0);
    this.#budget.hold(open.bytes);
  }

  /** Groups that are complete, or long enough to be given in parts. */
  *done(): Generator<readonly LineEntry[]> {
    const ready = this.#ready;
    this.#ready = [];
    for (const lines of ready) {
      for (const { line } of lines) this.#budget.release(bytesOf(line));
      yield lines;
    }
  }

  finish(): void {
    for (const open of this.#streams.values()) this.#close(open);
  }

  #of(stream: StreamId): Open {
    let open = this.#streams.get(stream);
    if (open === undefined) {
      open = { carry: [], after: 0, group: undefined, lines: [], bytes: 0 };
      this.#streams.set(stream, open);
    }
    return open;
  }

  #want(open: Open, count: number): void {
    this.#waiting += Number(count > 0) - Number(open.after > 0);
    open.after = count;
  }

  #show(open: Open, entry: LineEntry, match: boolean): void {
    open.group ??= ++this.#count;
    this.#budget.hold(bytesOf(entry.line));
    open.lines.push({ ...entry, match, group: open.group });
    if (open.lines.length >= PART_LINES) this.#give(open);
  }

  #close(open: Open): void {
    open.group = undefined;
    this.#give(open);
  }

  #give(open: Open): void {
    if (open.lines.length > 0) this.#ready.push(open.lines);
    open.lines = [];
  }
}

function plainOf(line: LineEntry | Row): LineEntry {
  return "plain" in line ? line.plain() : line;
}

function bytesOf(line: string): number {
  return 120 + 2 * line.length;
}

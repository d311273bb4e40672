/**
 * Log queries over files: each is read from top to bottom, and whole pieces are searched before anybody looks at
 * lines. Lines get times and labels when they have passed the search.
 */
import { rawText } from "../../bytes/raw-text.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { joinEvents } from "../../logfile/events.ts";
import type { LineClock } from "../../logfile/line-clock.ts";
import { LineBounds } from "../../logfile/line-pieces.ts";
import type { LogReader } from "../../logfile/log-reader.ts";
import type { Survivors } from "../../logql/stages/pipeline.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LinesInput } from "../operators/ordered-rows.ts";
import { type FileLine, inOneOrder, type LineQueue } from "./file-order.ts";
import { candidatesOf } from "./line-candidates.ts";

/** A log and the stream that its lines are of. */
export interface FileStream {
  readonly stream: StreamId;
  /** True for a log that any selector means, since there is no other. */
  readonly isAny?: boolean;
  /** Whether a stack trace is one line with the line before it. */
  readonly isMultiline?: boolean;
  /** Of the file as it lies there. */
  readonly bytes: number;
  /** The first time in it, nanoseconds. */
  readonly first: bigint;
  /** Begins at the start each time. */
  open(): Promise<LogReader>;
  /** To be called when it was read to its end. */
  done(reader: LogReader): void;
}

export interface FileLinesOptions {
  readonly log: LogExpr;
  readonly search: ByteSearch;
  /** Whether lines are to have their numbers, for which all must be counted. */
  readonly numbered: boolean;
  /** Whether statistics are to count all lines that were searched. */
  readonly isMeasured: boolean;
  /** Neither query nor output uses the labels of single lines, such as the level. */
  readonly skipsLineLabels?: boolean;
}

/** The lines that the stages leave; going backward the last come first, and must be waited for. */
export function fileLines(
  files: readonly FileStream[],
  options: FileLinesOptions,
): (parts: LinesInput) => AsyncGenerator<readonly FileLine[]> {
  return async function* (parts) {
    const queues = files.map((file): LineQueue => {
      return { first: file.first, read: () => linesOf(file, options, parts) };
    });
    const lines = inOneOrder(queues);
    if (parts.request.direction === "forward") yield* lines;
    else yield* fromTheEnd(lines, parts);
  };
}

async function* linesOf(
  file: FileStream,
  { log, search, numbered, isMeasured, skipsLineLabels = false }: FileLinesOptions,
  { pipeline, request, context }: LinesInput,
): AsyncGenerator<readonly FileLine[]> {
  const { from, through } = request;
  const { stats, clock, signal } = context;
  const pacer = new Pacer(clock, signal);
  const isSplit = numbered || isMeasured || file.isMultiline === true;
  const candidates = isSplit ? undefined : candidatesOf(log.stages, { search, clock });
  const bounds = new LineBounds();
  const reader = await file.open();
  let before = 0;
  try {
    for (;;) {
      const next = reader.next();
      const text = next instanceof Promise ? await next : next;
      if (text === undefined) break;
      const turn = pacer.step();
      if (turn !== undefined) await turn;
      if (candidates?.(text, bounds) !== true) bounds.split(text);
      stats.headBytes += text.length;
      stats.headLines += bounds.count;
      if (bounds.count === 0) continue;
      const { count } = bounds;
      const firsts = file.isMultiline ? joinEvents(text, bounds, reader.clock) : undefined;
      const block = blockOf(text, bounds, reader.clock, { hasLevels: !skipsLineLabels });
      const found = pipeline.run({ stream: file.stream, block });
      const survivors = found instanceof Promise ? await found : found;
      const numberOf = (row: number) => before + (firsts?.[row] ?? row) + 1;
      const lines = [...entriesOf(survivors, file.stream, numbered ? numberOf : undefined)].filter(
        ({ time }) => time >= from && time < through,
      );
      stats.postFilterLines += lines.length;
      if (lines.length > 0) yield lines;
      before += count;
    }
    file.done(reader);
  } finally {
    reader.close();
  }
}

/** Lines as a block. Its rows lie as in the file, whatever their times. */
export function blockOf(
  text: Uint8Array,
  bounds: LineBounds,
  clock: LineClock,
  { hasLevels = true } = {},
): Block {
  const { starts, ends, count: rows } = bounds;
  const times = new BigInt64Array(rows);
  clock.fill(text, bounds, times);
  const block = { rows, times, text, starts, ends };
  return hasLevels ? { ...block, metadata: clock.labels.column(text, bounds) } : block;
}

/** What is left of a block, ready to outlive it. */
export function* entriesOf(
  survivors: Survivors,
  stream: StreamId,
  numberOf?: (row: number) => number,
): Generator<FileLine> {
  for (let index = 0; index < survivors.count; index++) {
    const text = survivors.line(index);
    const line = {
      stream,
      time: survivors.time(index),
      labels: survivors.labelsOf(index),
      // What is no UTF-8 goes out as it came.
      line: text.includes("\ufffd") ? rawText(survivors.bytes(index)) : text,
    };
    yield numberOf === undefined ? line : { ...line, number: numberOf(survivors.rows[index]!) };
  }
}

/** The last lines first. Of so many as nobody wants only the last are kept. */
async function* fromTheEnd(
  batches: AsyncIterable<readonly FileLine[]>,
  { limit: wanted, budget }: LinesInput,
): AsyncGenerator<readonly FileLine[]> {
  const held: FileLine[] = [];
  for await (const batch of batches) {
    for (const { line } of batch) budget.hold(bytesOf(line));
    held.push(...batch);
    if (held.length < 2 * wanted) continue;
    for (const { line } of held.splice(0, held.length - wanted)) budget.release(bytesOf(line));
  }
  yield held.slice(Math.max(0, held.length - wanted)).reverse();
}

function bytesOf(line: string): number {
  return 120 + 2 * line.length;
}

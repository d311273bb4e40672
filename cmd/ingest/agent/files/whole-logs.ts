/** Logs that are read once from start to end, and whose positions count lines: compressed files, standard input. */
import type { Reader } from "../../../../core/agent/entry.ts";
import { type Destination, type Intake, PIECE_BYTES } from "../../../../core/agent/intake.ts";
import { utf8 } from "../../../../core/bytes/text.ts";
import { asUtf8 } from "../../../../core/logfile/encoding.ts";
import { LineBounds, LinePieces } from "../../../../core/logfile/line-pieces.ts";
import type { LogFile } from "../../../../core/ports/log-file.ts";
import { runtime } from "../../../wire/runtime.ts";
import { createDecoder } from "./decoder.ts";

export interface WholeLogsOptions {
  readonly intake: Intake;
  readonly destinations: readonly Destination[];
  /** UTF-8 and UTF-16 are told by their bytes. */
  readonly encoding: string;
  /** Lines at the start that were read before. */
  readonly skipped?: number;
  readonly reader?: Reader;
  /** Told how many lines are in, before they are put away. */
  readonly reached?: (lines: number) => void;
  readonly signal: AbortSignal;
}

/** Throws when one ends early, after the lines that it has. */
export async function readWhole(
  logs: readonly Pick<LogFile, "open">[],
  options: WholeLogsOptions,
): Promise<void> {
  const { intake, destinations, encoding, skipped = 0, reader, reached, signal } = options;
  const bounds = new LineBounds();
  let before = 0;
  for await (const text of piecesOf(logs, encoding)) {
    bounds.split(text);
    for (let row = Math.max(0, skipped - before); row < bounds.count && !signal.aborted; ) {
      const [starts, ends] = [bounds.starts.subarray(row), bounds.ends.subarray(row)];
      const first = before + row;
      const originOf = reader && ((each: number) => ({ reader, start: first + each }));
      row += intake.takeLines(
        destinations,
        { text, starts, ends, count: bounds.count - row },
        originOf,
      );
      reached?.(before + row);
      for (const { job } of destinations) await intake.room(job, signal);
    }
    before += bounds.count;
    await runtime.clock.sleep(0);
    if (signal.aborted) return;
  }
}

async function* piecesOf(logs: readonly Pick<LogFile, "open">[], encoding: string) {
  const decoder = /^(utf|$)/i.test(encoding) ? undefined : createDecoder(encoding);
  for (const log of logs) {
    const stream = await asUtf8(await log.open());
    try {
      const pieces = new LinePieces(stream, PIECE_BYTES);
      for (let text = await pieces.next(); text !== undefined; text = await pieces.next()) {
        // The rest of a line that was cut off comes when the file is whole.
        if (stream.fault !== undefined && text.at(-1) !== 10) break;
        yield decoder === undefined ? text : utf8(decoder.decode(text));
      }
      if (stream.fault !== undefined) throw new Error(stream.fault);
    } finally {
      stream.close();
    }
  }
}

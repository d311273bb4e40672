/**
 * Reads inputs that cannot seek, such as compressed files and standard input, from start to end.
 * Positions are line counts.
 */
import type { Reader } from "../../../core/agent/entry.ts";
import {
  type Destination,
  type EntryProcessor,
  READ_BLOCK_BYTES,
} from "../../../core/agent/processor.ts";
import { asUtf8 } from "../../../core/analysis/logfile/encoding.ts";
import { LineBounds, LineSplitter } from "../../../core/analysis/logfile/line-splitter.ts";
import { CR_ALONE, hasCrLineEnds } from "../../../core/lib/text/encoding.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { runtime } from "../../platform/runtime.ts";

const NEWLINE = 10;

export interface SequentialReadOptions {
  readonly processor: EntryProcessor;
  /** The jobs that receive each line, with the labels to attach. */
  readonly destinations: readonly Destination[];
  /** The configured encoding. It is empty for UTF-8. */
  readonly encoding: string;
  /** The number of leading lines that an earlier run has read. */
  readonly linesToSkip?: number;
  /**
   * Converts a line number to a position that can be saved. Omit it if the input cannot be resumed.
   */
  readonly reader?: Reader;
  /** Called with the total number of lines processed, before they are flushed. */
  readonly onProgress?: (lines: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Passes all lines of the inputs to the processor. If an input is truncated, processes its complete
 * lines and then throws.
 */
export async function readSequentially(
  logs: readonly Pick<LogFile, "open">[],
  options: SequentialReadOptions,
): Promise<void> {
  const {
    processor,
    destinations,
    encoding,
    linesToSkip = 0,
    reader,
    onProgress,
    signal,
  } = options;
  const bounds = new LineBounds();
  let linesBeforeBlock = 0;
  for await (const text of readBlocks(logs, encoding)) {
    bounds.split(text);
    // A rate limit can make the processor take only some lines, so repeat until the block is done.
    for (
      let row = Math.max(0, linesToSkip - linesBeforeBlock);
      row < bounds.count && !signal.aborted;
    ) {
      const starts = bounds.starts.subarray(row);
      const ends = bounds.ends.subarray(row);
      const firstLineNumber = linesBeforeBlock + row;
      const getOrigin = reader && ((index: number) => ({ reader, start: firstLineNumber + index }));
      row += processor.processLines(
        destinations,
        { text, starts, ends, count: bounds.count - row },
        getOrigin,
      );
      onProgress?.(linesBeforeBlock + row);
      for (const { job } of destinations) await processor.waitForCapacity(job, signal);
    }
    linesBeforeBlock += bounds.count;
    await runtime.clock.sleep(0);
    if (signal.aborted) return;
  }
}

async function* readBlocks(logs: readonly Pick<LogFile, "open">[], encoding: string) {
  for (const log of logs) {
    const stream = await asUtf8(await log.open(), encoding);
    try {
      const blocks = new LineSplitter(stream, READ_BLOCK_BYTES);
      let text = await blocks.next();
      if (text !== undefined && hasCrLineEnds(text)) throw new Error(CR_ALONE);
      for (; text !== undefined; text = await blocks.next()) {
        // If the input breaks off without a newline, the last line is read later, when
        // the file is complete.
        if (stream.fault !== undefined && text.at(-1) !== NEWLINE) break;
        yield text;
      }
      if (stream.fault !== undefined) throw new Error(stream.fault);
    } finally {
      stream.close();
    }
  }
}

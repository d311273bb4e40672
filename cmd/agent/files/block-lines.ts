/** Presents a block of a tailed file as the lines that Promtail would send. */
import { type FileBlock, toUtf8 } from "../../../adapters/disk/tailed-file.ts";
import type { Lines } from "../../../core/agent/entry-writer.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { findLastLineEnd } from "../../../core/lib/text/encoding.ts";

export interface BlockLines extends Lines {
  /** The offset of each line in the original, undecoded block. */
  readonly offsets: ArrayLike<number>;
}

const RETURN = 13;
const bounds = new LineBounds();

/** The result shares buffers and is valid only until the next call. */
export function splitBlock(block: FileBlock, encoding: string): BlockLines {
  const text = toUtf8(block, encoding);
  bounds.split(text);
  const { starts, ends } = bounds;
  const offsets = findOffsets(block.text, encoding);
  const markBytes = encoding === "utf-8" ? block.text.length - text.length : 0;
  let count = 0;
  for (let row = 0; row < bounds.count; row++) {
    let start = starts[row]!;
    // Promtail keeps a carriage return, which `bounds` leaves out.
    const end = ends[row]! + (text[ends[row]!] === RETURN ? 1 : 0);
    // If a file is truncated while a program writes to it, the next line is preceded by zero
    // bytes. They are skipped. An empty line is kept, but a line of only zeros is not.
    while (start < end && text[start] === 0) start++;
    if (start === end && start > starts[row]!) continue;
    offsets[count] = encoding === "utf-8" ? markBytes + start : offsets[row]!;
    starts[count] = start;
    ends[count++] = end;
  }
  return { text, starts, ends, count, offsets };
}

function findOffsets(original: Uint8Array, encoding: string): Uint32Array {
  const offsets = new Uint32Array(bounds.count);
  if (encoding === "utf-8") return offsets;
  for (let row = bounds.count - 1, end = original.length; row > 0; row--)
    end = offsets[row] = findLastLineEnd(original.subarray(0, end - 1), encoding);
  return offsets;
}

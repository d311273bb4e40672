/**
 * Checks from a file's first bytes that it is text. A glob such as `/var/log/*`
 * also matches archives and binary files, which the log-shipping agent must skip.
 */
import { detectContainerFormat } from "../../../adapters/disk/detect-format.ts";
import type { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { chooseEncoding, isUtf16 } from "../../../core/lib/text/encoding.ts";

/** The number of bytes inspected. */
export const HEAD_BYTES = 1024;
const NEWLINE = 10;

/** Thrown when a file is binary, compressed or otherwise not readable as lines. */
export class NotTextError extends Error {
  override readonly name = "NotTextError";
  readonly isCompressed: boolean;

  constructor(message: string, { isCompressed = false } = {}) {
    super(message);
    this.isCompressed = isCompressed;
  }
}

const COMPRESSED_NAME = /\.(gz|tgz|z|bz2|xz|zst|zip)$/i;

export function isCompressedName(path: string): boolean {
  return COMPRESSED_NAME.test(path);
}

/** Returns the file's encoding. Throws NotTextError for a binary or compressed file. */
export function checkTextFile(head: Uint8Array, configured: string): string {
  const compression = detectContainerFormat(head);
  if (compression !== undefined)
    throw new NotTextError(`it is compressed (${compression})`, { isCompressed: true });
  const { encoding } = chooseEncoding(head, configured);
  if (isUtf16(encoding)) return encoding;
  // A writer that keeps its old offset after a truncation leaves leading zeros.
  const text = Buffer.from(head).toString("latin1").replace(/^\0+/, "");
  // A crash can also leave a run of zeros between lines, but none between single characters.
  if (/(?:[ -~]\0){4}/.test(text))
    throw new NotTextError("it is not a text file, or needs a setting such as encoding: utf-16le");
  if (text.includes("\0") && (head.some(isBinaryByte) || !head.includes(NEWLINE)))
    throw new NotTextError("it is not a text file");
  return encoding;
}

/**
 * Throws NotTextError if a file with zeros in its first bytes is binary. The check looks at the end of
 * the data: a log with a hole ends in text, whereas a sparse table such as `lastlog` ends in a
 * binary record.
 */
export function checkSparseFile(file: TailedFile): void {
  const end = file.findDataEnd();
  const lastBytes = file.readBytesAt(Math.max(0, end - HEAD_BYTES), Math.min(end, HEAD_BYTES));
  if (lastBytes.at(-1) === NEWLINE || !lastBytes.includes(0)) return;
  if (end < file.size || lastBytes.some(isBinaryByte))
    throw new NotTextError("it is not a text file");
}

/** The control characters 1 to 6 do not occur in text. */
function isBinaryByte(byte: number): boolean {
  return byte >= 1 && byte <= 6;
}

/** Detects from a file's first bytes whether it is text, and in which encoding. */
import { detectContainerFormat } from "../../../adapters/disk/detect-format.ts";
import type { TailedFile } from "../../../adapters/disk/tailed-file.ts";
import { detectEncoding } from "../../../core/analysis/logfile/encoding.ts";

/** The number of bytes inspected. */
export const HEAD_BYTES = 1024;

/** A matched file is binary, compressed or otherwise not readable as lines. */
export class NotText extends Error {
  override readonly name = "NotText";
  readonly isCompressed: boolean;

  constructor(text: string, isCompressed: boolean) {
    super(text);
    this.isCompressed = isCompressed;
  }
}

const COMPRESSED_NAME = /\.(gz|tgz|z|bz2|xz|zst|zip)$/i;

export function isCompressedName(path: string): boolean {
  return COMPRESSED_NAME.test(path);
}

/** The name of the encoding, "" for UTF-8. Throws NotText. */
export function detectTextEncoding(head: Uint8Array, configured: string): string {
  const compression = detectContainerFormat(head);
  if (compression !== undefined) throw new NotText(`it is compressed (${compression})`, true);
  const { encoding } = detectEncoding(head);
  if (encoding !== "utf-8") return encoding;
  if (configured !== "") return /^utf-?8$/i.test(configured) ? "" : configured.toLowerCase();
  // A writer that keeps its old offset after a truncation leaves leading zeros.
  const first = head.findIndex((byte) => byte !== 0);
  if (first < 0 || !head.subarray(first).includes(0)) return "";
  // A crash can also leave zeros between lines.
  const hasControls = head.some((byte) => byte > 0 && byte < 7);
  if (hasControls || !head.includes(10)) throw new NotText("it is not a text file", false);
  return "";
}

/**
 * Judges a file with zeros in its head by the end of its data. A log with a hole ends in lines; a sparse table such as
 * `lastlog` ends in a record. Throws NotText.
 */
export function checkSparseFile(file: TailedFile): void {
  const end = file.dataEnd();
  const last = file.bytesAt(Math.max(0, end - HEAD_BYTES), Math.min(end, HEAD_BYTES));
  if (last.at(-1) === 10 || !last.includes(0)) return;
  if (end < file.size || last.some((byte) => byte > 0 && byte < 7))
    throw new NotText("it is not a text file", false);
}

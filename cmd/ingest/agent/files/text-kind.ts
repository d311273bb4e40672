/** What the first bytes of a file say of it: whether it is text, and how that is written. */
import { packingOf } from "../../../../adapters/disk/packing.ts";
import type { TailedFile } from "../../../../adapters/disk/tailed-file.ts";
import { encodingOf } from "../../../../core/logfile/encoding.ts";

/** Bytes that are looked at. */
export const HEAD_BYTES = 1024;

/** A file that matches a path and has no lines in it as it lies there. */
export class NotText extends Error {
  override readonly name = "NotText";
  readonly isPacked: boolean;

  constructor(text: string, isPacked: boolean) {
    super(text);
    this.isPacked = isPacked;
  }
}

const PACKED_NAME = /\.(gz|tgz|z|bz2|xz|zst|zip)$/i;

export function isPackedName(path: string): boolean {
  return PACKED_NAME.test(path);
}

/** The name of the encoding, "" for UTF-8. Throws NotText. */
export function textEncodingOf(head: Uint8Array, wanted: string): string {
  const packing = packingOf(head);
  if (packing !== undefined) throw new NotText(`it is compressed (${packing})`, true);
  const { encoding } = encodingOf(head);
  if (encoding !== "utf-8") return encoding;
  if (wanted !== "") return /^utf-?8$/i.test(wanted) ? "" : wanted.toLowerCase();
  // A writer that goes on at its old place after the file was emptied leaves zeros in front.
  const first = head.findIndex((byte) => byte !== 0);
  if (first < 0 || !head.subarray(first).includes(0)) return "";
  // So may a crash, between lines.
  const hasControls = head.some((byte) => byte > 0 && byte < 7);
  if (hasControls || !head.includes(10)) throw new NotText("it is no text", false);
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
    throw new NotText("it is no text", false);
}

/**
 * systemd's Journal Export Format. Entries end with an empty line, and a field is one of
 *
 *   NAME=text \n
 *   NAME \n size (u64, little-endian) bytes \n
 */
import { rawText } from "../../bytes/raw-text.ts";
import type { Label } from "../../model/labels.ts";
import { Unread } from "./unread.ts";

export type JournalEntry = ReadonlyMap<string, string>;

const NEWLINE = 10;
/** A field may be a whole core dump: what is longer is cut. */
const FIELD_BYTES_MAX = 4 << 20;

export class JournalExport {
  readonly #unread = new Unread();
  #fields = new Map<string, string>();
  #skipped = 0;

  *add(piece: Uint8Array): Generator<JournalEntry> {
    const unread = this.#unread;
    unread.add(piece);
    for (;;) {
      if (this.#skipped > 0) this.#skipped -= unread.take(this.#skipped).length;
      const { bytes } = unread;
      const end = bytes.indexOf(NEWLINE);
      if (end < 0) return;
      const line = rawText(bytes.subarray(0, Math.min(end, FIELD_BYTES_MAX)));
      const equals = line.indexOf("=");
      if (equals >= 0) this.#fields.set(line.slice(0, equals), line.slice(equals + 1));
      else if (end > 0 && !this.#readBinary(line, bytes.subarray(end + 1))) return;
      unread.take(end + 1);
      if (end > 0 || this.#fields.size === 0) continue;
      const entry = this.#fields;
      this.#fields = new Map();
      yield entry;
    }
  }

  /** False when not all of it is there yet. */
  #readBinary(name: string, bytes: Uint8Array): boolean {
    if (bytes.length < 8) return false;
    const size = Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true));
    const end = 8 + Math.min(size, FIELD_BYTES_MAX);
    if (bytes.length < end) return false;
    this.#fields.set(name, rawText(bytes.subarray(8, end)));
    this.#skipped = 8 + size + 1;
    return true;
  }
}

const PRIORITIES = ["emerg", "alert", "crit", "error", "warning", "notice", "info", "debug"];

/** What relabelling sees. */
export function journalLabels(entry: JournalEntry): Label[] {
  const labels = ownFields(entry).map(
    ([name, value]): Label => [`__journal_${name.toLowerCase()}`, value],
  );
  const priority = entry.get("PRIORITY");
  if (priority !== undefined)
    labels.push(["__journal_priority_keyword", PRIORITIES[Number(priority)] ?? priority]);
  return labels;
}

export function journalJson(entry: JournalEntry): string {
  return JSON.stringify(Object.fromEntries(ownFields(entry).sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** Those with two underscores say where the entry lies. */
function ownFields(entry: JournalEntry): Label[] {
  return [...entry].filter(([name]) => !name.startsWith("__"));
}

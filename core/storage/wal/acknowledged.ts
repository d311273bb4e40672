/**
 * Records how much of a segment was acknowledged, in a file beside it (FORMAT.md). Nothing else tells
 * a segment that was shortened or damaged from a write that a crash interrupted.
 *
 * Only the first entry is synced. The others survive the end of the process, and after a power
 * failure they still give a lower bound. Failures are ignored for the same reason.
 */

import { Corrupt } from "../../model/errors.ts";
import type { WalDisk, WalFile } from "../../ports/wal-disk.ts";
import { segmentName } from "./layout.ts";

const ENTRY_BYTES = 12;
/** Keeps an entry of twelve equal bytes from being valid. */
const CHECK_PATTERN = 0x61636b64;

export interface Acknowledged {
  readonly bytes: number;
  readonly records: number;
}

export class AcknowledgedFile {
  readonly #file: WalFile;
  readonly #entry = new Uint8Array(ENTRY_BYTES);
  readonly #view = new DataView(this.#entry.buffer);
  #records = 0;

  /** Call it before anything is written to the segment. */
  static async create(disk: WalDisk, index: number): Promise<AcknowledgedFile> {
    await disk.remove(acknowledgedName(index));
    const file = await disk.append(acknowledgedName(index), { hasTinyWrites: true });
    const created = new AcknowledgedFile(file);
    await created.add(0, 0);
    await file.sync().catch(() => {});
    return created;
  }

  private constructor(file: WalFile) {
    this.#file = file;
  }

  /** Adds `records` to the count. `endOffset` is the segment's size with them. */
  add(endOffset: number, records: number): Promise<void> {
    this.#records += records;
    this.#view.setUint32(0, endOffset);
    this.#view.setUint32(4, this.#records);
    this.#view.setUint32(8, endOffset ^ this.#records ^ CHECK_PATTERN);
    return this.#file.write(this.#entry).catch(() => {});
  }

  close(): Promise<void> {
    return this.#file.close().catch(() => {});
  }
}

/** Returns undefined if the segment's writer has left no valid entry, or the file is on bad sectors. */
export async function readAcknowledged(
  disk: WalDisk,
  index: number,
): Promise<Acknowledged | undefined> {
  const size = await disk.size(acknowledgedName(index));
  if (size === 0) return undefined;
  const file = await disk.read(acknowledgedName(index), 0, size).catch((error) => {
    if (error instanceof Corrupt) return new Uint8Array();
    throw error;
  });
  const view = new DataView(file.buffer, file.byteOffset, file.length);
  for (let entry = Math.floor(file.length / ENTRY_BYTES) - 1; entry >= 0; entry--) {
    const bytes = view.getUint32(entry * ENTRY_BYTES);
    const records = view.getUint32(entry * ENTRY_BYTES + 4);
    const check = view.getInt32(entry * ENTRY_BYTES + 8);
    if (check === (bytes ^ records ^ CHECK_PATTERN)) return { bytes, records };
  }
  return undefined;
}

function acknowledgedName(index: number): string {
  return `${segmentName(index)}.acked`;
}

/** Returns the index of the segment that such a file belongs to, or undefined for other names. */
export function parseAcknowledgedName(name: string): number | undefined {
  return /^\d{1,15}\.acked$/.test(name) ? Number.parseInt(name, 10) : undefined;
}

/**
 * Copies of recently uploaded index files in `active_index_directory`. The next ingester on
 * the disk, ours or Loki's, names their chunks to queriers, which would not see them until their next listing.
 *
 * Each copy has a receipt, `lokits/uploaded/<key>`, with the upload time and a hash. It tells the copy
 * from a file that Loki has yet to upload: a second upload could bring back chunks deleted since.
 */
import { fromUtf8, utf8 } from "../../../lib/bytes/text.ts";
import { xxhash64 } from "../../../lib/bytes/xxhash64.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { boltIngesterName } from "../../tsdb/table.ts";
import { listKeys } from "../objects/list-keys.ts";
import { openIndexFile } from "./stored-index.ts";
import { INDEX_PROPAGATION_MS, type UploadedChunks } from "./uploaded-chunks.ts";

const RECEIPTS = "lokits/uploaded/";

export async function keepCopy(
  folder: ObjectStore,
  key: string,
  bytes: Uint8Array,
  clock: Clock,
): Promise<void> {
  await folder.put(RECEIPTS + key, utf8(`${clock.nowMs()} ${xxhash64(bytes)}`));
  await folder.put(key, bytes);
}

/** False when Loki has written to the file since. */
export async function isUploadedCopy(folder: ObjectStore, key: string): Promise<boolean> {
  return (await readCopy(folder, key)) !== undefined;
}

async function readCopy(folder: ObjectStore, key: string) {
  const receipt = await readReceipt(folder, key);
  const bytes = receipt && (await folder.get(key));
  if (bytes === undefined || String(xxhash64(bytes)) !== receipt?.hash) return undefined;
  return { bytes, uploadedMs: receipt.uploadedMs };
}

/** The bucket is not enough: the compactor may merge a file before a querier has listed it or its replacement. */
export async function recallCopies(
  folder: ObjectStore,
  uploaded: UploadedChunks,
  codecs: Codecs,
): Promise<void> {
  for (const listed of await listKeys(folder, RECEIPTS)) {
    const key = listed.slice(RECEIPTS.length);
    const copy = await readCopy(folder, key);
    if (copy === undefined) continue;
    // The name tells the format, and boltdb-shipper copies have only a number.
    const name = key.endsWith(".tsdb")
      ? key
      : boltIngesterName(Number(key.split("/").at(-1)), "copy");
    const reader = await openIndexFile({ key: name }, copy.bytes, codecs);
    uploaded.restore(reader.wholeSeries(), copy.uploadedMs);
  }
}

export async function expireCopies(folder: ObjectStore, clock: Clock): Promise<void> {
  for (const listed of await listKeys(folder, RECEIPTS)) {
    const key = listed.slice(RECEIPTS.length);
    const receipt = await readReceipt(folder, key);
    if (receipt && receipt.uploadedMs + INDEX_PROPAGATION_MS > clock.nowMs()) continue;
    if (await isUploadedCopy(folder, key)) await folder.delete(key);
    await folder.delete(listed);
  }
}

async function readReceipt(folder: ObjectStore, key: string) {
  const bytes = await folder.get(RECEIPTS + key);
  if (bytes === undefined) return undefined;
  const [time, hash] = fromUtf8(bytes).split(" ");
  return { uploadedMs: Number(time), hash };
}

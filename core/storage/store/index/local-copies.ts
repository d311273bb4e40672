/**
 * Keeps copies of recently uploaded index files in `active_index_directory`. After a restart, the
 * ingester (lokits or Loki) reads them and reports their chunks to queriers, which may not have
 * listed the uploaded files yet.
 *
 * Each copy has a receipt, `lokits/uploaded/<key>`, with the upload time and a hash. The receipt
 * distinguishes a copy from a file that Loki has not uploaded yet. Uploading a copy again could
 * restore chunks that have since been deleted.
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

const RECEIPTS_PREFIX = "lokits/uploaded/";

/** Saves a copy of an uploaded file, with its receipt. */
export async function keepCopy(
  folder: ObjectStore,
  key: string,
  bytes: Uint8Array,
  clock: Clock,
): Promise<void> {
  await folder.put(RECEIPTS_PREFIX + key, utf8(`${clock.nowMs()} ${xxhash64(bytes)}`));
  await folder.put(key, bytes);
}

/** Whether the file has a receipt and has not been modified since its upload. */
export async function isUploadedCopy(folder: ObjectStore, key: string): Promise<boolean> {
  return (await readCopy(folder, key)) !== undefined;
}

async function readCopy(folder: ObjectStore, key: string) {
  const receipt = await readReceipt(folder, key);
  const bytes = receipt && (await folder.get(key));
  if (bytes === undefined || String(xxhash64(bytes)) !== receipt?.hash) return undefined;
  return { bytes, uploadedMs: receipt.uploadedMs };
}

/**
 * Loads the chunks of the local copies into `uploaded`. Reading the bucket is not enough, because
 * the compactor may already have replaced the files there.
 */
export async function restoreChunksFromCopies(
  folder: ObjectStore,
  uploaded: UploadedChunks,
  codecs: Codecs,
): Promise<void> {
  for (const receiptKey of await listKeys(folder, RECEIPTS_PREFIX)) {
    const key = receiptKey.slice(RECEIPTS_PREFIX.length);
    const copy = await readCopy(folder, key);
    if (copy === undefined) continue;
    // The format is inferred from the file name. A boltdb-shipper copy is named by a bare number,
    // so build a full name for it.
    const name = key.endsWith(".tsdb")
      ? key
      : boltIngesterName(Number(key.split("/").at(-1)), "copy");
    const reader = await openIndexFile({ key: name }, copy.bytes, codecs);
    uploaded.restore(reader.wholeSeries(), copy.uploadedMs);
  }
}

/**
 * Deletes the copies whose uploads all queriers have had time to see. A file that was modified
 * since its upload loses only its receipt.
 */
export async function expireCopies(folder: ObjectStore, clock: Clock): Promise<void> {
  for (const receiptKey of await listKeys(folder, RECEIPTS_PREFIX)) {
    const key = receiptKey.slice(RECEIPTS_PREFIX.length);
    const receipt = await readReceipt(folder, key);
    if (receipt && Math.abs(clock.nowMs() - receipt.uploadedMs) < INDEX_PROPAGATION_MS) continue;
    if (await isUploadedCopy(folder, key)) await folder.delete(key);
    await folder.delete(receiptKey);
  }
}

async function readReceipt(folder: ObjectStore, key: string) {
  const bytes = await folder.get(RECEIPTS_PREFIX + key);
  if (bytes === undefined) return undefined;
  const [time, hash] = fromUtf8(bytes).split(" ");
  return { uploadedMs: Number(time), hash };
}

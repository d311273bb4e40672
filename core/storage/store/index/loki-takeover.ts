/**
 * Uploads the index data that Loki left in its `active_index_directory`. The chunks are already in
 * the bucket and would otherwise stay unindexed. The directory may contain:
 *
 * - `multitenant/<table>/<name>.tsdb`: index files built but not uploaded.
 * - `wal/<period>/<seconds>/<segment>`: head WALs; older versions omit the period.
 * - `<table>/<start seconds>`: boltdb-shipper files.
 * - `uploader/name`: the node name for the boltdb-shipper files.
 */

import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { Corrupt } from "../../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { boltIngesterName, parseFileName } from "../../tsdb/table.ts";
import type { Buckets } from "../objects/buckets.ts";
import { listKeys } from "../objects/list-keys.ts";
import { readIndexHeadWal } from "./head-wal.ts";
import { isUploadedCopy } from "./local-copies.ts";
import { openIndexFile } from "./stored-index.ts";

interface TakeoverDeps {
  /** The active index directory. */
  readonly folder: ObjectStore;
  readonly buckets: Buckets;
  readonly logger: Logger;
}

const TSDB_FILE = /^multitenant\/([^/]+)\/([^/]+\.tsdb)$/;
const BOLT_FILE = /^[^/]+\/\d{9,11}$/;
const WAL_SEGMENT = /^wal\/(?:[^/]+\/)?\d+\/\d+$/;

/** Takes over the directory of the TSDB shipper. */
export async function takeOverTsdbIndex(deps: TakeoverDeps): Promise<void> {
  const keys = await listKeys(deps.folder, "multitenant/", TSDB_FILE);
  const files = await uploadFiles(deps, keys, async (name, bytes) => {
    if (parseFileName(name) === undefined) throw new Corrupt("it is not named like an index file");
    return { name, reader: IndexReader.open(bytes) };
  });
  const chunks = await uploadHeads(deps);
  if (files > 0 || chunks > 0) {
    deps.logger.log("info", "took over the index that an earlier Loki left", { files, chunks });
  }
}

/**
 * Takes over the directory of the BoltDB shipper, uploading files under the names that Loki would
 * use. Returns their number.
 */
export async function takeOverBoltIndex(deps: TakeoverDeps, codecs: Codecs): Promise<number> {
  const nameFile = await deps.folder.get("uploader/name");
  const uploader = nameFile === undefined ? "loki" : fromUtf8(nameFile).trim();
  return await uploadFiles(
    deps,
    await listKeys(deps.folder, "", BOLT_FILE),
    async (seconds, bytes) => {
      const name = boltIngesterName(Number(seconds), uploader);
      const reader = await openIndexFile({ key: name }, bytes, codecs);
      return { name, reader, compressed: await codecs.compress(ENCODINGS.gzip, bytes) };
    },
  );
}

type Upload = { name: string; reader: IndexReader<Uint8Array>; compressed?: Uint8Array };

/**
 * Uploads files and returns their number. An uploaded file is deleted unless it is kept as a local
 * copy. A corrupt file is logged and left in place.
 */
async function uploadFiles(
  { folder, buckets, logger }: TakeoverDeps,
  keys: readonly string[],
  open: (file: string, bytes: Uint8Array) => Promise<Upload>,
): Promise<number> {
  let count = 0;
  for (const key of keys) {
    if (await isUploadedCopy(folder, key)) continue;
    const [table = "", file = ""] = key.split("/").slice(-2);
    try {
      const bytes = await folder.get(key);
      if (bytes === undefined) throw new Corrupt("gone");
      const { name, reader, compressed } = await open(file, bytes);
      const bucket = buckets.all.find((candidate) => candidate.ownsTable(table));
      if (bucket === undefined) throw new Corrupt("no period of the schema has such a table");
      await bucket.files.upload(table, name, reader.bytes, compressed);
      // The upload may have saved a local copy under this same key.
      if (!(await isUploadedCopy(folder, key))) await folder.delete(key);
      count++;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      const fields = { file: key, err: error.message };
      logger.log("warn", "index file of an earlier Loki is left alone", fields);
    }
  }
  return count;
}

/**
 * Indexes the chunks recorded in the WALs of Loki's in-memory index (the "head"), then deletes the
 * WALs. Returns the number of chunks.
 */
async function uploadHeads({ folder, buckets, logger }: TakeoverDeps): Promise<number> {
  // Segment names are zero-padded numbers, so key order is write order.
  const keys = await listKeys(folder, "wal/", WAL_SEGMENT);
  const warn = (what: string) =>
    logger.log("warn", "the WAL of an index head is damaged", { what });
  let count = 0;
  for (const segments of Map.groupBy(keys, (key) => key.slice(0, key.lastIndexOf("/"))).values()) {
    const chunks = await readIndexHeadWal(folder, segments, warn);
    for (const chunk of chunks) buckets.remember(chunk);
    count += chunks.length;
  }
  if (count > 0) await buckets.uploadIndex();
  for (const key of keys) await folder.delete(key);
  return count;
}

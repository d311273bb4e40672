/**
 * What a Loki left in its `active_index_directory`: index files that were built and not uploaded, and
 * the logs of heads that were not built yet. Whoever takes its place uploads both, or the chunks that
 * they name would be in no index. The chunks themselves are in the bucket already.
 *
 *     multitenant/index_19658/1700000123-host-1700000000000000000.tsdb
 *     wal/filesystem_2020-10-24/1700000123/00000000
 *     wal/1700000123/00000000                                    as older versions named it
 *     index_19658/1797607638                                     boltdb-shipper, by its first second
 *     uploader/name                                              the node in the names of those files
 */

import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { Corrupt } from "../../../model/errors.ts";
import { groupBy } from "../../../model/maps.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import type { Journal } from "../../../ports/logger.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { boltIngesterName, parseFileName } from "../../tsdb/table.ts";
import type { Buckets } from "../objects/buckets.ts";
import { listKeys } from "../objects/list-keys.ts";
import { readHeadLog } from "./head-log.ts";
import { isUploadedCopy } from "./local-copies.ts";
import { openIndexFile } from "./stored-index.ts";

interface LeftoverParts {
  /** The active index directory. */
  readonly folder: ObjectStore;
  readonly buckets: Buckets;
  readonly journal: Journal;
}

const BUILT = /^multitenant\/([^/]+)\/([^/]+\.tsdb)$/;
const BOLT = /^[^/]+\/\d{9,11}$/;
const LOGGED = /^wal\/(?:[^/]+\/)?\d+\/\d+$/;

/** For the directory of the tsdb shipper. */
export async function takeLeftovers(parts: LeftoverParts): Promise<void> {
  const keys = await listKeys(parts.folder, "multitenant/", BUILT);
  const files = await uploadFiles(parts, keys, async (name, bytes) => {
    if (parseFileName(name) === undefined) throw new Corrupt("it is not named like an index file");
    return { name, reader: IndexReader.open(bytes) };
  });
  const chunks = await takeHeads(parts);
  if (files > 0 || chunks > 0) {
    parts.journal.log("info", "took over the index that an earlier Loki left", { files, chunks });
  }
}

/** For the directory of the boltdb shipper. Files get the names that Loki would have given them. */
export async function takeBoltLeftovers(parts: LeftoverParts, codecs: Codecs): Promise<number> {
  const named = await parts.folder.get("uploader/name");
  const uploader = named === undefined ? "loki" : fromUtf8(named).trim();
  return await uploadFiles(
    parts,
    await listKeys(parts.folder, "", BOLT),
    async (seconds, bytes) => {
      const name = boltIngesterName(Number(seconds), uploader);
      const reader = await openIndexFile({ key: name }, bytes, codecs);
      return { name, reader, packed: await codecs.compress(ENCODINGS.gzip, bytes) };
    },
  );
}

type Upload = { name: string; reader: IndexReader; packed?: Uint8Array };

/** A damaged file stays and is logged; an uploaded one is removed, unless it is kept as a copy. */
async function uploadFiles(
  { folder, buckets, journal }: LeftoverParts,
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
      const { name, reader, packed } = await open(file, bytes);
      const bucket = buckets.all.find((some) => some.ownsTable(table));
      if (bucket === undefined) throw new Corrupt("no period of the schema has such a table");
      await bucket.files.upload(table, name, reader.bytes, packed);
      if (!(await isUploadedCopy(folder, key))) await folder.delete(key);
      count++;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      const fields = { file: key, err: error.message };
      journal.log("warn", "index file of an earlier Loki is left alone", fields);
    }
  }
  return count;
}

async function takeHeads({ folder, buckets, journal }: LeftoverParts): Promise<number> {
  // Key order is segment order, since their names are numbers of one length.
  const keys = await listKeys(folder, "wal/", LOGGED);
  const warn = (what: string) => journal.log("warn", "damage in a head's log", { what });
  let count = 0;
  for (const segments of groupBy(keys, (key) => key.slice(0, key.lastIndexOf("/"))).values()) {
    const chunks = await readHeadLog(folder, segments, warn);
    for (const chunk of chunks) buckets.remember(chunk);
    count += chunks.length;
  }
  if (count > 0) await buckets.uploadIndex();
  for (const key of keys) await folder.delete(key);
  return count;
}

/**
 * What a Loki that wrote boltdb-shipper left in its `active_index_directory`: files of the last minutes, which it would
 * have uploaded at its next start under the same names.
 *
 *     uploader/name              vm-1797607627501175782
 *     index_19658/1797607638     a table's file, by the second in which it began
 */
import { fromUtf8 } from "../../bytes/text.ts";
import { boltIngesterName } from "../../index/table.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { GetOptions } from "../../ports/object-store.ts";
import type { LeftoverParts } from "./leftovers.ts";
import { isUploadedCopy } from "./local-copies.ts";
import { fetchStoredIndex } from "./stored-index.ts";

const LEFT = /^([^/]+)\/(\d{9,11})$/;

/** What is damaged stays where it is and is told to the journal; what is uploaded is removed. Gives how many were. */
export async function takeBoltLeftovers(
  { folder, buckets, journal }: LeftoverParts,
  codecs: Codecs,
): Promise<number> {
  const named = await folder.get("uploader/name");
  const uploader = named === undefined ? "loki" : fromUtf8(named).trim();
  const keys: string[] = [];
  for await (const { key } of folder.list(""))
    if (LEFT.test(key) && !(await isUploadedCopy(folder, key))) keys.push(key);
  let count = 0;
  for (const key of keys) {
    const [, table = "", seconds] = LEFT.exec(key)!;
    const bucket = buckets.all.find((some) => some.ownsTable(table));
    const warn = (err: string) =>
      journal.log("warn", "index file of an earlier Loki is left alone", { file: key, err });
    if (bucket === undefined) {
      warn("no period of the schema has such a table");
      continue;
    }
    const name = boltIngesterName(Number(seconds), uploader);
    try {
      const objects = { get: (_: string, options?: GetOptions) => folder.get(key, options) };
      const found = await fetchStoredIndex({ key: `${table}/${name}` }, { objects, codecs });
      if (found === undefined) continue;
      const packed = await codecs.compress(ENCODINGS.gzip, (await folder.get(key))!);
      await bucket.files.upload(table, name, found.bytes, packed);
      if (!(await isUploadedCopy(folder, key))) await folder.delete(key);
      count++;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      warn(error.message);
    }
  }
  return count;
}

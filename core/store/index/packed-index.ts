/** An index file of ours as its table has them in the bucket: as it is, or as a file of Loki's older index. */
import { type BoltTable, writeBoltIndex } from "../../boltdb/write-index.ts";
import { IndexReader } from "../../index/reader.ts";
import { isBolt } from "../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";

export async function packIndex(
  bytes: Uint8Array,
  table: BoltTable,
  codecs: Codecs,
): Promise<Uint8Array> {
  if (!isBolt(table.table.period)) return await codecs.compress(ENCODINGS.gzip, bytes);
  const gzip = codecs.gzip();
  await writeBoltIndex(IndexReader.open(bytes), table, (piece) => gzip.write(piece));
  return await gzip.finish();
}

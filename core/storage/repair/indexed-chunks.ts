/**
 * Collects the chunks that a bucket's index references, while a compactor may be replacing its
 * files.
 */
import { checkIndex } from "./check-index.ts";
import type { Finding } from "./finding.ts";
import { type IndexFolder, type IndexObject, listIndex } from "./index-walk.ts";
import { RefTable } from "./ref-table.ts";

/** The index is listed up to this many times if files disappear while being read. */
const LISTINGS_MAX = 4;

export interface IndexedChunks {
  readonly refs: RefTable;
  readonly files: readonly IndexObject[];
}

/** Reads and checks every index file. */
export async function readIndexedChunks(
  folder: IndexFolder,
  report: (finding: Finding) => Promise<void>,
): Promise<IndexedChunks> {
  const refs = new RefTable();
  const seen = new Set<string>();
  for (let attempt = 1; ; attempt++) {
    const files = await listIndex(folder);
    let missing = 0;
    for (const indexFile of files) {
      if (seen.has(indexFile.key)) continue;
      folder.signal?.throwIfAborted();
      const stored = await folder.store.get(indexFile.key);
      if (stored === undefined) {
        missing++;
        continue;
      }
      seen.add(indexFile.key);
      const findings = await checkIndex(indexFile, stored, folder.codecs, (series) => {
        for (const ref of series.chunks) refs.add({ ...series, ...ref }, ref);
      });
      for (const finding of findings) await report(finding);
    }
    if (missing === 0 || attempt === LISTINGS_MAX) return { refs, files };
  }
}

/** Returns the current references, rereading the index only if its file list has changed. */
export async function refreshIndexedChunks(
  folder: IndexFolder,
  before: IndexedChunks,
): Promise<RefTable> {
  const keys = (files: readonly IndexObject[]) => files.map(({ key }) => key).join("\n");
  if (keys(await listIndex(folder)) === keys(before.files)) return before.refs;
  return (await readIndexedChunks(folder, async () => {})).refs;
}

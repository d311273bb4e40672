/** The chunks that a bucket's index names, while a compactor may be replacing its files. */
import { checkIndex } from "./check-index.ts";
import type { Finding } from "./finding.ts";
import { type IndexFolder, type IndexObject, listIndex } from "./index-walk.ts";
import { RefTable } from "./ref-table.ts";

/** Index files that go away while they are read cause a new listing, so often. */
const LOOKS_MAX = 4;

export interface NamedChunks {
  readonly refs: RefTable;
  readonly files: readonly IndexObject[];
}

/** Reads and checks every index file that there is. */
export async function readNamed(
  folder: IndexFolder,
  report: (finding: Finding) => Promise<void>,
): Promise<NamedChunks> {
  const refs = new RefTable();
  const seen = new Set<string>();
  for (let look = 1; ; look++) {
    const files = await listIndex(folder);
    let gone = 0;
    for (const place of files) {
      if (seen.has(place.key)) continue;
      folder.signal?.throwIfAborted();
      const stored = await folder.store.get(place.key);
      if (stored === undefined) {
        gone++;
        continue;
      }
      seen.add(place.key);
      const findings = await checkIndex(place, stored, folder.codecs, (series) => {
        for (const ref of series.chunks) refs.add({ ...series, ...ref }, ref);
      });
      for (const finding of findings) await report(finding);
    }
    if (gone === 0 || look === LOOKS_MAX) return { refs, files };
  }
}

/** What the index names now: as before, unless its files are others. */
export async function namedNow(folder: IndexFolder, before: NamedChunks): Promise<RefTable> {
  const keys = (files: readonly IndexObject[]) => files.map(({ key }) => key).join("\n");
  if (keys(await listIndex(folder)) === keys(before.files)) return before.refs;
  return (await readNamed(folder, async () => {})).refs;
}

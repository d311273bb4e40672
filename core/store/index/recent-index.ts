/** Chunks that the last index files of an ingester name, for the process that takes its place: it remembers none of them. */
import type { SeriesRefs } from "../../index/reader.ts";
import { parseFileName, TENANT_LABEL, withoutTenant } from "../../index/table.ts";
import { labelValue } from "../../labels/labels.ts";
import { storedTenant } from "../../model/tenant.ts";
import type { Buckets } from "../objects/buckets.ts";
import type { IndexEntry } from "../sink.ts";

/** An index file is of a day, and few lines come later than this. */
const TABLES_MAX = 8;

/** `instance` is the name in index files without the time at which its process began. */
export async function* recentlyIndexed(
  buckets: Buckets,
  { instance, sinceMs }: { readonly instance: string; readonly sinceMs: number },
): AsyncGenerator<readonly IndexEntry[]> {
  const node = instance.replace(/[^\w.-]/g, "_");
  const isOwn = (key: string) => {
    const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
    if (name === undefined || name.kind === "compacted" || name.timeMs < sinceMs) return false;
    return name.node.replace(/-\d+$/, "") === node;
  };
  for (const { files } of buckets.all) {
    const tables = await files.tables({ fresh: true });
    for (const table of tables.slice(0, TABLES_MAX)) {
      const { keys } = await files.folder(table, { fresh: true });
      for await (const [, { reader }] of files.readable(keys.filter(isOwn))) {
        yield [...namedBy(reader.wholeSeries())];
      }
    }
  }
}

function* namedBy(series: Iterable<SeriesRefs>): Generator<IndexEntry> {
  for (const { labels, fingerprint, chunks } of series) {
    const tenant = storedTenant(labelValue(labels, TENANT_LABEL));
    if (tenant === undefined) continue;
    const own = withoutTenant(labels);
    for (const ref of chunks) yield { tenant, fingerprint, labels: own, ref };
  }
}

/** Detects, by key, the objects that neither Loki nor lokits wrote. */
import { DELETE_REQUESTS } from "../tsdb/table.ts";

/** The expected keys other than chunks and index files. */
const KNOWN = [/^loki_cluster_seed\.json$/, /^rules\//, /^lokits\//];

export function isForeign(object: string, indexPrefix: string): boolean {
  if (object.startsWith(`${indexPrefix}${DELETE_REQUESTS}/`)) return false;
  return !KNOWN.some((name) => name.test(object));
}

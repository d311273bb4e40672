/** Reads the files and folders that are named on the command line. */
import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { readTextFile } from "../../platform/text-file.ts";
import { describeUnreadable, type QueryCollector } from "./query-collector.ts";

const MAX_FILE_BYTES = 256 << 20;

/** Throws only for a path that does not exist. A file that cannot be read is skipped by name. */
export async function readFiles(paths: readonly string[], collector: QueryCollector) {
  for (const path of paths) {
    if (!existsSync(path)) throw new Error(`${path}: no such file or folder`);
    await readPath(path, collector);
  }
}

async function readPath(path: string, collector: QueryCollector): Promise<void> {
  try {
    const stats = await stat(path);
    if (stats.size > MAX_FILE_BYTES)
      throw new Error(
        `it exceeds ${MAX_FILE_BYTES >> 20} MiB; shorten it, as with grep metrics.go`,
      );
    if (/\.(gz|zst|zip)$/.test(path)) throw new Error("it is compressed; decompress it first");
    if (/\.(jsonnet|tf)$/.test(path)) throw new Error("it is source code; see --grafana");
    if (!stats.isDirectory()) return collector.addFile(path, await readTextFile(path));
    const names = (await readdir(path, { withFileTypes: true }))
      .filter(
        (entry) =>
          entry.isDirectory() || /\.(jsonl?|ya?ml|log|rules?|jsonnet|tf)(\.gz)?$/i.test(entry.name),
      )
      .flatMap(({ name }) => (name.startsWith(".") ? [] : [name]));
    for (const name of names.sort()) await readPath(join(path, name), collector);
  } catch (error) {
    collector.addUnread(path, { skipReason: describeUnreadable(error) });
  }
}

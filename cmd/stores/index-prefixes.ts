/** Finds the indexes of a bucket whose schema periods have different values of `index.path_prefix`. */
import type { DetectedPeriod } from "../../core/config/default-server.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { Bucket } from "../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../core/storage/store/index/discover-schema.ts";
import { parseFileName, parseIndexKey, tableNumber } from "../../core/storage/tsdb/table.ts";
import { runtime } from "../platform/runtime.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";
import type { OpenedStore } from "./remote-opener.ts";

/** The search examines this many folders, and keys of each. */
const MAX_SEARCHED_FOLDERS = 100;
const SAMPLED_KEYS = 4;
const LIKELY_NAME = /index|tsdb|bolt/i;

/** Yields the prefixes below `parent` that hold index tables. */
export async function* findIndexPrefixes(
  objects: ObjectStore,
  parent = "",
): AsyncGenerator<string> {
  // Only root may read `lost+found` on a freshly formatted volume.
  const names = (await objects.folders(parent)).folders.filter((name) =>
    parent === "" ? name !== "lost+found" : tableNumber(name) === undefined,
  );
  const likely = names.slice(MAX_SEARCHED_FOLDERS).filter((name) => LIKELY_NAME.test(name));
  for (const name of [names, likely].flatMap((list) => list.slice(0, MAX_SEARCHED_FOLDERS))) {
    let sampled = 0;
    for await (const { key } of objects.list(`${parent}${name}/`)) {
      const prefix = getIndexPrefix(key);
      if (prefix !== undefined) yield prefix;
      if (prefix !== undefined || ++sampled === SAMPLED_KEYS) break;
    }
  }
}

/** A deeper prefix may belong to an installation whose chunks are under a prefix too. */
export function isTopLevel(prefix: string): boolean {
  return prefix.indexOf("/") === prefix.length - 1;
}

export async function listTables(objects: ObjectStore, prefix: string): Promise<string[]> {
  return (await objects.folders(prefix)).folders.filter((name) => tableNumber(name) !== undefined);
}

export function discoverIndexSchema({ objects, form }: OpenedStore, indexPrefix: string) {
  const deps = { ...runtime, limits: COMMAND_LIMITS, logger: NOOP_LOGGER, uploader: "" };
  return discoverSchema(new Bucket({ ...deps, objects, form, indexPrefix }));
}

/**
 * Returns one schema for several indexes. An index is left out if it shares a day with an earlier one
 * in the list, as a copy does, because a day has only one period.
 */
export async function combineIndexes(
  store: OpenedStore,
  prefixes: readonly string[],
): Promise<DetectedPeriod[]> {
  const indexes: { fromMs: number; toMs: number; periods: DetectedPeriod[] }[] = [];
  for (const pathPrefix of prefixes) {
    const numbers = (await listTables(store.objects, pathPrefix)).map((name) => tableNumber(name)!);
    if (numbers.length === 0) continue;
    const schema = await discoverIndexSchema(store, pathPrefix);
    const fromMs = Math.min(...numbers) * schema[0]!.tableMs;
    const toMs = (Math.max(...numbers) + 1) * schema.at(-1)!.tableMs;
    if (indexes.some((other) => fromMs < other.toMs && other.fromMs < toMs)) continue;
    const periods = schema.map(({ objectStore: _, ...period }) => ({
      ...period,
      pathPrefix,
      fromMs: Math.max(fromMs, period.fromMs),
    }));
    indexes.push({ fromMs, toMs, periods });
  }
  return indexes
    .sort((a, b) => a.fromMs - b.fromMs)
    .flatMap(({ periods }) => periods)
    .map((period, position) => (position === 0 ? { ...period, fromMs: 0 } : period));
}

function getIndexPrefix(key: string): string | undefined {
  return [...key.matchAll(/\//g)]
    .map(({ index }) => key.slice(0, index + 1))
    .find((prefix) => {
      const { table = "", file = "" } = parseIndexKey(prefix, key) ?? {};
      return tableNumber(table) !== undefined && parseFileName(file) !== undefined;
    });
}

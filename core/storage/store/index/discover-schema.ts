/**
 * Infers a bucket's schema when no configuration is available. Table names give the prefix, index
 * files the index type and version, and a chunk the key format.
 */

import { DAY_MS, type Schema, type SchemaPeriod } from "../../../model/schema.ts";
import { storedTenant } from "../../../model/tenant.ts";
import { tableDays, tableNumber, tenantMatcher } from "../../tsdb/table.ts";
import type { Bucket } from "../bucket.ts";
import type { OpenIndex } from "./open-index.ts";

/** The schema for an empty bucket, as in Loki 3.x. */
export const NEW_SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "filesystem",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];

/**
 * Returns the periods, the first starting in 1970, or `NEW_SCHEMA` for an empty bucket. Boundaries
 * are found by bisection to open few tables, so a schema that changes and then changes back can be
 * missed.
 */
export async function discoverSchema(bucket: Bucket): Promise<Schema> {
  const tablesByNumber = new Map<number, string>();
  for (const table of await bucket.files.tables()) {
    const number = tableNumber(table);
    // Tables are in descending name order. If two share a number, it is unknown which is newer, so
    // the first wins.
    if (number !== undefined && !tablesByNumber.has(number)) tablesByNumber.set(number, table);
  }
  const tables = [...tablesByNumber].sort(([a], [b]) => a - b);
  const found = new Map<number, Promise<SchemaPeriod | undefined>>();
  /** Returns the period of this table or of the next readable one. */
  const findPeriod = async (index: number): Promise<SchemaPeriod | undefined> => {
    const [number, table] = tables[index] ?? [];
    if (number === undefined || table === undefined) return undefined;
    const period = await found.getOrInsertComputed(index, () =>
      inferTablePeriod(bucket, table, number),
    );
    return period ?? (await findPeriod(index + 1));
  };
  const periods: SchemaPeriod[] = [];
  const add = (period: SchemaPeriod, fromMs: number) => {
    if (!isSameSchema(period, periods.at(-1))) periods.push({ ...period, fromMs });
  };
  const bisect = async (first: number, last: number): Promise<void> => {
    const firstPeriod = await findPeriod(first);
    const lastPeriod = await findPeriod(last);
    if (firstPeriod === undefined) return;
    add(firstPeriod, periods.length === 0 ? 0 : tables[first]![0] * firstPeriod.tableMs);
    if (lastPeriod === undefined || isSameSchema(firstPeriod, lastPeriod)) return;
    if (last === first + 1) return add(lastPeriod, tables[last]![0] * lastPeriod.tableMs);
    const middle = (first + last) >> 1;
    await bisect(first, middle);
    await bisect(middle, last);
  };
  // Bisection compares the two ends of a range, so the range must end at a readable table.
  while (tables.length > 0 && (await findPeriod(tables.length - 1)) === undefined) tables.pop();
  await bisect(0, tables.length - 1);
  return periods.length === 0 ? NEW_SCHEMA : periods;
}

function isSameSchema(a: SchemaPeriod, b: SchemaPeriod | undefined): boolean {
  return a.schema === b?.schema && a.indexPrefix === b.indexPrefix && a.store === b.store;
}

/** Infers the schema period of one table. Returns undefined if none of its files is readable. */
async function inferTablePeriod(
  bucket: Bucket,
  table: string,
  number: number,
): Promise<SchemaPeriod | undefined> {
  const indexPrefix = table.slice(0, -String(number).length);
  for (const name of await bucket.files.tenants(table)) {
    const tenant = storedTenant(name);
    if (tenant === undefined) continue;
    for await (const [key, file] of bucket.files.openReadable(
      await bucket.files.list(table, tenant),
    )) {
      const boltSchema = await bucket.files.readBoltSchema(key);
      if (boltSchema !== undefined) {
        const tableMs = tableDays(key, number) * DAY_MS;
        return {
          ...NEW_SCHEMA[0]!,
          store: "boltdb-shipper",
          schema: boltSchema,
          indexPrefix,
          tableMs,
        };
      }
      // Only schema v13 uses index version 3.
      const schema = file.reader.version === 3 ? "v13" : await detectV11OrV12(bucket, file, tenant);
      return { ...NEW_SCHEMA[0]!, schema, indexPrefix };
    }
  }
  return undefined;
}

/** The number of missing chunks after which v12 is assumed. */
const MAX_PROBES = 32;

/** v11 and v12 have the same index; their chunks' keys differ. */
async function detectV11OrV12(bucket: Bucket, file: OpenIndex, tenant: string) {
  const matchers = file.isMultiTenant ? [tenantMatcher(tenant)] : [];
  let probes = 0;
  for (const { fingerprint, chunks } of file.reader.wholeSeries(matchers)) {
    for (const ref of chunks) {
      const naming = await bucket.chunks.detectSchema({ tenant, fingerprint, ref });
      // v13 has the same keys as v12, but the index version has ruled it out.
      if (naming !== undefined) return naming === "v11" ? "v11" : "v12";
      if (++probes === MAX_PROBES) return "v12";
    }
  }
  return "v12";
}

/**
 * The periods of `schema_config.configs`, which determine the chunk format, key format and index
 * table for a timestamp.
 */

export type SchemaVersion = "v9" | "v10" | "v11" | "v12" | "v13";

export interface SchemaPeriod {
  /**
   * The start of the period in Unix milliseconds (midnight UTC). It ends where the next starts. The
   * first period also covers all earlier times: see `periodRange`.
   */
  readonly fromMs: number;
  readonly schema: SchemaVersion;
  /** The index type. "tsdb" and "boltdb-shipper" are supported. */
  readonly store: string;
  /** The chunk store: "filesystem", "s3", "aws", "memory" or a named store. */
  readonly objectStore: string;
  /** Table name prefix such as `index_` or `loki_index_`. */
  readonly indexPrefix: string;
  /** The time span of one index table in milliseconds, which is 24 hours for TSDB. */
  readonly tableMs: number;
  /** The number of row shards in a BoltDB index; 16 by default. */
  readonly rowShards?: number;
  /**
   * Set only for a BoltDB period. A store may have separate TSDB tables with the
   * lines that arrived late for such a period. Those tables are named with
   * `indexPrefix`, and use the settings of the TSDB period `home`.
   */
  readonly late?: { readonly indexPrefix: string; readonly home: SchemaPeriod };
}

/** A non-empty list of periods, oldest first. */
export type Schema = readonly SchemaPeriod[];

export const DAY_MS = 86_400_000;

/**
 * Returns a period's time range, [fromMs, endMs). The first period has no lower bound, because
 * lines older than the whole schema are still accepted and need an index table.
 */
export function periodRange(schema: Schema, index: number): { fromMs: number; endMs: number } {
  return {
    fromMs: index === 0 ? Number.NEGATIVE_INFINITY : schema[index]!.fromMs,
    endMs: schema[index + 1]?.fromMs ?? Number.POSITIVE_INFINITY,
  };
}

/** Returns the period of a timestamp; undefined only for an empty schema. */
export function periodAt(schema: Schema, timeMs: number): SchemaPeriod | undefined {
  return schema.findLast((period) => period.fromMs <= timeMs) ?? schema[0];
}

/** Returns the periods that overlap an inclusive time range, oldest first. */
function periodsWithin(
  schema: Schema,
  { fromMs, throughMs }: { readonly fromMs: number; readonly throughMs: number },
): SchemaPeriod[] {
  return schema.filter((_, index) => {
    const range = periodRange(schema, index);
    return range.fromMs <= throughMs && fromMs < range.endMs;
  });
}

/** Whether the period uses the BoltDB index. */
export function isBolt(period: SchemaPeriod | undefined): boolean {
  return period?.store === "boltdb-shipper";
}

/**
 * Returns the chunk format of a period: 4, which supports structured metadata, for schema v13, and
 * otherwise 3.
 */
export function getChunkFormat(period: SchemaPeriod | undefined): 3 | 4 {
  return period?.schema === "v13" ? 4 : 3;
}

/** Version of the index files written in a period. */
export function getIndexVersion(period: SchemaPeriod | undefined): 2 | 3 {
  return period?.schema === "v13" ? 3 : 2;
}

/** Whether any part of the time range, both ends included, is indexed by boltdb-shipper. */
export function touchesBolt(schema: Schema, fromMs: number, throughMs: number): boolean {
  return periodsWithin(schema, { fromMs, throughMs }).some(isBolt);
}

/**
 * Periods of a schema: which chunk format, key form and index table a moment uses. From
 * `schema_config.configs` of Loki's configuration.
 */

export type SchemaVersion = "v9" | "v10" | "v11" | "v12" | "v13";

export interface SchemaPeriod {
  /**
   * First moment of the period, Unix milliseconds (midnight UTC). It ends where the next one starts. The
   * first period holds for everything before it too: see `reachOf`.
   */
  readonly fromMs: number;
  readonly schema: SchemaVersion;
  /** Index type: "tsdb" and "boltdb-shipper" are those we write and read. */
  readonly store: string;
  /** Where chunks lie: "filesystem", "s3", "aws", "memory" or a named store. */
  readonly objectStore: string;
  /** Table name prefix such as `index_` or `loki_index_`. */
  readonly indexPrefix: string;
  /** Length of a table, milliseconds: 24 h for tsdb. */
  readonly tableMs: number;
  /** Rows that an older index spreads the streams of a day over; 16 when left out. */
  readonly rowShards?: number;
  /** Of an older index: where earlier releases, which did not read it, kept what came late for it. */
  readonly late?: { readonly indexPrefix: string; readonly home: SchemaPeriod };
}

/** The whole schema, oldest period first, at least one. */
export type Schema = readonly SchemaPeriod[];

export const DAY_MS = 86_400_000;

/**
 * The time that a period holds for, its end not included. The first one reaches back to the beginning:
 * a line that is older than the whole schema is acknowledged, so it must have a table.
 */
export function reachOf(schema: Schema, index: number): { fromMs: number; endMs: number } {
  return {
    fromMs: index === 0 ? Number.NEGATIVE_INFINITY : schema[index]!.fromMs,
    endMs: schema[index + 1]?.fromMs ?? Number.POSITIVE_INFINITY,
  };
}

/** The period that a moment falls in; undefined only without any. */
export function periodAt(schema: Schema, timeMs: number): SchemaPeriod | undefined {
  return schema.findLast((period) => period.fromMs <= timeMs) ?? schema[0];
}

/** The periods that a stretch of time touches, both ends included, oldest first. */
export function periodsWithin(
  schema: Schema,
  { fromMs, throughMs }: { readonly fromMs: number; readonly throughMs: number },
): SchemaPeriod[] {
  return schema.filter((_, index) => {
    const reach = reachOf(schema, index);
    return reach.fromMs <= throughMs && fromMs < reach.endMs;
  });
}

/** Whether the period's tables are files of Loki's older index. */
export function isBolt(period: SchemaPeriod | undefined): boolean {
  return period?.store === "boltdb-shipper";
}

/** Chunk format written in a period: 4 (structured metadata) from v13 on, 3 before. */
export function chunkFormatOf(period: SchemaPeriod | undefined): 3 | 4 {
  return period?.schema === "v13" ? 4 : 3;
}

/** Version of the index files written in a period. */
export function indexVersionOf(period: SchemaPeriod | undefined): 2 | 3 {
  return period?.schema === "v13" ? 3 : 2;
}

/** Whether any part of the time range, both ends included, is indexed by boltdb-shipper. */
export function touchesBolt(schema: Schema, fromMs: number, throughMs: number): boolean {
  return periodsWithin(schema, { fromMs, throughMs }).some(isBolt);
}

/**
 * Names and keys of index tables and files. A table is a folder of index files that covers one day
 * or, in some BoltDB schemas, one week.
 *
 * Ingesters upload multi-tenant files into the table's folder, and the compactor writes per-tenant
 * files into subfolders. A file's location, not its name, determines which kind it is.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { type CompiledMatcher, compileMatcher } from "../../lib/labels/matcher.ts";
import type { Labels } from "../../model/labels.ts";
import { DAY_MS, periodRange, type Schema, type SchemaPeriod } from "../../model/schema.ts";

/** In multi-tenant files each series has this label, which its fingerprint excludes. */
export const TENANT_LABEL = "__loki_tenant__";

/** The folder beside the tables where delete requests are kept. */
export const DELETE_REQUESTS = "delete_requests";

const TSDB_SUFFIX = ".tsdb";
/** Ends the names of compressed files. */
export const GZIP_SUFFIX = ".gz";

export interface Table {
  /** The index prefix followed by the table number, such as `index_19658`. */
  readonly name: string;
  /** Days since 1970 for a daily table, or weeks for a weekly one. */
  readonly number: number;
  readonly period: SchemaPeriod;
  /** The time range in Unix milliseconds, inclusive. */
  readonly fromMs: number;
  readonly throughMs: number;
}

/** The tables of [fromMs, throughMs], both inclusive, oldest first. A chunk is indexed in every table that it touches. */
export function tablesFor(schema: Schema, fromMs: number, throughMs: number): Table[] {
  return schema.flatMap((period, index) => {
    const periodBounds = periodRange(schema, index);
    const first = Math.floor(Math.max(fromMs, periodBounds.fromMs) / period.tableMs);
    const last = Math.floor(Math.min(throughMs, periodBounds.endMs - 1) / period.tableMs);
    const count = Math.max(0, last - first + 1);
    return Array.from({ length: count }, (_, position) => createTable(period, first + position));
  });
}

/**
 * Looks up a table by name. Returns undefined if it belongs to no period of the schema.
 *
 * A BoltDB period may have a second set of tables, such as `index_late_19100`. They are only
 * read, and index lines that arrived late for that period. These tables
 * use the format and store of a TSDB period, `late.home`.
 */
export function tableNamed(schema: Schema, name: string): Table | undefined {
  const number = tableNumber(name);
  if (number === undefined) return undefined;
  for (const [index, period] of schema.entries()) {
    const { late } = period;
    const isLate = late !== undefined && name === `${late.indexPrefix}${number}`;
    if (!isLate && name !== `${period.indexPrefix}${number}`) continue;
    const table = { ...createTable(isLate ? late.home : period, number), name };
    const { fromMs, endMs } = periodRange(schema, index);
    if (table.throughMs >= fromMs && table.fromMs < endMs) return table;
  }
  return undefined;
}

/**
 * Parses the number at the end of a table name. At most five digits are taken, because the prefix
 * may also end in digits. Shorter numbers (before 1997) and negative ones (before 1970) occur when
 * a client's clock is wrong.
 */
export function tableNumber(name: string): number | undefined {
  const digits = /(?:(?<=_)-\d{1,5}|\d{5}|(?<!\d)\d{1,4})$/.exec(name);
  return digits === null ? undefined : Number(digits[0]);
}

function createTable(period: SchemaPeriod, number: number): Table {
  const fromMs = number * period.tableMs;
  return {
    name: `${period.indexPrefix}${number}`,
    number,
    period,
    fromMs,
    throughMs: fromMs + period.tableMs - 1,
  };
}

/** The fields encoded in an index file's name. */
export type IndexFileName =
  | { readonly kind: "bolt"; readonly timeMs: number; readonly node: string }
  | {
      readonly kind: "ingester";
      readonly timeMs: number;
      readonly node: string;
    }
  | {
      readonly kind: "compacted";
      readonly timeMs: number;
      readonly fromMs: number;
      readonly throughMs: number;
      readonly checksum: number;
    };

/**
 * A longer node name is cut to this many characters. Its end is kept, because that holds the node's
 * start time.
 */
const MAX_NODE_NAME_LENGTH = 128;

/**
 * Formats the name of an ingester's TSDB file: `<seconds>-<node>.tsdb`. The node name is sanitized,
 * because a slash would put the file in a folder that queries do not read.
 */
export function ingesterFileName(unixSeconds: number, node: string): string {
  return `${unixSeconds}-${sanitizeNodeName(node)}${TSDB_SUFFIX}`;
}

/** Returns the node name as it appears in file names. */
export function sanitizeNodeName(node: string): string {
  return node.replace(/[^\w.-]/g, "_").slice(-MAX_NODE_NAME_LENGTH);
}

/** Formats the name of a compacted file: `<seconds>-compactor-<from>-<through>-<checksum>.tsdb`. */
export function compactedFileName(
  unixSeconds: number,
  file: { readonly fromMs: number; readonly throughMs: number; readonly checksum: number },
): string {
  const { fromMs, throughMs, checksum } = file;
  return `${unixSeconds}-compactor-${fromMs}-${throughMs}-${checksum.toString(16)}${TSDB_SUFFIX}`;
}

/**
 * Matches BoltDB index file names: `<node>-<time>` from an ingester, and `compactor-<time>` with an
 * optional `.r` from a compactor.
 */
const BOLT_NAME_PATTERN = /^(?:(compactor)-(\d{9,19})(?:\.r)?|(.+)-(\d{9,19}))$/s;

/** Formats the name of an ingester's BoltDB file: `<node>-<seconds>`. */
export function boltIngesterName(unixSeconds: number, node: string): string {
  return `${sanitizeNodeName(node)}-${unixSeconds}`;
}

export function boltCompactedName(unixSeconds: number): string {
  return `compactor-${unixSeconds}`;
}

/**
 * Separates weekly from daily table numbers. Day 7305 is 1990-01-01, so real daily tables have
 * higher numbers. Week 7305 is in 2110, so weekly tables have lower ones.
 */
const MIN_DAILY_TABLE_NUMBER = 7305;

/**
 * Infers how many days a table covers from its number and the key of one of its files. Only BoltDB
 * tables can be weekly.
 */
export function tableDays(key: string, number: number): 1 | 7 {
  return number < MIN_DAILY_TABLE_NUMBER && isBoltKey(key) ? 7 : 1;
}

/** Unix milliseconds, including both ends. */
export interface TimeRange {
  readonly fromMs: number;
  readonly throughMs: number;
}

export function rangesOverlap(a: TimeRange, b: TimeRange): boolean {
  return a.fromMs <= b.throughMs && a.throughMs >= b.fromMs;
}

/** No real chunk is longer. The limit stops a bad key from spanning countless tables. */
export const MAX_CHUNK_SPAN_DAYS = 400;

export function crossesMidnight({ fromMs, throughMs }: TimeRange): boolean {
  return Math.floor(fromMs / DAY_MS) !== Math.floor(throughMs / DAY_MS);
}

/** Returns the time that a table covers, given its number and the key of one of its files. */
export function inferTableRange(key: string, number: number): TimeRange {
  const tableMs = tableDays(key, number) * DAY_MS;
  return { fromMs: number * tableMs, throughMs: (number + 1) * tableMs - 1 };
}

/** Whether a key in a table's folder is that of an index file, of either kind. */
export function isIndexKey(key: string): boolean {
  return /\.tsdb(\.gz)?$/.test(key) || isBoltKey(key);
}

/** Whether a key names a BoltDB index file. */
export function isBoltKey(key: string): boolean {
  return parseFileName(key.slice(key.lastIndexOf("/") + 1))?.kind === "bolt";
}

/** Parses an index file name, with or without `.gz`. Returns undefined for other names. */
export function parseFileName(name: string): IndexFileName | undefined {
  const plain = name.endsWith(GZIP_SUFFIX) ? name.slice(0, -GZIP_SUFFIX.length) : name;
  if (!plain.endsWith(TSDB_SUFFIX)) return parseBoltName(plain);
  const stem = plain.slice(0, -TSDB_SUFFIX.length);
  const compacted = /^(\d{1,19})-compactor-(\d{1,16})-(\d{1,16})-([0-9a-f]{1,8})$/.exec(stem);
  if (compacted !== null) {
    return {
      kind: "compacted",
      timeMs: parseTimestampMs(compacted[1]!),
      fromMs: Number(compacted[2]),
      throughMs: Number(compacted[3]),
      checksum: Number.parseInt(compacted[4]!, 16),
    };
  }
  const ingester = /^(\d{1,19})-(.*)$/s.exec(stem);
  if (ingester === null) return undefined;
  return { kind: "ingester", timeMs: parseTimestampMs(ingester[1]!), node: ingester[2]! };
}

function parseBoltName(name: string): IndexFileName | undefined {
  const match = BOLT_NAME_PATTERN.exec(name);
  if (match === null) return undefined;
  const [, compactorName, compactorTime, ingesterName, ingesterTime] = match;
  const node = ingesterName ?? compactorName!;
  const timestamp = ingesterTime ?? compactorTime!;
  return { kind: "bolt", timeMs: parseTimestampMs(timestamp), node };
}

/** Up to ten digits are seconds (Loki 2.9.1), more are nanoseconds (3.x). */
function parseTimestampMs(digits: string): number {
  return digits.length <= 10 ? Number(digits) * 1000 : Math.floor(Number(digits) / 1e6);
}

/** Returns a table's folder, such as `index/index_19658/`. */
export function tablePrefix(prefix: string, table: string): string {
  return `${prefix}${table}/`;
}

/** Returns an index file's key: `<prefix><table>/[<tenant>/]<file>.gz`. */
export function indexKey(prefix: string, table: string, file: string, tenant?: string): string {
  const folder = tenant === undefined ? "" : `${tenant}/`;
  return `${tablePrefix(prefix, table)}${folder}${file}${GZIP_SUFFIX}`;
}

/**
 * Splits a key of the form `<prefix><table>/[<tenant>/]<file>`. Returns undefined for other keys.
 */
export function parseIndexKey(
  prefix: string,
  key: string,
): { table: string; tenant: string | undefined; file: string } | undefined {
  if (!key.startsWith(prefix)) return undefined;
  const parts = key.slice(prefix.length).split("/");
  if (parts.length < 2 || parts.length > 3 || parts.includes("")) return undefined;
  const [table, middle, last] = parts as [string, string, string?];
  return last === undefined
    ? { table, tenant: undefined, file: middle }
    : { table, tenant: middle, file: last };
}

/** Adds the tenant label of multi-tenant files. */
export function withTenant(labels: Labels, tenant: string): Labels {
  const position = labels.findIndex(([name]) => compareText(name, TENANT_LABEL) > 0);
  return labels.toSpliced(position < 0 ? labels.length : position, 0, [TENANT_LABEL, tenant]);
}

export function withoutTenant(labels: Labels): Labels {
  return labels.filter(([name]) => name !== TENANT_LABEL);
}

/** The extra matcher needed to query a multi-tenant file. */
export function tenantMatcher(tenant: string): CompiledMatcher {
  return compileMatcher({ name: TENANT_LABEL, op: "=", value: tenant });
}

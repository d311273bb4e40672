/**
 * Converts a TSDB index to a BoltDB index file, for schema periods that use that format.
 *
 * Each BoltDB key consists of a row key and a range key, which ends with the kind of the entry. For
 * every day on which a stream has chunks, it gets one series entry, one entry per label and one per
 * chunk. From schema v11 on, a further entry lists its label names.
 */

import { sha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { quote } from "../../lib/go/quote.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import {
  DAY_MS,
  periodAt,
  periodRange,
  type Schema,
  type SchemaVersion,
} from "../../model/schema.ts";
import { chunkKey } from "../chunk/keys.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { type Table, TENANT_LABEL, withoutTenant } from "../tsdb/table.ts";
import { EntryList } from "./entry-list.ts";
import { type Sink, writeBoltFile } from "./write-file.ts";

/** Loki's default for `row_shards`. */
const ROW_SHARDS = 16;

export interface BoltTable {
  readonly table: Table;
  readonly schema: Schema;
  /** The tenant of the index. Without it, each series has a tenant label. */
  readonly tenant?: string | undefined;
}

/** Writes all series of `reader` to `sink` as a BoltDB index file for one table. */
export async function writeBoltIndex(
  reader: IndexReader,
  { table, schema, tenant }: BoltTable,
  sink: Sink,
): Promise<void> {
  const { period, fromMs, throughMs } = table;
  const periodBounds = periodRange(schema, schema.indexOf(period));
  const entries = new IndexEntries({
    schema: period.schema,
    rowShards: period.rowShards ?? ROW_SHARDS,
    fromMs: Math.max(fromMs, periodBounds.fromMs),
    throughMs,
    periodEndMs: periodBounds.endMs - 1,
    formatChunkKey: (seriesTenant: string, fingerprint: bigint, chunk: ChunkRef) =>
      chunkKey(periodAt(schema, chunk.fromMs)!.schema, seriesTenant, fingerprint, chunk),
  });
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    const seriesTenant = tenant ?? labelValue(labels, TENANT_LABEL);
    entries.add({ tenant: seriesTenant, labels: withoutTenant(labels), fingerprint }, chunks);
  }
  entries.list.sort();
  await writeBoltFile([{ name: "index", entries: entries.list }], sink);
}

export interface EntryOptions {
  readonly schema: SchemaVersion;
  readonly rowShards: number;
  /**
   * The table's time range in Unix milliseconds, both inclusive. Days outside it get no entries.
   */
  readonly fromMs: number;
  readonly throughMs: number;
  /**
   * The last millisecond of the schema period. A chunk that extends past it is indexed up to here.
   */
  readonly periodEndMs: number;
  /** Formats a chunk's key, using the schema of the period in which the chunk starts. */
  readonly formatChunkKey: (tenant: string, fingerprint: bigint, chunk: ChunkRef) => string;
}

export interface TenantStream {
  readonly tenant: string;
  readonly labels: Labels;
  readonly fingerprint: bigint;
}

/** Kinds of entry. */
const CHUNK_ENTRY = 3;
const SERIES_ENTRY = 7;
const LABEL_ENTRY = 8;
const LABEL_NAMES_ENTRY = 9;

const writeEmptyValue = () => {};
const writeDashValue = (out: ByteWriter) => out.text("-");

/** Builds the keys and values for the streams and chunks of one table. FORMAT.md shows them. */
export class IndexEntries {
  readonly list = new EntryList();
  readonly #options: EntryOptions;
  /** Caches the hashes of label values, most of which occur in many streams. */
  readonly #hashes = new Map<string, string>();

  constructor(options: EntryOptions) {
    this.#options = options;
  }

  add(stream: TenantStream, chunks: readonly ChunkRef[]): void {
    const { tenant, labels, fingerprint } = stream;
    const { fromMs, throughMs, periodEndMs, schema, formatChunkKey } = this.#options;
    const id = computeSeriesId(labels);
    const days = new Set<number>();
    for (const chunk of chunks) {
      const key = formatChunkKey(tenant, fingerprint, chunk);
      const endMs = Math.min(chunk.throughMs, periodEndMs);
      const first = Math.floor(Math.max(chunk.fromMs, fromMs) / DAY_MS);
      for (let day = first; day * DAY_MS <= Math.min(endMs, throughMs); day++) {
        days.add(day);
        // The chunk's end in milliseconds since the start of this day, capped at one day.
        const offset = Math.min(DAY_MS, endMs - day * DAY_MS);
        const rangeKey = `${offset.toString(16).padStart(8, "0")}\0\0${key}\0${CHUNK_ENTRY}\0`;
        this.#add(
          `${tenant}:d${day}:${id}`,
          rangeKey,
          schema === "v9" ? writeEmptyValue : writeDashValue,
        );
      }
    }
    for (const day of days) this.#addLabels(`${tenant}:d${day}:${METRIC}`, id, labels);
    if (schema === "v9" || schema === "v10" || days.size === 0) return;
    const names = labels.map(([name]) => name).filter((name) => name !== METRIC_NAME);
    this.#add(id, `\0\0\0${LABEL_NAMES_ENTRY}\0`, (out) => out.text(JSON.stringify(names)));
  }

  #addLabels(dayKey: string, id: string, labels: Labels): void {
    const { schema, rowShards } = this.#options;
    const row = schema === "v9" ? dayKey : `${computeRowShard(id, rowShards)}:${dayKey}`;
    this.#add(row, `${id}\0\0\0${SERIES_ENTRY}\0`, writeDashValue);
    for (const [name, value] of labels) {
      if (name === METRIC_NAME) continue;
      const rangeKey = `${this.#hashValue(value)}\0${id}\0\0${LABEL_ENTRY}\0`;
      this.#add(`${row}:${name}`, rangeKey, (out) => out.text(value));
    }
  }

  #hashValue(value: string): string {
    return this.#hashes.getOrInsertComputed(value, () => hashText(value));
  }

  #add(row: string, range: string, value: (out: ByteWriter) => void): void {
    this.list.addToRow(row, (out) => out.text(range), value);
  }
}

// The BoltDB index identifies a stream by a digest of its labels, which is unrelated to its
// fingerprint.

/** The metric name that all streams have in this index. */
const METRIC = "logs";

/** Returns the SHA-256 hash as unpadded base64 (43 characters). */
function hashText(text: string): string {
  return sha256(utf8(text)).toBase64().slice(0, -1);
}

/** Computes the series ID: the hash of the labels formatted as `logs{app="web", pod="web-1"}`. */
export function computeSeriesId(labels: Labels): string {
  const pairs = labels
    .filter(([name]) => name !== METRIC_NAME)
    .map(([name, value]) => `${name}=${quote(value)}`);
  return hashText(`${METRIC}{${pairs.join(", ")}}`);
}

/**
 * Returns the shard prefix of a series' row keys, such as "07". It reads the first four characters
 * of the ID as a 32-bit number and takes that modulo `shards`.
 */
export function computeRowShard(seriesId: string, shards: number): string {
  let number = 0;
  for (let index = 0; index < 4; index++) number = number * 256 + seriesId.charCodeAt(index);
  return String(number % shards).padStart(2, "0");
}

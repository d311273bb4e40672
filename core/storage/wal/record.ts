/**
 * Decodes the records of a WAL. Those for new streams (series) and for pushed lines (entries, in three
 * versions) were written by Loki or in formats 1 to 4.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { BatchRows, type RowRange } from "../../model/row-range.ts";
import { type CheckpointSeries, decodeCheckpointSeries } from "./checkpoint-record.ts";
import { createRowEncoding, RowReader } from "./entries.ts";
import { RECORD } from "./layout.ts";
import { type Manifest, readManifest } from "./manifest.ts";
import { type RowsRecord, readRowsRecord } from "./rows-record.ts";

/** The streams that a push created. */
export interface SeriesRecord {
  readonly kind: "series";
  readonly tenant: string;
  readonly series: readonly { readonly ref: bigint; readonly labels: Labels }[];
}

/** The log entries of one push, with one group per stream. */
export interface EntriesRecord {
  readonly kind: "entries";
  readonly tenant: string;
  readonly groups: readonly EntriesGroup[];
}

export interface EntriesGroup {
  /** The stream's fingerprint, as given in its series or checkpoint record. */
  readonly ref: bigint;
  /** The stream's total entry count after these were appended; 0 in records of type 2. */
  readonly counter: number;
  /**
   * The entries in arrival order, which need not be time order. Their lines point into the record's
   * bytes.
   */
  readonly rows: Block;
}

export type WalRecord = SeriesRecord | EntriesRecord | CheckpointSeries | RowsRecord | Manifest;

/** The type byte of the Prometheus series record nested in Loki's. */
const PROMETHEUS_SERIES = 1;

/** A group whose rows are a part of the batch of its record. */
class BatchGroup extends BatchRows implements EntriesGroup {
  readonly ref: bigint;
  readonly counter: number;

  constructor({ batch, first, end }: RowRange, ref: bigint, counter: number) {
    super(batch, first, end);
    this.ref = ref;
    this.counter = counter;
  }
}

/** Decodes any record. The result shares memory with `bytes`. Throws Corrupt. */
export function decodeRecord(bytes: Uint8Array): WalRecord {
  const cursor = new ByteCursor(bytes);
  const type = cursor.u8();
  switch (type) {
    case RECORD.series:
      return readSeries(cursor);
    case RECORD.entries1:
    case RECORD.entries2:
    case RECORD.entries3:
      return readEntries(cursor, type);
    case RECORD.checkpoint:
      return decodeCheckpointSeries(bytes.subarray(1));
    case RECORD.rows:
      return readRowsRecord(cursor);
    case RECORD.manifest:
      return readManifest(cursor);
    default:
      throw new Corrupt(`unknown record type: ${type}`);
  }
}

function readSeries(cursor: ByteCursor): SeriesRecord {
  const tenant = cursor.string();
  const type = cursor.u8();
  if (type !== PROMETHEUS_SERIES) throw new Corrupt(`series record holds type ${type}`);
  const series: { ref: bigint; labels: Labels }[] = [];
  while (cursor.remaining > 0) {
    const ref = cursor.u64();
    const count = cursor.uvarint();
    const labels: Label[] = [];
    for (let index = 0; index < count; index++) labels.push([cursor.string(), cursor.string()]);
    series.push({ ref, labels });
  }
  return { kind: "series", tenant, series };
}

function readEntries(cursor: ByteCursor, type: number): EntriesRecord {
  const tenant = cursor.string();
  const encoding = createRowEncoding(cursor.i64(), { metadata: type === RECORD.entries3 });
  const reader = new RowReader(cursor.bytes);
  const found: { ref: bigint; counter: number; first: number; end: number }[] = [];
  while (cursor.remaining > 0) {
    const ref = cursor.u64();
    const counter = type === RECORD.entries1 ? 0 : cursor.size64();
    const first = reader.rows;
    cursor.offset = reader.read(cursor.offset, encoding);
    found.push({ ref, counter, first, end: reader.rows });
  }
  const batch = reader.take();
  const groups = found.map(
    (group) => new BatchGroup({ batch, ...group }, group.ref, group.counter),
  );
  return { kind: "entries", tenant, groups };
}

/**
 * Encodes and decodes the WAL records for new streams (series) and for pushed lines (entries).
 * Entries are read in all three of Loki's versions and written in the newest, type 5. Checkpoint
 * records are in checkpoint-record.ts.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { BatchRows, type RowRange, rangeOf } from "../../model/row-range.ts";
import { type CheckpointSeries, decodeCheckpointSeries } from "./checkpoint-record.ts";
import { createRowEncoding, type RowEncoding, RowReader, RowWriter, skipRows } from "./entries.ts";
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

/** An entries record whose rows are valid, and still encoded. */
export interface EncodedEntries extends Omit<EntriesRecord, "groups"> {
  readonly bytes: Uint8Array;
  readonly encoding: RowEncoding;
  readonly groups: readonly EncodedGroup[];
}

interface EncodedGroup extends Omit<EntriesGroup, "rows"> {
  /** The number of its rows, and where they begin in the record. */
  readonly rows: number;
  readonly offset: number;
}

export type ScannedRecord = Exclude<WalRecord, EntriesRecord> | EncodedEntries;

/** The type byte of the Prometheus series record nested in Loki's. */
const PROMETHEUS_SERIES = 1;

export function encodeSeries(out: ByteWriter, record: Omit<SeriesRecord, "kind">): void {
  out.u8(RECORD.series);
  out.string(record.tenant);
  out.u8(PROMETHEUS_SERIES);
  for (const { ref, labels } of record.series) {
    out.u64(ref);
    out.uvarint(labels.length);
    for (const [name, value] of labels) {
      out.string(name);
      out.string(value);
    }
  }
}

/** What one stream adds to an entries record. */
export interface EntriesToLog {
  readonly ref: bigint;
  /** The stream's total entry count after these are appended. */
  readonly counter: number;
  readonly rows: Block;
  /** Indexes of the rows that were accepted, in the order to log them; absent means all. */
  readonly selection?: Uint32Array | undefined;
}

/** A group whose rows are a part of the batch of its push or record. */
export class BatchGroup extends BatchRows implements EntriesGroup, EntriesToLog {
  readonly ref: bigint;
  readonly counter: number;
  declare selection?: Uint32Array | undefined;

  constructor({ batch, first, end }: RowRange, ref: bigint, counter: number) {
    super(batch, first, end);
    this.ref = ref;
    this.counter = counter;
  }
}

/**
 * Writes an entries record of type 5 and returns its entry count. As in Loki, empty streams are
 * omitted, and nothing is written if all are empty.
 */
export function encodeEntries(
  out: ByteWriter,
  tenant: string,
  groups: Iterable<EntriesToLog>,
): number {
  let entries = 0;
  let writer: RowWriter | undefined;
  for (const group of groups) {
    const { ref, counter, selection } = group;
    const range = rangeOf(group);
    const count = selection === undefined ? range.end - range.first : selection.length;
    if (count === 0) continue;
    // The first non-empty stream writes the header. Timestamps are stored relative to its first
    // entry.
    if (writer === undefined) {
      const base = range.batch.times[range.first + (selection?.[0] ?? 0)]!;
      out.u8(RECORD.entries3);
      out.string(tenant);
      out.u64(base);
      writer = new RowWriter(out, base);
    }
    entries += count;
    out.u64(ref);
    out.size64(counter);
    writer.write(range, selection);
  }
  return entries;
}

/** Decodes any record. The result shares memory with `bytes`. Throws Corrupt. */
export function decodeRecord(bytes: Uint8Array): WalRecord {
  return decodeScanned(scanRecord(bytes));
}

/** Like `decodeRecord`, but only validates the rows of an entries record. */
export function scanRecord(bytes: Uint8Array): ScannedRecord {
  const cursor = new ByteCursor(bytes);
  const type = cursor.u8();
  switch (type) {
    case RECORD.series:
      return readSeries(cursor);
    case RECORD.entries1:
    case RECORD.entries2:
    case RECORD.entries3:
      return scanEntries(cursor, type);
    case RECORD.checkpoint:
      return decodeCheckpointSeries(bytes);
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

function scanEntries(cursor: ByteCursor, type: number): EncodedEntries {
  const tenant = cursor.string();
  const encoding = createRowEncoding(cursor.i64(), { metadata: type === RECORD.entries3 });
  const groups: EncodedGroup[] = [];
  while (cursor.remaining > 0) {
    const ref = cursor.u64();
    const counter = type === RECORD.entries1 ? 0 : cursor.size64();
    groups.push({ ref, counter, offset: cursor.offset, rows: skipRows(cursor, encoding) });
  }
  return { kind: "entries", tenant, bytes: cursor.bytes, encoding, groups };
}

export function decodeScanned(record: ScannedRecord): WalRecord {
  if (record.kind !== "entries") return record;
  const reader = new RowReader(record.bytes);
  const bounds = [0];
  for (const { offset } of record.groups) {
    reader.read(offset, record.encoding);
    bounds.push(reader.rows);
  }
  const batch = reader.take();
  const groups = record.groups.map(
    ({ ref, counter }, index) =>
      new BatchGroup({ batch, first: bounds[index]!, end: bounds[index + 1]! }, ref, counter),
  );
  return { kind: "entries", tenant: record.tenant, groups };
}

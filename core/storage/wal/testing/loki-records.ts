/** Writes the WAL records of Loki and of earlier formats, for the tests of their readers. */

import { ByteWriter } from "../../../lib/bytes/writer.ts";
import type { CheckpointSeries } from "../checkpoint-record.ts";
import { RECORD } from "../layout.ts";
import type { EntriesRecord, SeriesRecord } from "../record.ts";

type LokiRecord = SeriesRecord | EntriesRecord | CheckpointSeries;
type Field = bigint | boolean | string | Uint8Array;

export function encodeLokiRecord(record: LokiRecord): Uint8Array {
  const out = new ByteWriter();
  if (record.kind === "series") writeSeries(out, record);
  else if (record.kind === "entries") writeEntries(out, record);
  else writeCheckpointSeries(out, record);
  return out.take();
}

function writeSeries(out: ByteWriter, { tenant, series }: SeriesRecord): void {
  out.u8(RECORD.series);
  out.string(tenant);
  out.u8(1);
  for (const { ref, labels } of series) {
    out.u64(ref);
    out.uvarint(labels.length);
    for (const text of labels.flat()) out.string(text);
  }
}

function writeEntries(out: ByteWriter, { tenant, groups }: EntriesRecord): void {
  const base = groups[0]!.rows.times[0]!;
  out.u8(RECORD.entries3);
  out.string(tenant);
  out.u64(base);
  for (const { ref, counter, rows } of groups) {
    const { times, text, starts, ends, metadata } = rows;
    out.u64(ref);
    out.size64(counter);
    out.uvarint(rows.rows);
    for (let row = 0; row < rows.rows; row++) {
      out.varint64(BigInt.asIntN(64, times[row]! - base));
      out.uvarint(ends[row]! - starts[row]!);
      out.raw(text.subarray(starts[row], ends[row]));
      const [first = 0, end = 0] = metadata?.pairStarts.subarray(row) ?? [];
      out.uvarint(end - first);
      for (const symbol of metadata?.pairs.subarray(2 * first, 2 * end) ?? [])
        out.string(metadata!.symbols[symbol]!);
    }
  }
}

function writeCheckpointSeries(out: ByteWriter, series: CheckpointSeries): void {
  const { tenant, fingerprint, labels, to, lastLine, entryCount, highestTime } = series;
  const chunks = series.chunks.map((chunk) => {
    const times = [chunk.from, chunk.to, chunk.flushedAt, chunk.lastUpdated];
    return encodeMessage(
      ...times.map(encodeTime),
      chunk.closed,
      chunk.synced,
      chunk.data,
      chunk.head,
    );
  });
  const pairs = labels.map((label) => encodeMessage(...label));
  const last = [encodeTime(to), lastLine, entryCount, encodeTime(highestTime)];
  out.u8(RECORD.checkpoint);
  out.raw(encodeMessage(tenant, fingerprint, pairs, chunks, ...last));
}

/** Encodes the fields 1, 2 and so on of a protobuf message, without those that are zero or empty. */
function encodeMessage(...fields: (Field | Field[])[]): Uint8Array {
  const out = new ByteWriter();
  for (const [index, values] of fields.entries()) {
    for (const value of [values].flat()) {
      if (!value || (value instanceof Uint8Array && value.length === 0)) continue;
      const isNumber = typeof value === "bigint" || value === true;
      out.uvarint(((index + 1) << 3) | (isNumber ? 0 : 2));
      if (isNumber) out.uvarint64(BigInt(value));
      else if (typeof value === "string") out.string(value);
      else {
        out.uvarint(value.length);
        out.raw(value);
      }
    }
  }
  return out.take();
}

function encodeTime(time: bigint): Uint8Array {
  const second = 1_000_000_000n;
  const nanos = ((time % second) + second) % second;
  return encodeMessage((time - nanos) / second, nanos);
}

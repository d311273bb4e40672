/**
 * Encodes and decodes the record that saves one stream and its chunks in a WAL checkpoint. The
 * record is the type byte 3 followed by a protobuf message. The chunks' bytes are opaque here.
 */
import { ProtoReader, WIRE } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { uvarintSize } from "../../lib/bytes/varint.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { RECORD } from "./layout.ts";

export interface CheckpointSeries {
  readonly kind: "checkpoint";
  readonly tenant: string;
  /**
   * The stream's fingerprint, after any remapping for collisions. Entries records refer to it as
   * `ref`.
   */
  readonly fingerprint: bigint;
  readonly labels: Labels;
  readonly chunks: readonly CheckpointChunk[];
  /**
   * The timestamp of the most recently pushed line, in Unix nanoseconds. It is below `highestTime` if
   * that line arrived out of order.
   */
  readonly to: bigint;
  readonly lastLine: Uint8Array;
  /**
   * The number of entries accepted since the stream was created. Replay skips logged entries whose
   * counter is not larger, since the chunks already contain them.
   */
  readonly entryCount: bigint;
  /** Latest time of any line, Unix nanoseconds. */
  readonly highestTime: bigint;
}

export interface CheckpointChunk {
  /** Time of the earliest and the latest entry, Unix nanoseconds. */
  readonly from: bigint;
  readonly to: bigint;
  /** Unix nanoseconds; absent while the chunk is not in the store. */
  readonly flushedAt?: bigint | undefined;
  readonly lastUpdated: bigint;
  readonly closed: boolean;
  /** Loki sets this on a chunk that it cut at a synchronization point. lokits writes false. */
  readonly synced: boolean;
  /** The encoded chunk, without its head block and with an uncompressed symbol table. */
  readonly data: Uint8Array;
  /** The encoded head block: the chunk's open block, which is not yet compressed. */
  readonly head: Uint8Array;
  /** lokits only: it has blocks and an empty head, and need not be decoded by a replay. */
  readonly isPart?: boolean | undefined;
  /** lokits only: it is stored as one chunk with the part before it. */
  readonly continues?: boolean | undefined;
}

/** Go's zero time, 0001-01-01T00:00:00Z, in Unix nanoseconds. */
const GO_ZERO_TIME = -62_135_596_800_000_000_000n;
const SECOND = 1_000_000_000n;

/** Field numbers of the message of a stream. */
const SERIES_FIELD = {
  tenant: 1,
  fingerprint: 2,
  labels: 3,
  chunks: 4,
  to: 5,
  lastLine: 6,
  entryCount: 7,
  highestTime: 8,
} as const;

/** Field numbers of the message of a chunk. */
const CHUNK_FIELD = {
  from: 1,
  to: 2,
  flushedAt: 3,
  lastUpdated: 4,
  closed: 5,
  synced: 6,
  data: 7,
  head: 8,
  // Other readers skip these fields, and store each part as a chunk.
  isPart: 1001,
  continues: 1002,
} as const;

/** Chunk bytes dominate the record, so sizes are computed first and the bytes are copied once. */
export function encodeCheckpointSeries(
  out: ByteWriter,
  series: Omit<CheckpointSeries, "kind">,
): void {
  out.u8(RECORD.checkpoint);
  if (series.tenant !== "") writeString(out, SERIES_FIELD.tenant, series.tenant);
  writeInt64(out, SERIES_FIELD.fingerprint, series.fingerprint);
  for (const label of series.labels) {
    smallMessage.reset();
    writeString(smallMessage, 1, label[0]);
    writeString(smallMessage, 2, label[1]);
    writeMessage(out, SERIES_FIELD.labels, smallMessage);
  }
  for (const chunk of series.chunks) writeChunk(out, chunk);
  writeTimestamp(out, SERIES_FIELD.to, series.to);
  writeBytes(out, SERIES_FIELD.lastLine, series.lastLine);
  writeInt64(out, SERIES_FIELD.entryCount, series.entryCount);
  writeTimestamp(out, SERIES_FIELD.highestTime, series.highestTime);
}

/** A checkpoint has millions of nested messages, for which a writer each would dominate its cost. */
const smallMessage = new ByteWriter();
const scalarFields = new ByteWriter();
const NOT_FLUSHED = new ByteWriter();
writeTimestamp(NOT_FLUSHED, CHUNK_FIELD.flushedAt, GO_ZERO_TIME);

function writeChunk(out: ByteWriter, chunk: CheckpointChunk): void {
  scalarFields.reset();
  writeTimestamp(scalarFields, CHUNK_FIELD.from, chunk.from);
  writeTimestamp(scalarFields, CHUNK_FIELD.to, chunk.to);
  if (chunk.flushedAt === undefined) scalarFields.append(NOT_FLUSHED);
  else writeTimestamp(scalarFields, CHUNK_FIELD.flushedAt, chunk.flushedAt);
  writeTimestamp(scalarFields, CHUNK_FIELD.lastUpdated, chunk.lastUpdated);
  for (const flag of ["closed", "synced", "isPart", "continues"] as const)
    if (chunk[flag]) writeInt(scalarFields, CHUNK_FIELD[flag], 1);
  out.uvarint(bytesFieldTag(SERIES_FIELD.chunks));
  out.uvarint(scalarFields.size + sizeOfBytes(chunk.data) + sizeOfBytes(chunk.head));
  out.append(scalarFields);
  writeBytes(out, CHUNK_FIELD.data, chunk.data);
  writeBytes(out, CHUNK_FIELD.head, chunk.head);
}

/** Returns the encoded size of a bytes field with a one-byte tag. Proto3 omits an empty field. */
function sizeOfBytes(value: Uint8Array): number {
  if (value.length === 0) return 0;
  return 1 + uvarintSize(value.length) + value.length;
}

/** A protobuf tag holds the field number above three bits of wire type. */
function bytesFieldTag(field: number): number {
  return (field << 3) | WIRE.bytes;
}

function writeInt64(out: ByteWriter, field: number, value: bigint): void {
  if (value === 0n) return;
  out.uvarint((field << 3) | WIRE.varint);
  out.uvarint64(value);
}

function writeInt(out: ByteWriter, field: number, value: number): void {
  if (value === 0) return;
  out.uvarint((field << 3) | WIRE.varint);
  if (value > 0) out.uvarint(value);
  else out.uvarint64(BigInt(value));
}

function writeString(out: ByteWriter, field: number, value: string): void {
  out.uvarint(bytesFieldTag(field));
  out.string(value);
}

function writeMessage(out: ByteWriter, field: number, message: ByteWriter): void {
  out.uvarint(bytesFieldTag(field));
  out.uvarint(message.size);
  out.append(message);
}

function writeBytes(out: ByteWriter, field: number, value: Uint8Array): void {
  if (value.length === 0) return;
  out.uvarint(bytesFieldTag(field));
  out.uvarint(value.length);
  out.raw(value);
}

/**
 * Decodes a checkpoint record. The byte arrays in the result are views of `record`. Throws Corrupt.
 */
export function decodeCheckpointSeries(record: Uint8Array): CheckpointSeries {
  if (record[0] !== RECORD.checkpoint) throw new Corrupt(`record type is ${record[0]}`);
  let tenant = "";
  let fingerprint = 0n;
  const labels: Label[] = [];
  const chunks: CheckpointChunk[] = [];
  let to = 0n;
  let lastLine = EMPTY;
  let entryCount = 0n;
  let highestTime = 0n;
  // The message starts after the type byte.
  const field = new ProtoReader(record, 1);
  while (field.next()) {
    if (field.number === SERIES_FIELD.tenant) tenant = field.string();
    else if (field.number === SERIES_FIELD.fingerprint) fingerprint = field.uint64();
    else if (field.number === SERIES_FIELD.labels) labels.push(readLabel(field.message()));
    else if (field.number === SERIES_FIELD.chunks) chunks.push(readChunk(field.message()));
    else if (field.number === SERIES_FIELD.to) to = readTimestamp(field.message());
    else if (field.number === SERIES_FIELD.lastLine) lastLine = field.bytes();
    else if (field.number === SERIES_FIELD.entryCount) entryCount = field.int64();
    else if (field.number === SERIES_FIELD.highestTime)
      highestTime = readTimestamp(field.message());
    else field.skip();
  }
  return {
    kind: "checkpoint",
    tenant,
    fingerprint,
    labels,
    chunks,
    to,
    lastLine,
    entryCount,
    highestTime,
  };
}

const EMPTY: Uint8Array = utf8("");

function readChunk(field: ProtoReader): CheckpointChunk {
  let from = 0n;
  let to = 0n;
  let flushedAt = GO_ZERO_TIME;
  let lastUpdated = 0n;
  let closed = false;
  let synced = false;
  let data = EMPTY;
  let head = EMPTY;
  const extensions: { isPart?: boolean; continues?: boolean } = {};
  while (field.next()) {
    if (field.number === CHUNK_FIELD.from) from = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.to) to = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.flushedAt) flushedAt = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.lastUpdated) lastUpdated = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.closed) closed = field.bool();
    else if (field.number === CHUNK_FIELD.synced) synced = field.bool();
    else if (field.number === CHUNK_FIELD.data) data = field.bytes();
    else if (field.number === CHUNK_FIELD.head) head = field.bytes();
    else if (field.number === CHUNK_FIELD.isPart) extensions.isPart = field.bool();
    else if (field.number === CHUNK_FIELD.continues) extensions.continues = field.bool();
    else field.skip();
  }
  const flushed = flushedAt === GO_ZERO_TIME ? undefined : flushedAt;
  return { from, to, flushedAt: flushed, lastUpdated, closed, synced, data, head, ...extensions };
}

function readLabel(field: ProtoReader): Label {
  let name = "";
  let value = "";
  while (field.next()) {
    if (field.number === 1) name = field.string();
    else if (field.number === 2) value = field.string();
    else field.skip();
  }
  return [name, value];
}

/** google.protobuf.Timestamp: seconds, which may be negative, and nanoseconds, which may not. */
function writeTimestamp(out: ByteWriter, field: number, time: bigint): void {
  let seconds = Number(time / SECOND);
  let nanos = Number(time % SECOND);
  if (nanos < 0) {
    seconds--;
    nanos += 1e9;
  }
  smallMessage.reset();
  writeInt(smallMessage, 1, seconds);
  writeInt(smallMessage, 2, nanos);
  writeMessage(out, field, smallMessage);
}

function readTimestamp(field: ProtoReader): bigint {
  let seconds = 0n;
  let nanos = 0n;
  while (field.next()) {
    if (field.number === 1) seconds = field.int64();
    else if (field.number === 2) nanos = field.int64();
    else field.skip();
  }
  return seconds * SECOND + nanos;
}

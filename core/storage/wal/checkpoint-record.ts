/**
 * Decodes the record in which Loki and formats 1 to 4 save one stream and its chunks in a checkpoint. The
 * record is the type byte 3 followed by a protobuf message. The chunks' bytes are opaque here.
 */
import { ProtoReader } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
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
  /** Loki sets this on a chunk that it cut at a synchronization point. */
  readonly synced: boolean;
  /** The encoded chunk, without its head block and with an uncompressed symbol table. */
  readonly data: Uint8Array;
  /** The encoded head block: the chunk's open block, which is not yet compressed. */
  readonly head: Uint8Array;
}

/** Go's zero time, 0001-01-01T00:00:00Z, in Unix nanoseconds. */
export const GO_ZERO_TIME = -62_135_596_800_000_000_000n;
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
} as const;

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
  while (field.next()) {
    if (field.number === CHUNK_FIELD.from) from = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.to) to = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.flushedAt) flushedAt = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.lastUpdated) lastUpdated = readTimestamp(field.message());
    else if (field.number === CHUNK_FIELD.closed) closed = field.bool();
    else if (field.number === CHUNK_FIELD.synced) synced = field.bool();
    else if (field.number === CHUNK_FIELD.data) data = field.bytes();
    else if (field.number === CHUNK_FIELD.head) head = field.bytes();
    else field.skip();
  }
  const flushed = flushedAt === GO_ZERO_TIME ? undefined : flushedAt;
  return { from, to, flushedAt: flushed, lastUpdated, closed, synced, data, head };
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

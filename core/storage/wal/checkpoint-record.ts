/**
 * Decodes the record in which Loki and formats 1 to 4 save one stream and its chunks in a checkpoint. The
 * record is the type byte 3 followed by a protobuf message. The chunks' bytes are opaque here.
 */
import {
  type FieldCodec,
  type MessageOf,
  message,
  repeated,
} from "../../lib/bytes/proto-message.ts";
import { bool, bytes, int64, nanoseconds, string, uint64 } from "../../lib/bytes/proto-scalars.ts";
import type { Labels } from "../../model/labels.ts";

/** Unix nanoseconds. */
const time = { ...nanoseconds, absent: 0n } as FieldCodec<bigint>;

const CHUNK = message({
  /** The times of the earliest and the latest entry. */
  from: [1, time],
  to: [2, time],
  /** It is Go's zero time, in the year 1, while the chunk is not in the store. */
  flushedAt: [3, time],
  lastUpdated: [4, time],
  closed: [5, bool],
  /** Loki sets this on a chunk that it cut at a synchronization point. */
  synced: [6, bool],
  /** The encoded chunk, without its head block and with an uncompressed symbol table. */
  data: [7, bytes],
  /** The encoded head block: the chunk's open block, which is not yet compressed. */
  head: [8, bytes],
});

const SERIES = message({
  tenant: [1, string],
  /** The fingerprint after any remapping for collisions. Entries records refer to it as `ref`. */
  fingerprint: [2, uint64],
  labels: [3, repeated(message({ name: [1, string], value: [2, string] }))],
  chunks: [4, repeated(CHUNK)],
  /** The time of the most recently pushed line. It is below `highestTime` if that was out of order. */
  to: [5, time],
  lastLine: [6, bytes],
  /**
   * The number of entries accepted since the stream was created. Replay skips logged entries whose
   * counter is not larger, since the chunks already contain them.
   */
  entryCount: [7, int64],
  highestTime: [8, time],
});

export interface CheckpointSeries extends Omit<MessageOf<typeof SERIES>, "labels"> {
  readonly kind: "checkpoint";
  readonly labels: Labels;
}

/** Decodes a record after its type byte. The result's byte arrays are views of it. Throws Corrupt. */
export function decodeCheckpointSeries(encoded: Uint8Array): CheckpointSeries {
  const series = SERIES.decode(encoded);
  const labels = series.labels.map(({ name, value }) => [name, value] as const);
  return { ...series, kind: "checkpoint", labels };
}

/** Encodes a workload as snappy-compressed protobuf push bodies. */
import { WIRE } from "../../../core/lib/bytes/proto.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import { snappyEncodeBlock } from "../../../core/lib/compress/snappy.ts";
import type { Entry } from "./workload.ts";

/** Promtail's default batch size. */
const BODY_BYTES = 1 << 20;

export type PushBody = Uint8Array<ArrayBuffer>;

/**
 * Yields a body each time the entries reach `maxLines` or exceed BODY_BYTES uncompressed, and one
 * for the remainder. The buffers are reused, because allocating them cost more than the lines.
 */
export function* encodePushes(entries: Iterable<Entry>, maxLines = Infinity): Generator<PushBody> {
  const streams = new Map<string, ByteWriter>();
  const body = new ByteWriter();
  const entry = new ByteWriter();
  const part = new ByteWriter();
  let size = 0;
  let lines = 0;
  const takeBody = () => {
    for (const stream of streams.values()) moveField(stream, body, 1);
    streams.clear();
    size = 0;
    lines = 0;
    const compressed = snappyEncodeBlock(body.view()).slice();
    body.reset();
    return compressed;
  };
  for (const { labels, seconds, nanos, line, metadata } of entries) {
    // In Loki's push message, an entry has a time (field 1), a line (2) and metadata pairs (3). A
    // stream has labels (1) and entries (2).
    writeInteger(part, 1, seconds);
    writeInteger(part, 2, nanos);
    moveField(part, entry, 1);
    part.text(line);
    moveField(part, entry, 2);
    for (const name in metadata) {
      writeString(part, 1, name);
      writeString(part, 2, metadata[name]!);
      moveField(part, entry, 3);
    }
    const stream = streams.getOrInsertComputed(labels, () => new ByteWriter());
    if (stream.size === 0) writeString(stream, 1, labels);
    size += entry.size;
    moveField(entry, stream, 2);
    lines++;
    if (size > BODY_BYTES || lines === maxLines) yield takeBody();
  }
  if (size > 0) yield takeBody();
}

function writeInteger(out: ByteWriter, field: number, value: number): void {
  out.uvarint(8 * field + WIRE.varint);
  out.uvarint(value);
}

function writeString(out: ByteWriter, field: number, value: string): void {
  out.uvarint(8 * field + WIRE.bytes);
  out.string(value);
}

/** Appends the bytes of `source` as a field, and empties it. */
function moveField(source: ByteWriter, out: ByteWriter, field: number): void {
  out.uvarint(8 * field + WIRE.bytes);
  out.uvarint(source.size);
  out.append(source);
  source.reset();
}

/**
 * Encodes and decodes the records of the agent's disk queue. A record is a protobuf message with
 * these field numbers (… marks a repeated field):
 *
 *   record { 1: seq, 2: position…, 3: batch… }
 *   position { 1: source, 2: offset, 3: mark }
 *   batch { 1: tenant, 2: entries, 3: line bytes, 4: body, 5: id }
 *
 * Records carry no version; the version in the queue directory's `state.json` applies to them.
 */
import { ProtoReader, ProtoWriter } from "../lib/bytes/proto.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import type { Batch } from "./batcher.ts";
import type { Position } from "./positions.ts";

export interface QueueRecord {
  readonly seq: number;
  readonly positions: ReadonlyMap<string, Position>;
  readonly batches: readonly Batch[];
}

/** These buffers are reused, because a record may have thousands of positions. */
const OUT = new ByteWriter();
const MESSAGE = new ByteWriter();
const TEXT = new ByteWriter();

/** Returns the record as consecutive chunks. Batch bodies are included without copying. */
export function encodeRecord({ seq, positions, batches }: QueueRecord): Uint8Array[] {
  OUT.reset();
  OUT.raw(new ProtoWriter().uint(1, seq).take());
  for (const [source, { offset, mark }] of positions) {
    [source, offset, mark].forEach((text, index) => {
      TEXT.text(text);
      moveField(TEXT, MESSAGE, index + 1);
    });
    moveField(MESSAGE, OUT, 2);
  }
  const chunks: Uint8Array[] = [OUT.take()];
  for (const { id = "", tenant, entries, lineBytes, body } of batches) {
    OUT.reset();
    MESSAGE.raw(
      new ProtoWriter().string(1, tenant).uint(2, entries).uint(3, lineBytes).string(5, id).take(),
    );
    moveField(TEXT, MESSAGE, 4, body.length);
    moveField(MESSAGE, OUT, 3, body.length);
    chunks.push(OUT.take(), body);
  }
  return chunks;
}

/**
 * Moves `source` into a field of `target`. The field's length includes `trailingBytes` that are
 * appended later.
 */
function moveField(source: ByteWriter, target: ByteWriter, field: number, trailingBytes = 0): void {
  target.u8(8 * field + 2);
  target.uvarint(source.size + trailingBytes);
  target.raw(source.view());
  source.reset();
}

export function decodeRecord(bytes: Uint8Array): QueueRecord {
  const reader = new ProtoReader(bytes);
  let seq = 0;
  const positions = new Map<string, Position>();
  const batches: Batch[] = [];
  while (reader.next()) {
    if (reader.number === 1) seq = reader.uint();
    else if (reader.number === 2) {
      const [source, position] = readPosition(reader.message());
      positions.set(source, position);
    } else if (reader.number === 3) batches.push(readBatch(reader.message()));
    else reader.skip();
  }
  return { seq, positions, batches };
}

function readPosition(reader: ProtoReader): [string, Position] {
  const texts = ["", "", "", ""];
  while (reader.next()) texts[Math.min(reader.number, 3)] = reader.string();
  return [texts[1]!, { offset: texts[2]!, mark: texts[3]! }];
}

function readBatch(reader: ProtoReader): Batch {
  let id = "";
  let tenant = "";
  let entries = 0;
  let lineBytes = 0;
  let body = new Uint8Array(0);
  while (reader.next()) {
    if (reader.number === 1) tenant = reader.string();
    else if (reader.number === 2) entries = reader.uint();
    else if (reader.number === 3) lineBytes = reader.uint();
    else if (reader.number === 4) body = reader.bytes().slice();
    else if (reader.number === 5) id = reader.string();
    else reader.skip();
  }
  return { id, tenant, entries, lineBytes, body };
}

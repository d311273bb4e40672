/**
 * Encodes and decodes the records of the agent's disk queue. A record is a protobuf message with a
 * sequence number, the read positions of some sources, and some batches of lines.
 *
 * Records carry no version; the version in the queue directory's `state.json` applies to them.
 */
import { ProtoWriter } from "../lib/bytes/proto.ts";
import { message, repeated } from "../lib/bytes/proto-message.ts";
import { bytes, string, uint } from "../lib/bytes/proto-scalars.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import type { Batch } from "./batcher.ts";
import { formatUsedTimes, type Position, parseUsedTimes } from "./positions.ts";

export interface QueueRecord {
  readonly seq: number;
  readonly positions: ReadonlyMap<string, Position>;
  readonly batches: readonly Batch[];
}

const RECORD_FIELD = { seq: 1, position: 2, batch: 3 };
const POSITION_FIELD = { source: 1, offset: 2, mark: 3, usedTimes: 4 };
const BATCH_FIELD = { tenant: 1, entries: 2, lineBytes: 3, body: 4, id: 5 };
const WIRE_TYPE_LENGTH_DELIMITED = 2;

/** These buffers are reused, because a record may have thousands of positions. */
const OUT = new ByteWriter();
const MESSAGE = new ByteWriter();
const TEXT = new ByteWriter();

/** Returns the record as consecutive chunks. Batch bodies are included without copying. */
export function encodeRecord({ seq, positions, batches }: QueueRecord): Uint8Array[] {
  OUT.reset();
  OUT.raw(new ProtoWriter().uint(RECORD_FIELD.seq, seq).take());
  for (const [source, { offset, mark, usedTimes }] of positions) {
    MESSAGE.reset();
    writeStringField(MESSAGE, POSITION_FIELD.source, source);
    writeStringField(MESSAGE, POSITION_FIELD.offset, offset);
    // Version 1 allows a reader to take the last unknown field for the mark, so the mark comes last.
    if (usedTimes) writeStringField(MESSAGE, POSITION_FIELD.usedTimes, formatUsedTimes(usedTimes));
    writeStringField(MESSAGE, POSITION_FIELD.mark, mark);
    writeFieldHeader(OUT, RECORD_FIELD.position, MESSAGE.size);
    OUT.raw(MESSAGE.view());
  }
  const chunks: Uint8Array[] = [OUT.take()];
  for (const batch of batches) chunks.push(encodeBatchHeader(batch), batch.body);
  return chunks;
}

/** Encodes a batch up to the content of its body, which is written as the last field. */
function encodeBatchHeader({ id = "", tenant, entries, lineBytes, body }: Batch): Uint8Array {
  const fields = new ProtoWriter()
    .string(BATCH_FIELD.tenant, tenant)
    .uint(BATCH_FIELD.entries, entries)
    .uint(BATCH_FIELD.lineBytes, lineBytes)
    .string(BATCH_FIELD.id, id);
  MESSAGE.reset();
  MESSAGE.raw(fields.take());
  writeFieldHeader(MESSAGE, BATCH_FIELD.body, body.length);
  OUT.reset();
  writeFieldHeader(OUT, RECORD_FIELD.batch, MESSAGE.size + body.length);
  OUT.raw(MESSAGE.view());
  return OUT.take();
}

function writeStringField(out: ByteWriter, field: number, text: string): void {
  TEXT.reset();
  TEXT.text(text);
  writeFieldHeader(out, field, TEXT.size);
  out.raw(TEXT.view());
}

function writeFieldHeader(out: ByteWriter, field: number, contentBytes: number): void {
  out.u8((field << 3) | WIRE_TYPE_LENGTH_DELIMITED);
  out.uvarint(contentBytes);
}

const POSITION = message({
  source: [POSITION_FIELD.source, string],
  offset: [POSITION_FIELD.offset, string],
  mark: [POSITION_FIELD.mark, string],
  usedTimes: [POSITION_FIELD.usedTimes, string],
});
const BATCH = message({
  tenant: [BATCH_FIELD.tenant, string],
  entries: [BATCH_FIELD.entries, uint],
  lineBytes: [BATCH_FIELD.lineBytes, uint],
  body: [BATCH_FIELD.body, bytes],
  id: [BATCH_FIELD.id, string],
});
const RECORD = message({
  seq: [RECORD_FIELD.seq, uint],
  positions: [RECORD_FIELD.position, repeated(POSITION)],
  batches: [RECORD_FIELD.batch, repeated(BATCH)],
});

export function decodeRecord(encoded: Uint8Array): QueueRecord {
  const record = RECORD.decode(encoded);
  const positions = new Map<string, Position>();
  for (const { source, offset, mark, usedTimes } of record.positions)
    positions.set(source, { offset, mark, ...parseUsedTimes(usedTimes) });
  const batches = record.batches.map((batch) => ({ ...batch, body: batch.body.slice() }));
  return { seq: record.seq, positions, batches };
}

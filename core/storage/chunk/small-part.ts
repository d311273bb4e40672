/**
 * Encodes a few rows as a chunk of one block, in the form that a checkpoint has. It uses Snappy at
 * most, because setting up another codec costs more than compressing so little.
 */

import { toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyFrame } from "../../lib/compress/snappy-frame.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";
import type { WrittenFormat } from "./layout.ts";
import type { PackedRows } from "./packed-rows.ts";
import { SymbolTable } from "./symbol-table.ts";

/** Compressing fewer bytes of rows saves too little. */
const MIN_COMPRESSED_BYTES = 2 << 10;

type BlockEntry = Omit<CompressedBlock, "compressed">;

const payloadScratch = new ByteWriter();
const pairsScratch = new ByteWriter();
const TIME_LANES = new Uint32Array(2);

/** `payload` is the uncompressed block. */
export function encodeSmallPart(
  payload: Uint8Array,
  block: BlockEntry,
  symbols: SymbolTable,
  format: WrittenFormat,
): Uint8Array {
  const isCompressed = block.uncompressedSize >= MIN_COMPRESSED_BYTES;
  return writeChunk({
    format,
    encoding: isCompressed ? ENCODINGS.snappy : ENCODINGS.none,
    symbols: { count: symbols.count, compressed: symbols.encode() },
    blocks: [{ ...block, compressed: isCompressed ? snappyFrame(payload) : payload }],
  });
}

/** Like `encodeSmallPart`, for distinct rows in time order. Their metadata never becomes strings. */
export function encodePackedPart(
  { rows, bytes }: PackedRows,
  block: BlockEntry,
  format: WrittenFormat,
): Uint8Array {
  const symbols = new SymbolTable();
  const cursor = new ByteCursor(bytes);
  const view = toDataView(bytes);
  payloadScratch.reset();
  for (let row = 0; row < rows; row++) {
    TIME_LANES[0] = cursor.u32le();
    TIME_LANES[1] = cursor.u32le();
    payloadScratch.varint64From(TIME_LANES, 0);
    const lineStart = cursor.offset;
    cursor.skip(cursor.uvarint());
    payloadScratch.copy(view, lineStart, cursor.offset);
    const pairs = cursor.uvarint();
    if (format < 4) continue;
    pairsScratch.reset();
    pairsScratch.uvarint(pairs);
    for (let left = 2 * pairs; left > 0; left--) {
      const start = cursor.offset;
      cursor.skip(cursor.uvarint());
      pairsScratch.uvarint(symbols.internEncoded(bytes, start, cursor.offset));
    }
    payloadScratch.uvarint(pairsScratch.size);
    payloadScratch.append(pairsScratch);
  }
  return encodeSmallPart(payloadScratch.view(), block, symbols, format);
}

/**
 * Frames gossip messages into packets. Each layer starts with a type byte. From the inside out:
 *
 * 1. one message, or a compound of several: 0x07, count (u8), sizes (u16 each), messages
 * 2. compression, if the result is shorter: 0x09, the MessagePack map {Algo, Buf}
 * 3. a checksum, if the receiver supports it: 0x0C, CRC-32, contents
 *
 * envelope.ts adds encryption and the cluster label around these.
 */

import { crc32 } from "node:zlib";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { MAX_MESSAGE_BYTES } from "./limits.ts";
import { lzwCompress, lzwDecompress } from "./lzw.ts";
import { decodeMessage, type GossipMessage, MESSAGE_TYPE } from "./messages.ts";
import { MsgpackReader, writeMsgpack } from "./msgpack.ts";

export interface PacketOptions {
  readonly compress: boolean;
  /** Members verify the CRC since protocol version 5. */
  readonly crc: boolean;
}

/** The limits on the number and size of parts in a compound message. */
const MAX_PARTS = 255;
const MAX_PART_SIZE = 65_535;

/** The overhead of a compound message, and of each part. */
export const COMPOUND_OVERHEAD = 2;
export const PART_OVERHEAD = 2;

/**
 * Usually returns one packet; more if there are too many messages, or one is too long for a
 * compound.
 */
export function encodePackets(
  messages: readonly Uint8Array[],
  { compress, crc }: PacketOptions,
): Uint8Array[] {
  const short = messages.filter(({ length }) => length <= MAX_PART_SIZE);
  // Messages that are too long for a compound each get their own packet.
  const plain = messages.filter(({ length }) => length > MAX_PART_SIZE);
  for (let offset = 0; offset < short.length; offset += MAX_PARTS)
    plain.push(encodeCompound(short.slice(offset, offset + MAX_PARTS)));
  return plain.map((bytes) => {
    const compressed = compress ? compressMessage(bytes) : bytes;
    const shorter = compressed.length < bytes.length ? compressed : bytes;
    return crc ? withCrc(shorter) : shorter;
  });
}

/** Combines several messages into one compound message. A single message is returned unchanged. */
export function encodeCompound(messages: readonly Uint8Array[]): Uint8Array {
  if (messages.length === 1) return messages[0]!;
  const out = new ByteWriter(
    messages.reduce((sum, { length }) => sum + PART_OVERHEAD + length, COMPOUND_OVERHEAD),
  );
  out.u8(MESSAGE_TYPE.compound);
  out.u8(messages.length);
  for (const { length } of messages) out.u16(length);
  for (const message of messages) out.raw(message);
  return out.take();
}

export function compressMessage(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(bytes.length);
  out.u8(MESSAGE_TYPE.compress);
  // Algorithm 0 is LZW.
  writeMsgpack(out, { Algo: 0, Buf: lzwCompress(bytes) });
  return out.take();
}

/** The type byte and the CRC-32, which is big-endian. */
const CRC_HEADER_BYTES = 5;

function withCrc(bytes: Uint8Array): Uint8Array {
  const out = new Uint8Array(CRC_HEADER_BYTES + bytes.length);
  out[0] = MESSAGE_TYPE.crc;
  new DataView(out.buffer).setUint32(1, crc32(bytes));
  out.set(bytes, CRC_HEADER_BYTES);
  return out;
}

/** The maximum number of messages per packet, across all nested compounds. */
const MAX_MESSAGES = 4096;
/** A compressed compound with a CRC has depth three. Much deeper nesting is an attack. */
const MAX_DEPTH = 5;

/** Skips unknown message types. Throws Corrupt if the packet is invalid. */
export function decodePacket(bytes: Uint8Array): GossipMessage[] {
  return unwrap(bytes, 0, { bytes: MAX_MESSAGE_BYTES, messages: MAX_MESSAGES });
}

/**
 * Recursively removes the framing layers. `budget` is shared by all nested messages, so the limits
 * apply to the packet as a whole.
 */
function unwrap(
  bytes: Uint8Array,
  depth: number,
  budget: { bytes: number; messages: number },
): GossipMessage[] {
  if (budget.messages-- === 0) throw new Corrupt(`packet has more than ${MAX_MESSAGES} messages`);
  if (depth > MAX_DEPTH) throw new Corrupt("messages are nested too deeply");
  switch (bytes[0]) {
    case MESSAGE_TYPE.crc: {
      const rest = bytes.subarray(CRC_HEADER_BYTES);
      const crc = ((bytes[1]! << 24) | (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]!) >>> 0;
      if (bytes.length < CRC_HEADER_BYTES || crc32(rest) !== crc)
        throw new Corrupt("packet with a wrong CRC");
      return unwrap(rest, depth + 1, budget);
    }
    case MESSAGE_TYPE.compress: {
      const plain = decompressMessage(bytes, budget.bytes);
      budget.bytes -= plain.length;
      return unwrap(plain, depth + 1, budget);
    }
    case MESSAGE_TYPE.compound:
      return splitCompound(bytes).flatMap((part) => unwrap(part, depth + 1, budget));
    default: {
      const message = decodeMessage(bytes);
      return message === undefined ? [] : [message];
    }
  }
}

/** Throws IncompleteInput if more bytes are needed. */
export function decompressMessage(bytes: Uint8Array, maxSize: number): Uint8Array {
  const fields = new MsgpackReader(bytes, 1).map();
  const algorithm = fields.number("Algo");
  if (algorithm !== 0) throw new Corrupt(`unknown compression ${algorithm}`);
  return lzwDecompress(fields.bytes("Buf"), maxSize);
}

/** Returns the messages of a compound, omitting those that are missing from a truncated packet. */
function splitCompound(bytes: Uint8Array): Uint8Array[] {
  const count = bytes[1] ?? 0;
  let offset = COMPOUND_OVERHEAD + PART_OVERHEAD * count;
  const parts: Uint8Array[] = [];
  for (let part = 0; part < count; part++) {
    const sizeOffset = COMPOUND_OVERHEAD + PART_OVERHEAD * part;
    const size = (bytes[sizeOffset] ?? 0) * 256 + (bytes[sizeOffset + 1] ?? 0);
    if (offset + size > bytes.length) break;
    parts.push(bytes.subarray(offset, offset + size));
    offset += size;
  }
  return parts;
}

/**
 * Frames messages into packets. The layers, from the inside out:
 *
 * 1. one message, or a compound: 07 count sizes bodies
 * 2. compression, if it is shorter: 09 {Algo, Buf}
 * 3. a checksum, if the receiver supports it: 0C crc
 *
 * envelope.ts adds encryption and the cluster label around these.
 */

import { crc32 } from "../../lib/bytes/crc32.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { MESSAGE_BYTES_MAX } from "./limits.ts";
import { lzwCompress, lzwDecompress } from "./lzw.ts";
import { decodeMessage, type GossipMessage, TYPE } from "./messages.ts";
import { pack, Unpacker } from "./msgpack.ts";

export interface PacketOptions {
  readonly compress: boolean;
  /** Members verify the CRC since protocol version 5. */
  readonly crc: boolean;
}

/** The limits on the number and size of parts in a compound message. */
const PARTS_MAX = 255;
const PART_SIZE_MAX = 65_535;

/** The overhead of a compound message, and of each part. */
export const COMPOUND_SIZE = 2;
export const PART_SIZE = 2;

/**
 * Usually returns one packet; more if there are too many messages, or one is too long for a
 * compound.
 */
export function encodePackets(
  messages: readonly Uint8Array[],
  { compress, crc }: PacketOptions,
): Uint8Array[] {
  const short = messages.filter(({ length }) => length <= PART_SIZE_MAX);
  const plain = messages.filter(({ length }) => length > PART_SIZE_MAX);
  for (let at = 0; at < short.length; at += PARTS_MAX)
    plain.push(encodeCompound(short.slice(at, at + PARTS_MAX)));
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
    messages.reduce((sum, { length }) => sum + PART_SIZE + length, COMPOUND_SIZE),
  );
  out.u8(TYPE.compound);
  out.u8(messages.length);
  for (const { length } of messages) out.u16(length);
  for (const message of messages) out.raw(message);
  return out.take();
}

export function compressMessage(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(bytes.length);
  out.u8(TYPE.compress);
  pack(out, { Algo: 0, Buf: lzwCompress(bytes) });
  return out.take();
}

function withCrc(bytes: Uint8Array): Uint8Array {
  const out = new Uint8Array(5 + bytes.length);
  const crc = crc32(bytes);
  out[0] = TYPE.crc;
  for (let at = 0; at < 4; at++) out[1 + at] = crc >>> (24 - 8 * at);
  out.set(bytes, 5);
  return out;
}

/** The maximum number of messages per packet, across all nested compounds. */
const MESSAGES_MAX = 4096;
/** A compressed compound with a CRC has depth three. Much deeper nesting is an attack. */
const DEPTH_MAX = 5;

/** Skips unknown message types. Throws Corrupt if the packet is invalid. */
export function decodePacket(bytes: Uint8Array): GossipMessage[] {
  return unwrap(bytes, 0, { bytes: MESSAGE_BYTES_MAX, messages: MESSAGES_MAX });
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
  if (budget.messages-- === 0) throw new Corrupt(`packet has more than ${MESSAGES_MAX} messages`);
  if (depth > DEPTH_MAX) throw new Corrupt("messages are nested too deeply");
  switch (bytes[0]) {
    case TYPE.crc: {
      const rest = bytes.subarray(5);
      const crc = ((bytes[1]! << 24) | (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]!) >>> 0;
      if (bytes.length < 5 || crc32(rest) !== crc) throw new Corrupt("packet with a wrong CRC");
      return unwrap(rest, depth + 1, budget);
    }
    case TYPE.compress: {
      const plain = decompressMessage(bytes, budget.bytes);
      budget.bytes -= plain.length;
      return unwrap(plain, depth + 1, budget);
    }
    case TYPE.compound:
      return splitCompound(bytes).flatMap((part) => unwrap(part, depth + 1, budget));
    default: {
      const message = decodeMessage(bytes);
      return message === undefined ? [] : [message];
    }
  }
}

/** Throws IncompleteInput if more bytes are needed. */
export function decompressMessage(bytes: Uint8Array, sizeMax: number): Uint8Array {
  const fields = new Unpacker(bytes, 1).map();
  const algorithm = fields.number("Algo");
  if (algorithm !== 0) throw new Corrupt(`unknown compression ${algorithm}`);
  return lzwDecompress(fields.bytes("Buf"), sizeMax);
}

/** Omits the parts that are missing from a truncated packet. */
function splitCompound(bytes: Uint8Array): Uint8Array[] {
  const count = bytes[1] ?? 0;
  let at = 2 + 2 * count;
  const parts: Uint8Array[] = [];
  for (let part = 0; part < count; part++) {
    const size = (bytes[2 + 2 * part] ?? 0) * 256 + (bytes[3 + 2 * part] ?? 0);
    if (at + size > bytes.length) break;
    parts.push(bytes.subarray(at, at + size));
    at += size;
  }
  return parts;
}

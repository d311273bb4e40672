/**
 * The storage format of a pending push, which is kept in the bucket until it is converted to
 * chunks. The key has the tenant, the time in milliseconds and a random suffix:
 *
 *     lokits/pushes/team-a/1795418191500-5f3a9c0e77d1b2c4
 *
 * The content is:
 *
 *     magic "LKP1" | CRC-32C of the payload | payload: snappy-compressed logproto.PushRequest
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import { Corrupt } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";

export const PUSHES_PREFIX = "lokits/pushes/";
export const DAMAGED_PUSHES_PREFIX = "lokits/damaged-pushes/";

/** The ASCII bytes "LKP1". */
const MAGIC = 0x4c4b5031;
const HEADER_SIZE = 8;
/** Larger than any valid push. */
const MAX_DECOMPRESSED_BYTES = 256 << 20;

export function encodePushObject(streams: readonly PushStream[]): Uint8Array<ArrayBuffer> {
  const compressed = snappyEncodeBlock(encodePush(streams));
  const out = new ByteWriter(HEADER_SIZE + compressed.length);
  out.u32(MAGIC);
  out.u32(crc32c(compressed));
  out.raw(compressed);
  return out.take();
}

/** Decodes a pending push. Throws Corrupt if its header or checksum is invalid. */
export function decodePushObject(bytes: Uint8Array): PushStream[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < HEADER_SIZE || view.getUint32(0) !== MAGIC) {
    throw new Corrupt("invalid header of a pending push");
  }
  const compressed = bytes.subarray(HEADER_SIZE);
  if (view.getUint32(4) !== crc32c(compressed)) throw new Corrupt("checksum mismatch");
  return decodeProto(snappyDecodeBlock(compressed, MAX_DECOMPRESSED_BYTES)).map(
    ({ labelText, rows }) => {
      return { labels: parseLabels(labelText), labelText, rows };
    },
  );
}

/**
 * Whether the object has a newer format version, "LKP2" to "LKP9". Such an object is unreadable
 * here, but need not be damaged.
 */
export function isLaterPushVersion(bytes: Uint8Array): boolean {
  return /^LKP[2-9]/.test(String.fromCharCode(...bytes.subarray(0, 4)));
}

/** Returns undefined if the key is not that of a push object. */
export function parsePushTenant(key: string): Tenant | undefined {
  const [name, stamp, ...extraSegments] = key.slice(PUSHES_PREFIX.length).split("/");
  return name === undefined || stamp === undefined || extraSegments.length > 0
    ? undefined
    : storedTenant(name);
}

/**
 * A push as an object of the bucket, where it waits to become chunks:
 *
 *     lokits/pushes/team-a/1795418191500-5f3a9c0e77d1b2c4
 *
 *     magic "LKP1" | CRC-32C of all after it | the streams as logproto.PushRequest, a snappy block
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

export const PUSHES = "lokits/pushes/";
export const DAMAGED_PUSHES = "lokits/damaged-pushes/";

/** `LKP1` */
const MAGIC = 0x4c4b5031;
const HEAD_SIZE = 8;
/** Larger than any valid push. */
const DECOMPRESSED_BYTES_MAX = 256 << 20;

export function encodePushObject(streams: readonly PushStream[]): Uint8Array<ArrayBuffer> {
  const compressed = snappyEncodeBlock(encodePush(streams));
  const out = new ByteWriter(HEAD_SIZE + compressed.length);
  out.u32(MAGIC);
  out.u32(crc32c(compressed));
  out.raw(compressed);
  return out.take();
}

/** Throws Corrupt. */
export function decodePushObject(bytes: Uint8Array): PushStream[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < HEAD_SIZE || view.getUint32(0) !== MAGIC) {
    throw new Corrupt("invalid header of a pending push");
  }
  const compressed = bytes.subarray(HEAD_SIZE);
  if (view.getUint32(4) !== crc32c(compressed)) throw new Corrupt("checksum mismatch");
  return decodeProto(snappyDecodeBlock(compressed, DECOMPRESSED_BYTES_MAX)).map(
    ({ labelText, rows }) => {
      return { labels: parseLabels(labelText), labelText, rows };
    },
  );
}

/** Whether a later release may be able to read the object. */
export function isLaterPushVersion(bytes: Uint8Array): boolean {
  return /^LKP[2-9]/.test(String.fromCharCode(...bytes.subarray(0, 4)));
}

/** Returns undefined if the key is not that of a push object. */
export function parsePushTenant(key: string): Tenant | undefined {
  const [name, stamp, ...more] = key.slice(PUSHES.length).split("/");
  return name === undefined || stamp === undefined || more.length > 0
    ? undefined
    : storedTenant(name);
}

/** Compresses blocks of chunks on other threads: the one that takes pushes has two thirds of the work left. */

import { compressBeside, compressBlock } from "../../../adapters/runtime/bun/codecs.ts";
import { takeSharedCopy } from "../../../core/lib/bytes/buffer-pool.ts";
import { release } from "../../../core/lib/bytes/release.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../core/ports/codecs.ts";
import { compressInBackground } from "../../platform/background.ts";

/** Less is compressed sooner than sent. */
const SENT_MIN = 64 << 10;
/** Blocks on their way: when threads do not keep up, pushes take their part of the work. */
const PENDING_MAX = 32;

/** Others take no longer than to be sent. */
const SLOW: ReadonlySet<Encoding> = new Set([ENCODINGS.gzip, ENCODINGS.flate, ENCODINGS.zstd]);

/** For the compactor. */
export function packingElsewhere(codecs: Codecs): Codecs {
  return sending(codecs, (encoding, bytes, hard) =>
    SLOW.has(encoding) ? compressInBackground(encoding, bytes, hard) : undefined,
  );
}

/** For pushes. The runtime's threads write the WAL too, so what takes long (`hard`) is no work for them. */
export function packingBeside(codecs: Codecs): Codecs {
  const compress: Codecs["compress"] = (encoding, bytes, options) =>
    (options?.hard ? undefined : compressBlock(encoding, bytes)) ??
    codecs.compress(encoding, bytes, options);
  return sending({ ...codecs, compress }, (encoding, bytes, hard) =>
    hard ? undefined : compressBeside(encoding, bytes)?.then(moveToShared),
  );
}

/** Undefined for what is to be compressed here. */
type Send = (
  encoding: Encoding,
  bytes: Uint8Array,
  hard: boolean,
) => Promise<Uint8Array> | undefined;

function sending(codecs: Codecs, send: Send): Codecs {
  let pending = 0;
  return {
    ...codecs,
    compress: (encoding, bytes, { hard = false } = {}) => {
      const isSent = bytes.length >= SENT_MIN && pending < PENDING_MAX;
      const packing = isSent ? send(encoding, bytes, hard) : undefined;
      if (packing === undefined) return codecs.compress(encoding, bytes, { hard });
      pending++;
      return packing.finally(() => pending--);
    },
  };
}

function moveToShared(bytes: Uint8Array): Uint8Array {
  const copy = takeSharedCopy(bytes);
  if (copy !== bytes) release(bytes);
  return copy;
}

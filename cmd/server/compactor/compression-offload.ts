/**
 * Offloads block compression to other threads, which saves the push thread about a third of its
 * work.
 */

import { compressAsync, compressBlock } from "../../../adapters/runtime/bun/codecs.ts";
import { takeSharedCopy } from "../../../core/lib/bytes/buffer-pool.ts";
import { release } from "../../../core/lib/bytes/release.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../core/ports/codecs.ts";
import { compressInBackground } from "../../platform/background.ts";

/** A smaller block is faster to compress than to send to a thread. */
const OFFLOAD_BYTES_MIN = 64 << 10;
/** The limit on offloaded blocks in flight. Beyond it, the caller compresses inline. */
const PENDING_MAX = 32;

/** Other encodings are too fast to gain from offloading. */
const SLOW_ENCODINGS: ReadonlySet<Encoding> = new Set([
  ENCODINGS.gzip,
  ENCODINGS.flate,
  ENCODINGS.zstd,
]);

/** Returns codecs that run the slow encodings on background threads. */
export function createCompactorCodecs(codecs: Codecs): Codecs {
  return withOffload(codecs, (encoding, bytes, hard) =>
    SLOW_ENCODINGS.has(encoding) ? compressInBackground(encoding, bytes, hard) : undefined,
  );
}

/**
 * Returns codecs that compress on the runtime's thread pool. That pool also writes the WAL, so slow
 * high-ratio compression (`hard`) is not sent to it.
 */
export function createIngesterCodecs(codecs: Codecs): Codecs {
  const compress: Codecs["compress"] = (encoding, bytes, options) =>
    (options?.hard ? undefined : compressBlock(encoding, bytes)) ??
    codecs.compress(encoding, bytes, options);
  return withOffload({ ...codecs, compress }, (encoding, bytes, hard) =>
    hard ? undefined : compressAsync(encoding, bytes)?.then(moveToShared),
  );
}

/** Returns undefined if the block must be compressed inline. */
type Offload = (
  encoding: Encoding,
  bytes: Uint8Array,
  hard: boolean,
) => Promise<Uint8Array> | undefined;

function withOffload(codecs: Codecs, offload: Offload): Codecs {
  let pending = 0;
  return {
    ...codecs,
    compress: (encoding, bytes, { hard = false } = {}) => {
      const shouldOffload = bytes.length >= OFFLOAD_BYTES_MIN && pending < PENDING_MAX;
      const compressed = shouldOffload ? offload(encoding, bytes, hard) : undefined;
      if (compressed === undefined) return codecs.compress(encoding, bytes, { hard });
      pending++;
      return compressed.finally(() => pending--);
    },
  };
}

function moveToShared(bytes: Uint8Array): Uint8Array {
  const copy = takeSharedCopy(bytes);
  if (copy !== bytes) release(bytes);
  return copy;
}

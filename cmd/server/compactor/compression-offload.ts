/**
 * Wraps the compression codecs so that large chunk blocks are compressed on other threads. In an
 * ingester, this saves the thread that handles pushes about a third of its work.
 */

import { compressAsync, withBlockCompression } from "../../../adapters/runtime/bun/codecs.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../core/ports/codecs.ts";
import { compressInBackground } from "../../platform/background.ts";

/** At the default level, a smaller block is faster to compress than to send to a thread. */
const MIN_OFFLOAD_BYTES = 64 << 10;
/** The limit on offloaded blocks in flight. Beyond it, the caller compresses inline. */
const MAX_PENDING_BLOCKS = 32;

/** The encodings that the compactor offloads. The others are too fast to benefit. */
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
  return withOffload(withBlockCompression(codecs), (encoding, bytes, hard) =>
    hard ? undefined : compressAsync(encoding, bytes),
  );
}

/**
 * Starts compressing a block on another thread, or returns undefined if the caller must compress it
 * inline. `hard` asks for slower compression with a better ratio.
 */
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
      const shouldOffload =
        (hard || bytes.length >= MIN_OFFLOAD_BYTES) && pending < MAX_PENDING_BLOCKS;
      const compressed = shouldOffload ? offload(encoding, bytes, hard) : undefined;
      if (compressed === undefined) return codecs.compress(encoding, bytes, { hard });
      pending++;
      return compressed.finally(() => pending--);
    },
  };
}

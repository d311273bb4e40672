/** Makes skip files on other threads, where the configuration wants them. */

import type { Config } from "../../../core/config/config.ts";
import type { MakeSkipFile } from "../../../core/store/skip-files.ts";
import { memoryLimit } from "../memory.ts";

/** What says that a bucket gets none; nothing where it does. */
export function skippingOf(config: Config): { readonly makeSkipFile?: MakeSkipFile | undefined } {
  return config.bool("storage_config.skip_files") ? {} : { makeSkipFile: undefined };
}

const CACHE_SHARE = 1 / 12;
const CACHE_BYTES_MAX = 640 << 20;

/** Bytes of skip files that a server keeps in memory. */
export function skipCacheBytes(config: Config): number {
  const given = config.bytes("storage_config.skip_cache_bytes");
  return given > 0 ? given : Math.min(CACHE_BYTES_MAX, CACHE_SHARE * memoryLimit());
}

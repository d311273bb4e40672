/** Makes skip files on other threads, where the configuration wants them. */

import type { Config } from "../../core/config/config.ts";
import type { SkipResult } from "../../core/querier/tasks.ts";
import type { MakeSkipFile } from "../../core/store/skip-files.ts";
import { memoryLimit } from "./memory.ts";
import { runtime } from "./runtime.ts";

/** Bytes of lines for each byte of a chunk, about. */
const LINES_PER_PACKED = 4;

export function makeSkipFile(chunk: Uint8Array): Promise<Uint8Array | undefined> {
  return make(chunk, false);
}

/** For a server: in the time that pushes and queries leave. */
export const IN_IDLE_TIME = {
  makeSkipFile: (chunk: Uint8Array) => make(chunk, true),
  skipFilesLater: true,
} as const;

async function make(chunk: Uint8Array, isIdle: boolean): Promise<Uint8Array | undefined> {
  const lineBytes = LINES_PER_PACKED * chunk.length;
  const result = await runtime.workers.run({ kind: "skip", chunk, isIdle, lineBytes });
  return (result as SkipResult).bytes;
}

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

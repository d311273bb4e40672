/** Makes skip files on other threads, where the configuration wants them. */

import type { Config } from "../../../core/config/config.ts";
import { HeldSkipFiles } from "../../../core/ingester/held-skip-files.ts";
import type { Ingester } from "../../../core/ingester/ingester.ts";
import type { SkipResult, SkipTask } from "../../../core/query/exchange/tasks.ts";
import type { Buckets } from "../../../core/store/objects/buckets.ts";
import type { MakeSkipFile } from "../../../core/store/skip-files.ts";
import { memoryLimit } from "../memory.ts";
import { runtime } from "../runtime.ts";

/** Bytes of lines for each byte of a chunk, about. */
const LINES_PER_PACKED = 4;

export const makeSkipFile: MakeSkipFile = (lines, filters) =>
  make({ lines, filters, isIdle: false });

function makeInIdleTime(lines: SkipTask["lines"], filters?: SkipTask["filters"]) {
  return make({ lines, filters, isIdle: true });
}

/** For a server: in the time that pushes and queries leave. */
export const IN_IDLE_TIME = { makeSkipFile: makeInIdleTime, skipFilesLater: true } as const;

async function make(task: Omit<SkipTask, "kind" | "lineBytes">): Promise<Uint8Array | undefined> {
  const { lines } = task;
  const lineBytes =
    lines instanceof Uint8Array
      ? LINES_PER_PACKED * lines.length
      : lines.reduce((sum, { bytes }) => sum + bytes, 0);
  const result = await runtime.workers.run({ kind: "skip", ...task, lineBytes });
  return (result as SkipResult).bytes;
}

/** Those of what an ingester has in memory, where the configuration wants any. */
export function heldSkipFiles(
  config: Config,
  { ingester, buckets }: { readonly ingester: Ingester; readonly buckets: Buckets },
): HeldSkipFiles | undefined {
  if (!config.bool("storage_config.skip_files")) return undefined;
  return new HeldSkipFiles(ingester, {
    make: makeInIdleTime,
    stored: (ref) => buckets.bucketOf(ref)?.chunks.skips,
    bytesMax: skipCacheBytes(config),
  });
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

/** Threads for work that no query waits for. They start on first use. */
import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import type { Encoding } from "../../core/ports/codecs.ts";
import type { BuiltSegment } from "../../core/storage/segment/builder.ts";
import { type SegmentBuild, startInlineBuild } from "../../core/storage/store/segments/build.ts";
import type { BackgroundTask } from "../background-thread.ts";
import { runtime } from "./runtime.ts";
import { canStartThreads } from "./thread-support.ts";

/** Building a smaller segment takes less time than starting a thread. */
const INLINE_BUILD_KB = 256;

const HAS_THREADS = canStartThreads();

// Builds outrank query threads: queries over uncovered chunks would otherwise starve them.
const builder = new ThreadPool<BackgroundTask, unknown>({
  role: "background",
  width: 1,
  niceness: 8,
});
const compressors = new ThreadPool<BackgroundTask, Uint8Array>({
  role: "background",
  niceness: 12,
});
let lastBuild = 0;

export function startSegmentBuild(expectedKb: number): SegmentBuild {
  if (!HAS_THREADS || expectedKb < INLINE_BUILD_KB)
    return startInlineBuild(runtime.codecs, runtime.clock);
  const build = ++lastBuild;
  let batches = 0;
  return {
    add: (inputs) =>
      builder.run({ kind: "add", build, isFirst: batches++ === 0, inputs }) as Promise<boolean>,
    finish: () => builder.run({ kind: "finish", build }) as Promise<BuiltSegment>,
    // It fails only when the thread has ended, and the build with it.
    cancel: () => void builder.run({ kind: "cancel", build }).catch(() => {}),
  };
}

/** Undefined where there are no threads. */
export function compressInBackground(
  encoding: Encoding,
  bytes: Uint8Array,
  hard: boolean,
): Promise<Uint8Array> | undefined {
  if (!HAS_THREADS) return undefined;
  // A view would be sent with all of its buffer.
  return compressors.run({ kind: "compress", encoding, bytes: new Uint8Array(bytes), hard });
}

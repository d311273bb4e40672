/**
 * Runs index segment builds and chunk recompression on low-priority worker threads, which start on
 * first use. cmd/background-thread.ts is the code that those threads run.
 */

import { withBlockCompression } from "../../adapters/runtime/bun/codecs.ts";
import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import { FAST_PATHS } from "../../core/model/fast-paths.ts";
import type { Encoding } from "../../core/ports/codecs.ts";
import type { BuiltPartIndex, OffloadIndexing } from "../../core/storage/part/part-index.ts";
import type { BuiltSegment } from "../../core/storage/segment/builder.ts";
import { type SegmentBuild, startInlineBuild } from "../../core/storage/store/segments/build.ts";
import type { BackgroundTask } from "../background-thread.ts";
import { maxIndexedChunkBytes } from "./memory.ts";
import { runtime } from "./runtime.ts";
import { canStartThreads, maxPoolThreads, threadProgram } from "./thread-support.ts";

/**
 * Segments with less input than this are built on the calling thread, which is faster than starting
 * a worker.
 */
const INLINE_BUILD_KB = 256;

const HAS_THREADS = canStartThreads();

// The builder has a higher priority (lower niceness) than query threads. Otherwise slow queries on
// unindexed chunks would starve the indexing that speeds them up.
const builderThread = new ThreadPool<BackgroundTask, unknown>({
  program: threadProgram("background-thread"),
  role: "background",
  maxThreads: 1,
  niceness: 8,
  getTransferList: listDisposableBuffers,
  // Queries wait for the index of a part, and one step of a stored segment can take seconds.
  isUrgent: ({ kind }) => kind === "part",
});
const compressorThreads = new ThreadPool<BackgroundTask, Uint8Array>({
  program: threadProgram("background-thread"),
  role: "background",
  maxThreads: maxPoolThreads(),
  niceness: 12,
});
let lastBuildId = 0;

/** Builds the indexes of an ingester's parts on the builder thread, which has that code compiled. */
export const offloadIndexing = HAS_THREADS && maxPoolThreads() > 1 ? createIndexer() : undefined;

function createIndexer(): OffloadIndexing {
  let isStarted = false;
  return (task) => {
    // Once the thread runs, it takes small tasks too, or both threads would compile the indexer.
    isStarted ||= task.directory.rowBytes >= FAST_PATHS.indexThread.thresholds.startBytes;
    return isStarted && FAST_PATHS.indexThread.take()
      ? (builderThread.run(task) as Promise<BuiltPartIndex>)
      : undefined;
  };
}

function listDisposableBuffers(task: BackgroundTask): ArrayBuffer[] {
  if (task.kind === "part") return listOwnBuffer(task.isDisposable && task.bytes);
  if (task.kind !== "add") return [];
  return task.inputs.flatMap((input) =>
    listOwnBuffer("chunk" in input ? input.isDisposable && input.chunk : input.sourceBytes),
  );
}

/** A store may return a view into a buffer that it shares with other responses. */
function listOwnBuffer(bytes: Uint8Array | false | undefined): ArrayBuffer[] {
  return bytes && bytes.length === bytes.buffer.byteLength ? [bytes.buffer as ArrayBuffer] : [];
}

/**
 * Starts building an index segment from about `expectedKb` of input, on the builder thread unless
 * the input is small.
 */
export function startSegmentBuild(expectedKb: number): SegmentBuild {
  if (!HAS_THREADS || expectedKb < INLINE_BUILD_KB)
    return startInlineBuild(
      withBlockCompression(runtime.codecs),
      runtime.clock,
      maxIndexedChunkBytes(),
    );
  const build = ++lastBuildId;
  let batchesAdded = 0;
  return {
    add: (inputs) =>
      builderThread.run({
        kind: "add",
        build,
        isFirst: batchesAdded++ === 0,
        inputs,
      }) as Promise<boolean>,
    finish: () => builderThread.run({ kind: "finish", build }) as Promise<BuiltSegment>,
    // Cancelling fails only if the thread has exited, in which case the build is already gone.
    cancel: () => void builderThread.run({ kind: "cancel", build }).catch(() => {}),
  };
}

/**
 * Compresses on a background thread, or returns undefined if threads are unavailable. `hard`
 * requests slower, stronger compression.
 */
export function compressInBackground(
  encoding: Encoding,
  bytes: Uint8Array,
  hard: boolean,
): Promise<Uint8Array> | undefined {
  if (!HAS_THREADS) return undefined;
  // Copy the bytes, because posting a view to a thread would clone its whole underlying buffer.
  return compressorThreads.run({ kind: "compress", encoding, bytes: new Uint8Array(bytes), hard });
}

/**
 * Entry point of the background worker threads, which build index segments and recompress old
 * chunks. platform/background.ts sends them their tasks.
 */

import { systemClock } from "../adapters/runtime/bun/clock.ts";
import { bunCodecs, withBlockCompression } from "../adapters/runtime/bun/codecs.ts";
import { collectGarbage } from "../adapters/runtime/bun/gc.ts";
import { serveTasks } from "../adapters/runtime/bun/thread-pool.ts";
import { listLargeBuffers } from "../core/lib/bytes/transfer.ts";
import { Unavailable } from "../core/model/errors.ts";
import type { Encoding } from "../core/ports/codecs.ts";
import { buildPartIndex, type PartIndexTask } from "../core/storage/part/part-index.ts";
import {
  type BuildInput,
  type SegmentBuild,
  startInlineBuild,
} from "../core/storage/store/segments/build.ts";
import { maxIndexedChunkBytes } from "./platform/memory.ts";

/**
 * A message from the main thread. A segment is built by one or more "add" tasks followed by
 * "finish" or "cancel", which all carry the same ID in `build`. `hard` requests slower, stronger
 * compression.
 */
export type BackgroundTask =
  | PartIndexTask
  | {
      readonly kind: "compress";
      readonly encoding: Encoding;
      readonly bytes: Uint8Array;
      readonly hard: boolean;
    }
  | {
      readonly kind: "add";
      readonly build: number;
      readonly isFirst: boolean;
      readonly inputs: readonly BuildInput[];
    }
  | { readonly kind: "finish" | "cancel"; readonly build: number };

/**
 * Garbage collection is forced after this much idle time, because an idle thread allocates nothing
 * and would never trigger one.
 */
const IDLE_MS = 10_000;
const LARGE_PART_BYTES = 1 << 20;

/** The segment builds in progress, by ID. */
const builds = new Map<number, SegmentBuild>();
let runningTasks = 0;
let idleTimer: ReturnType<typeof setTimeout> | undefined;

async function runTask(task: BackgroundTask): Promise<unknown> {
  if (task.kind === "part") return await buildPartIndex(task, withBlockCompression(bunCodecs));
  // The task doubles as the compression options, through its `hard` field.
  if (task.kind === "compress") return await bunCodecs.compress(task.encoding, task.bytes, task);
  if (task.kind === "cancel") return builds.delete(task.build);
  // The build gets a clock so that it yields to the indexing of a part, which does not yield itself.
  if (task.kind === "add" && task.isFirst)
    builds.set(
      task.build,
      startInlineBuild(withBlockCompression(bunCodecs), systemClock, maxIndexedChunkBytes()),
    );
  const build = builds.get(task.build);
  if (build === undefined) throw new Unavailable("the thread that began the segment has ended");
  if (task.kind === "add") return await build.add(task.inputs);
  builds.delete(task.build);
  return await build.finish();
}

/** A builder's arrays have survived young collections, and little else on this thread is alive. */
function leavesMuchGarbage(task: BackgroundTask): boolean {
  return task.kind === "finish" || (task.kind === "part" && task.bytes.length >= LARGE_PART_BYTES);
}

serveTasks(
  (task: BackgroundTask) => {
    clearTimeout(idleTimer);
    runningTasks++;
    return runTask(task).finally(() => {
      if (--runningTasks > 0) return;
      idleTimer = setTimeout(() => collectGarbage(true), leavesMuchGarbage(task) ? 0 : IDLE_MS);
    });
  },
  (task, result) => (task.kind === "part" ? listLargeBuffers(result) : []),
);

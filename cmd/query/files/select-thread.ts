/**
 * Gives a slow search of local files a second core. The main thread sends some blocks of text to
 * one worker thread, which selects their matching lines. This file has both ends of that exchange.
 * The regular query threads are not used, because they take long to load the whole engine.
 */

import { serveTasks, ThreadPool } from "../../../adapters/runtime/bun/thread-pool.ts";
import type { Rows } from "../../../core/analysis/logfile/line-splitter.ts";
import {
  createSelectHandler,
  type SelectTask,
} from "../../../core/query/engine/files/parallel-selector.ts";
import { canStartThreads, maxPoolThreads } from "../../platform/thread-support.ts";

let pool: ThreadPool<SelectTask, Rows> | undefined;

/**
 * Called on the main thread. Returns the block's matching lines, or undefined if this process
 * cannot use a second core.
 */
export async function runOnThread(task: SelectTask): Promise<Rows | undefined> {
  if (pool === undefined && canStartThreads() && maxPoolThreads() > 1)
    pool = new ThreadPool({ maxThreads: 1, entry: "select" });
  return await pool?.run(task);
}

/** The worker thread's entry point. */
export function serveSelectTasks(): void {
  serveTasks(createSelectHandler());
}

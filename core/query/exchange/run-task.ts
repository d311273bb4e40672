/** Runs one task of a query, of any kind (tasks.ts), here or on another thread. */

import { inlineWorkers } from "../../ports/workers.ts";
import { runTextTask } from "../files/text-part.ts";
import { runFilterTask, runMetricTask } from "./scan-tasks.ts";
import type { TaskTools } from "./task-spans.ts";
import type { QueryTask, TaskResult, TaskWorkers } from "./tasks.ts";

export async function runTask(
  task: QueryTask,
  tools: TaskTools,
  signal: AbortSignal,
): Promise<TaskResult> {
  switch (task.kind) {
    case "metric":
      return await runMetricTask(task, tools, signal);
    case "filter":
      return await runFilterTask(task, tools, signal);
    case "text":
      return await runTextTask(task, tools, signal);
  }
}

/** Runs tasks on the calling thread. */
export function inlineExchange(tools: TaskTools): TaskWorkers {
  return inlineWorkers((task, signal) => runTask(task, tools, signal));
}

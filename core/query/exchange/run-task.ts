/** Runs one task of a query, of any kind (tasks.ts), here or on another thread. */

import { doTextPart } from "../files/text-part.ts";
import { doFilterPart } from "../filter-part.ts";
import { doMetricPart } from "../metric-part.ts";
import { doSkipPart } from "../skip-part.ts";
import type { PartTools } from "./part-source.ts";
import type { PartResult, PartTask } from "./tasks.ts";

export async function doPart(
  task: PartTask,
  tools: PartTools,
  signal: AbortSignal,
): Promise<PartResult> {
  switch (task.kind) {
    case "metric":
      return await doMetricPart(task, tools, signal);
    case "filter":
      return await doFilterPart(task, tools, signal);
    case "text":
      return await doTextPart(task, tools, signal);
    case "skip":
      return await doSkipPart(task, tools);
    case "pack":
      return { packed: await tools.codecs.compress(task.encoding, task.bytes, task) };
  }
}

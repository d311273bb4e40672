/**
 * The worker program for thread-pool.test.ts. It sums a task's numbers. The task's `how` field
 * makes it throw, exit or wait for cancellation first.
 */
import { LimitExceeded } from "../../../../core/model/errors.ts";
import { serveTasks } from "../thread-pool.ts";

export type SumTask = { readonly numbers: Uint8Array; readonly how?: "fail" | "exit" | "wait" };

serveTasks(async ({ numbers, how }: SumTask, signal): Promise<number> => {
  if (how === "fail") throw new LimitExceeded("max_sum", "too much");
  if (how === "exit") process.exit(3);
  if (how === "wait") await new Promise((done) => signal.addEventListener("abort", done));
  return numbers.reduce((sum, number) => sum + number, 0);
});

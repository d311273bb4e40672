/**
 * The worker program for thread-pool.test.ts. It sums a task's numbers. The task's `behaviour`
 * makes it throw, exit or wait for cancellation first, or read the numbers from its first input.
 */
import { LimitExceeded } from "../../../../core/model/errors.ts";
import { serveTasks } from "../thread-pool.ts";

export type SumTask = {
  readonly numbers: Uint8Array;
  readonly behaviour?: "fail" | "exit" | "wait" | "read";
};

serveTasks(async ({ numbers, behaviour }: SumTask, signal, read): Promise<number> => {
  if (behaviour === "fail") throw new LimitExceeded("max_sum", "too much");
  if (behaviour === "exit") process.exit(3);
  if (behaviour === "wait") await new Promise((done) => signal.addEventListener("abort", done));
  const all = behaviour === "read" ? await read!(0, 1, 2) : numbers;
  return all.reduce((sum, number) => sum + number, 0);
});

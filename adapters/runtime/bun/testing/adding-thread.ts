/** A thread for thread-pool.test.ts: adds numbers, and fails as told. */
import { LimitExceeded } from "../../../../core/model/errors.ts";
import { serveTasks } from "../thread-pool.ts";

export type Sum = { readonly numbers: Uint8Array; readonly how?: "fail" | "exit" | "wait" };

serveTasks(async ({ numbers, how }: Sum, signal): Promise<number> => {
  if (how === "fail") throw new LimitExceeded("max_sum", "too much");
  if (how === "exit") process.exit(3);
  if (how === "wait") await new Promise((done) => signal.addEventListener("abort", done));
  return numbers.reduce((sum, number) => sum + number, 0);
});

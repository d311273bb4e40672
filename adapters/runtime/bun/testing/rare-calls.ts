/**
 * Simulates a server's uptime for jit.test.ts, and prints which of three functions were optimized.
 * With the argument `scaled`, it runs under `scaleJitThresholds`.
 */
import { numberOfDFGCompiles } from "bun:jsc";
import { mock } from "node:test";
import { scaleJitThresholds } from "../jit.ts";

const MINUTE_MS = 60_000;
const functions = {
  rare: (value: number) => value + 1,
  frequent: (value: number) => value + 2,
  late: (value: number) => value + 3,
};

function call(name: keyof typeof functions, times: number): void {
  for (let index = 0; index < times; index++) functions[name](index);
}

mock.timers.enable({ apis: ["setInterval"] });
if (process.argv[2] === "scaled") scaleJitThresholds(new AbortController().signal);
for (let minute = 0; minute < 120; minute++) {
  call("rare", 5);
  call("frequent", 500);
  mock.timers.tick(MINUTE_MS);
}
mock.timers.tick(30 * 24 * 60 * MINUTE_MS);
call("late", 10_000);
const optimized = Object.entries(functions).filter(([, fn]) => numberOfDFGCompiles(fn) > 0);
console.log(optimized.map(([name]) => name).join(" "));

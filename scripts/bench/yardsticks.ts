/** Tools that everybody knows, over the same lines: what they take tells how fast the machine is just now. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { type Measures, median } from "./measure.ts";

export function yardsticks(load: string): Measures {
  const middle = (once: () => number) => ({ value: median(Array.from({ length: 5 }, once)) });
  return {
    zstd: middle(() => zstdMs(load)),
    grep: middle(() => timed("grep", "-c", "deadbeefcafe", `${load}.raw`)),
  };
}

/** What `zstd -dc` of the lines takes, once. */
export function zstdMs(load: string): number {
  const [raw, packed] = [`${load}.raw`, `${load}.raw.zst`];
  if (!existsSync(packed)) spawnSync("zstd", ["-q", "-f", raw, "-o", packed]);
  return timed("sh", "-c", 'zstd -dc "$0" > /dev/null', packed);
}

/** Of what was measured at several times. */
export function medians(sticks: readonly Measures[]): Measures {
  const names = Object.keys(sticks[0]!);
  const middle = (name: string) => median(sticks.map((measures) => measures[name]!.value));
  return Object.fromEntries(names.map((name) => [name, { value: middle(name) }]));
}

function timed(command: string, ...args: string[]): number {
  const started = performance.now();
  const { error, status } = spawnSync(command, args);
  // grep says 1 when it finds nothing.
  if (error !== undefined || status === null || status > 1)
    throw new Error(`${command} does not work here`, { cause: error });
  return performance.now() - started;
}

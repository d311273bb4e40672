/** A virtual machine waits while its host runs others. No program on it can answer then, so a measurement says how much that was. */
import { readFileSync } from "node:fs";

/** Gives, at each call, the share of the wanted processor time that the host has withheld since the call before. */
export function stolenMeter(read = () => readFileSync("/proc/stat", "utf8")): () => number {
  let before = ticksOf(read());
  return () => {
    const now = ticksOf(read());
    const stolen = now.stolen - before.stolen;
    const used = now.used - before.used;
    before = now;
    return stolen === 0 ? 0 : stolen / (stolen + used);
  };
}

export function stolenText(share: number): string {
  return `the host withheld ${(100 * share).toFixed(0)} % of the processor time that was wanted`;
}

/** Of the first line, as proc_stat(5) has it. */
function ticksOf(stat: string): { used: number; stolen: number } {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softIrq = 0, stolen = 0] = stat
    .slice(0, stat.indexOf("\n"))
    .split(/ +/)
    .slice(1)
    .map(Number);
  return { used: user + nice + system + irq + softIrq, stolen };
}

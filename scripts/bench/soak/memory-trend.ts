/** Samples a server's memory from outside during a soak, and judges whether it is level. */

import type { TestCluster } from "../../../cmd/testing/cluster.ts";
import { readGauge, readHolders } from "../../harness/api.ts";
import { memoryBytes } from "../../harness/processes.ts";
import { mean, median, quantile } from "../../harness/statistics.ts";
import { MIB, type Testbed } from "../../harness/testbed.ts";

const SCRAPE_TIMEOUT_MS = 60_000;
/** A level series may rise by this factor and this many MiB from one quarter of a run to the next. */
const LEVEL = { factor: 1.05, slackMib: 1 };
/** These include compiled code, which grows for hours. The memory limit bounds them. */
const NOT_JUDGED = ["resident", "untracked"];

/** Equally spaced samples in MiB, by name: "resident", "heap", and each holder of the budget. */
export type MemorySamples = Map<string, number[]>;

/**
 * Samples the process "all", and prints the latest values every minute.
 */
export async function sampleMemory(
  testbed: Testbed,
  server: TestCluster,
  { seconds }: { seconds: number },
): Promise<MemorySamples> {
  const samples: MemorySamples = new Map();
  const url = server.url("all");
  const record = (name: string, bytes: number) =>
    samples.getOrInsertComputed(name, () => []).push(bytes / MIB);
  const scrape = async () => {
    record("heap", await readGauge(url, "go_memstats_heap_inuse_bytes"));
    for (const [holder, bytes] of await readHolders(url, AbortSignal.timeout(SCRAPE_TIMEOUT_MS)))
      record(holder, bytes);
  };
  let minute = 0;
  const print = () => {
    const latest = [...samples]
      .filter(([, values]) => values.at(-1)! >= 0.1)
      .map(([name, values]) => `${name} ${values.at(-1)!.toFixed(1)}`);
    console.log(`  ${minute++} min: ${latest.join(", ")} MiB`);
  };
  await Promise.all([
    testbed.repeat(seconds, 1000, () =>
      record("resident", memoryBytes(server.child("all").pid, "VmRSS")),
    ),
    testbed.repeat(seconds, Math.min(15_000, 5 * seconds), scrape),
    testbed.repeat(seconds, 60_000, print),
  ]);
  return samples;
}

/** Returns the mean resident memory in the last fifth after the warm-up, divided by the first. */
export function reportResidentGrowth(samples: MemorySamples, warmSeconds: number): number {
  const values = samples.get("resident")!.slice(warmSeconds);
  const fifth = Math.max(1, Math.floor(values.length / 5));
  const before = mean(values.slice(0, fifth));
  const after = mean(values.slice(-fifth));
  console.log(`  resident: ${before.toFixed(0)} MiB when warm, ${after.toFixed(0)} at the end`);
  return after / before;
}

/**
 * Describes the heap and the holders that rise from the third quarter of the run to the last.
 * A median within the earlier range is taken for a cycle of flushing or garbage collection.
 */
export function findRisingSeries(samples: MemorySamples): string[] {
  return [...samples].flatMap(([name, values]) => {
    const quarter = Math.ceil(values.length / 4);
    const earlier = values.slice(-2 * quarter, -quarter);
    const before = median(earlier);
    const after = median(values.slice(-quarter));
    const limit = Math.max(LEVEL.factor * before, quantile(earlier, 0.9)) + LEVEL.slackMib;
    const isLevel = NOT_JUDGED.includes(name) || after <= limit;
    return isLevel ? [] : [`${name} rose from ${before.toFixed(1)} to ${after.toFixed(1)} MiB`];
  });
}

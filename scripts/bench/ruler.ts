/**
 * Measures the ruler's CPU time and memory with many groups of five rules, both when idle and while
 * it evaluates them every minute over stored logs.
 *
 * Groups are spread over 48 pods and have different thresholds. With --distinct each also has its
 * own filter, so that groups cannot share results.
 */
import { readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildServerConfig, withWebhook, writeJson } from "../../cmd/cli/rules/testing/services.ts";
import type { TestCluster } from "../../cmd/testing/cluster.ts";
import { cpuMs, memoryBytes, peakBytes } from "../harness/processes.ts";
import { defineScenario } from "../harness/scenario.ts";
import { corpus, START_MS } from "./corpus.ts";
import { LOAD, postCorpus } from "./load.ts";

const FLAGS = { groups: 1000, rounds: 2, distinct: false };
const GROUPS_PER_FILE = 50;
/** An evaluation interval far longer than the benchmark. */
const NEVER_EVALUATE = "8000h";
/** A small sample of the corpus is enough to collect the pod names. */
const PODS = [...new Set([...corpus({ ...LOAD, lines: 5000 })].map(({ labels }) => labels["pod"]))];

export const scenario = defineScenario("ruler", FLAGS, (testbed, flags) =>
  withWebhook(async ({ url, requests }) => {
    const cwd = testbed.folder;
    const writer = await testbed.startSingle();
    await postCorpus(`${writer.url("all")}/loki/api/v1/push`);
    await writer.stop();
    renameSync(join(cwd, "bucket"), join(cwd, "chunks"));
    const file = writeJson(join(cwd, "lokits.yaml"), {
      ...buildServerConfig(cwd),
      // Delay evaluation so that the rules query the middle of the corpus's time range.
      limits_config: {
        ruler_evaluation_delay_duration: `${Date.now() - START_MS - 3 * 3_600_000}ms`,
      },
      ruler: { alertmanager_url: url, remote_write: { enabled: true, client: { url } } },
    });
    const startRuler = (interval: string) => {
      // Each server gets an empty log, which `waitForRules` reads.
      rmSync(writer.logPath("all"));
      return testbed.startDefault(`-config.file=${file}`, `-ruler.evaluation-interval=${interval}`);
    };
    await measureIdle("without rules", await startRuler("1m"));
    for (let first = 0; first < flags.groups; first += GROUPS_PER_FILE) {
      const groups = Array.from(
        { length: Math.min(GROUPS_PER_FILE, flags.groups - first) },
        (_, index) => createGroup(first + index, flags.distinct),
      );
      writeJson(join(cwd, "rules/fake", `${first}.yaml`), { groups });
    }
    const idleServer = await startRuler(NEVER_EVALUATE);
    await waitForRules(idleServer);
    await measureIdle(`${flags.groups} groups, idle`, idleServer);
    if (flags.rounds > 0) await measureRounds(await startRuler("1m"), flags.rounds);
    console.log(`${requests.length} requests with alerts and samples`);
  }),
);

function createGroup(index: number, isDistinct: boolean): object {
  const logQuery = `{pod="${PODS[index % PODS.length]}"}${isDistinct ? ` != "id=${index}"` : ""}`;
  const alert = (name: string, expr: string) => ({
    alert: `${name}${index}`,
    expr,
    annotations: { summary: "{{ $value | humanize }}" },
  });
  const rules = [
    alert("Errors", `sum(count_over_time(${logQuery} |= "error" [5m])) > ${index}`),
    alert(
      "Share",
      `sum(rate(${logQuery} |~ "timeout|refused" [5m])) / sum(rate(${logQuery}[5m])) > ${index / 1000}`,
    ),
    alert(
      "Fields",
      `sum by (level) (count_over_time(${logQuery} | json | __error__="" [5m])) > ${index + 300}`,
    ),
    alert("Silent", `absent_over_time(${logQuery}[5m])`),
    { record: `pod:bytes${index}`, expr: `sum by (pod) (bytes_rate(${logQuery}[5m]))` },
  ];
  return { name: `group ${index}`, rules };
}

async function waitForRules(server: TestCluster): Promise<void> {
  while (!readFileSync(server.logPath("all"), "utf8").includes("rule groups running"))
    await sleep(200);
}

async function measureIdle(name: string, server: TestCluster): Promise<void> {
  const { pid } = server.child("all");
  await sleep(15_000);
  console.log(`${name}: ${cpuMs(pid)} ms of CPU since the start, ${formatMemory(pid)}`);
}

async function measureRounds(server: TestCluster, rounds: number): Promise<void> {
  const { pid } = server.child("all");
  await waitForRules(server);
  for (let round = 1; round <= rounds; round++) {
    const beforeMs = cpuMs(pid);
    await sleep(60_000);
    const metrics = await (await fetch(`${server.url("all")}/metrics`)).text();
    // Sums all series of the counters whose names end in `<name>_total`.
    const sumCounter = (name: string) => {
      const samples = [...metrics.matchAll(new RegExp(`^\\w+${name}_total\\{.* (\\d+)$`, "gm"))];
      return samples.reduce((sum, [, count]) => sum + Number(count), 0);
    };
    const counts = `${sumCounter("rule_evaluations")} evaluations, ${sumCounter("evaluation_failures")} failed, ${sumCounter("iterations_missed")} missed`;
    console.log(
      `minute ${round}: ${cpuMs(pid) - beforeMs} ms of CPU, ${formatMemory(pid)}; so far ${counts}`,
    );
  }
}

function formatMemory(pid: number): string {
  return `${Math.round(memoryBytes(pid, "VmRSS") / 1e6)} MB (${Math.round(peakBytes(pid) / 1e6)} at most)`;
}

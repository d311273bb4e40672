/**
 * Measures the ruler's CPU time and memory with many groups of five rules, both when idle and while
 * it evaluates them every minute over stored logs.
 *
 * bun scripts/bench/ruler.ts [--groups 1000] [--rounds 2] [--distinct]
 *
 * Groups are spread over 48 pods and have different thresholds. With --distinct each also has its
 * own filter, so that groups cannot share results.
 */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { buildServerConfig, withWebhook, writeJson } from "../../cmd/cli/rules/testing/services.ts";
import { inFolder, type RunningServer, startServer } from "../../cmd/testing/process.ts";
import { corpus, START_MS } from "./corpus.ts";
import { Lokits, stopServer } from "./fleet/subjects.ts";
import { LOAD, postCorpus } from "./load.ts";
import { cpuMs, memoryBytes, peakBytes } from "./processes.ts";

const { values } = parseArgs({
  options: {
    groups: { type: "string", default: "1000" },
    rounds: { type: "string", default: "2" },
    distinct: { type: "boolean", default: false },
  },
});
const GROUPS = Number(values.groups);
const GROUPS_PER_FILE = 50;
/** An evaluation interval far longer than the benchmark. */
const NEVER_EVALUATE = "8000h";
const ROUNDS = Number(values.rounds);
/** A small sample of the corpus is enough to collect the pod names. */
const PODS = [...new Set([...corpus({ ...LOAD, lines: 5000 })].map(({ labels }) => labels["pod"]))];

await inFolder((cwd) =>
  withWebhook(async ({ url, requests }) => {
    const writer = await (await Lokits.open()).start({ folder: join(cwd, "writer") });
    await postCorpus(writer.pushUrl);
    await stopServer(writer);
    renameSync(join(cwd, "writer/bucket"), join(cwd, "chunks"));
    const file = writeJson(join(cwd, "lokits.yaml"), {
      ...buildServerConfig(cwd),
      // Delay evaluation so that the rules query the middle of the corpus's time range.
      limits_config: {
        ruler_evaluation_delay_duration: `${Date.now() - START_MS - 3 * 3_600_000}ms`,
      },
      ruler: { alertmanager_url: url, remote_write: { enabled: true, client: { url } } },
    });
    const withRuler = async (
      interval: string,
      measure: (server: RunningServer) => Promise<void>,
    ) => {
      const server = await startServer(
        [`-config.file=${file}`, `-ruler.evaluation-interval=${interval}`],
        { cwd },
      );
      await measure(server).finally(() => server.stop());
    };
    await withRuler("1m", (server) => measureIdle("without rules", server));
    for (let first = 0; first < GROUPS; first += GROUPS_PER_FILE) {
      const groups = Array.from({ length: Math.min(GROUPS_PER_FILE, GROUPS - first) }, (_, index) =>
        createGroup(first + index),
      );
      writeJson(join(cwd, "rules/fake", `${first}.yaml`), { groups });
    }
    await withRuler(NEVER_EVALUATE, (server) =>
      waitForRules(server).then(() => measureIdle(`${GROUPS} groups, idle`, server)),
    );
    if (ROUNDS > 0) await withRuler("1m", measureRounds);
    console.log(`${requests.length} requests with alerts and samples`);
  }),
);

function createGroup(index: number): object {
  const logQuery = `{pod="${PODS[index % PODS.length]}"}${values.distinct ? ` != "id=${index}"` : ""}`;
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

async function waitForRules(server: RunningServer): Promise<void> {
  while (!server.log().includes("rule groups running")) await sleep(200);
}

async function measureIdle(name: string, { child }: RunningServer): Promise<void> {
  await sleep(15_000);
  console.log(
    `${name}: ${cpuMs(child.pid!)} ms of CPU since the start, ${formatMemory(child.pid!)}`,
  );
}

async function measureRounds(server: RunningServer): Promise<void> {
  const pid = server.child.pid!;
  await waitForRules(server);
  for (let round = 1; round <= ROUNDS; round++) {
    const beforeMs = cpuMs(pid);
    await sleep(60_000);
    const metrics = await (await fetch(`${server.url}/metrics`)).text();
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

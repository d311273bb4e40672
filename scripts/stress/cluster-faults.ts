/**
 * Runs the Helm chart's cluster behind nginx, with a network namespace per process. Lines are
 * pushed and counted while members are killed, paused and partitioned. It then verifies every
 * acknowledged line and replays the requests recorded from Loki.
 *
 * bun scripts/stress/cluster-faults.ts --minutes 10 [--cut-seconds 90] [--without query-scheduler]
 *
 * Needs Linux with ip, unshare, nginx and memcached. Exits with 1 on a lost or duplicate line or a
 * wrong response.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ALL_ROLES } from "../../cmd/testing/cluster.ts";
import { readRecorded, recordedLines, replay } from "../../fixtures/golden/recordings.ts";
import { diffWithRecording } from "../../fixtures/logql/recorded.ts";
import { createFaults } from "./cluster/faults.ts";
import { Ledger } from "./cluster/ledger.ts";
import { Network } from "./cluster/network.ts";
import { startTopology } from "./cluster/topology.ts";

/** The pause after each fault. */
const RECOVERY_MS = 10_000;
/**
 * Matches a tolerated difference: for a parse error at line 0, Loki reports a column left over from
 * the previous query.
 */
const STALE_COLUMN = /text "parse error[^:]*(:.*)", want "parse error at line 0, col \d+\1"/;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    "cut-seconds": { type: "string", default: "90" },
    without: { type: "string", multiple: true, default: [] },
  },
});
const roles = ALL_ROLES.filter((role) => !values.without.includes(role));
const network = await Network.open(roles);
const folder = mkdtempSync(join(tmpdir(), "lokits-faults-"));
console.log(`data, settings and logs are in ${folder}`);
const topology = await startTopology({ folder, roles, network });

/** Pushes the log lines from which Loki's responses were recorded. */
async function pushCorpus(): Promise<boolean> {
  const streams = recordedLines({ seed: 1, lines: 6000, pods: 3 }).map(({ labels, ts, line }) => ({
    stream: labels,
    values: [[ts, line]],
  }));
  const response = await fetch(`${topology.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams }),
  });
  if (!response.ok) console.log(`push: ${response.status} ${await response.text()}`);
  return response.ok;
}

async function matchesRecordings(): Promise<boolean> {
  const results = await replay(
    readRecorded("answers.json"),
    (path) => fetch(topology.url + path),
    diffWithRecording,
  );
  const failed = results.flatMap(({ difference }) => difference ?? []);
  console.log(
    [...failed, `${results.length - failed.length} passed, ${failed.length} failed`].join("\n"),
  );
  return failed.every((text) => STALE_COLUMN.test(text));
}

const ledger = new Ledger(topology.url);
const stop = new AbortController();
const clientLoops = [ledger.write(stop.signal), ledger.read(stop.signal)];
// Let some lines accumulate before the first fault.
while (ledger.acknowledged < 300) await Bun.sleep(100);
const isPushed = await pushCorpus();
const [initialFault, ...repeatedFaults] = createFaults(
  topology,
  network,
  Number(values["cut-seconds"]),
);
const startMs = Date.now();
for (let round = 0; Date.now() - startMs < 60_000 * Number(values.minutes); round++) {
  const { description, inject } =
    round === 0 ? initialFault! : repeatedFaults[(round - 1) % repeatedFaults.length]!;
  console.log(
    `${Math.round((Date.now() - startMs) / 1000)} s, ${ledger.acknowledged} lines: ${description}`,
  );
  await inject();
  await Bun.sleep(RECOVERY_MS);
  for (const line of ledger.takeResponseSummary()) console.log(`    ${line}`);
}
stop.abort();
await Promise.all(clientLoops);
const { lost, duplicated } = await ledger.audit();
const { acknowledged, wrongCounts } = ledger;
console.log(
  `${acknowledged} acknowledged, ${lost} lost, ${duplicated} twice, ${wrongCounts.length} wrong counts`,
  ...wrongCounts,
);
const responsesMatch = await matchesRecordings();
await topology.stop();
process.exit(isPushed && responsesMatch && lost + duplicated + wrongCounts.length === 0 ? 0 : 1);

/**
 * Runs the Helm chart's cluster behind nginx, with a network namespace per process. Lines are
 * pushed and counted while members are killed, paused and partitioned. It then verifies every
 * acknowledged line and replays the requests recorded from Loki.
 *
 * Needs Linux with ip, unshare, nginx and memcached. Fails on a lost or duplicate line or a
 * wrong response.
 */
import assert from "node:assert/strict";
import { ALL_ROLES } from "../../cmd/testing/cluster.ts";
import { readRecorded, recordedLines, replay } from "../../fixtures/golden/recordings.ts";
import { diffWithRecording } from "../../fixtures/logql/recorded.ts";
import { expectOk, push } from "../harness/api.ts";
import { defineScenario } from "../harness/scenario.ts";
import { createFaults } from "./cluster/faults.ts";
import { Network } from "./cluster/network.ts";
import { startTopology } from "./cluster/topology.ts";
import { type Outcome, Traffic } from "./cluster/traffic.ts";

/** The pause after each fault. */
const RECOVERY_MS = 10_000;
/**
 * Matches a tolerated difference: for a parse error at line 0, Loki reports a column left over from
 * the previous query.
 */
const STALE_COLUMN = /text "parse error[^:]*(:.*)", want "parse error at line 0, col \d+\1"/;

/** `without` is a list of roles, separated by commas. */
const FLAGS = { minutes: 10, "cut-seconds": 90, without: "" };

export const scenario = defineScenario("faults", FLAGS, async (testbed, flags) => {
  const roles = ALL_ROLES.filter((role) => !flags.without.split(",").includes(role));
  const network = await Network.open(roles);
  const topology = await startTopology(testbed, roles, network);
  const { url } = topology;
  const traffic = new Traffic({ route: () => ({ url }), linesPerStream: 5, readPauseMs: 2000 });
  const outcomes: Outcome[] = [];
  await traffic.during(["count"], testbed.signal, async () => {
    // Let some lines accumulate before the first fault.
    while (traffic.ledger.acknowledged < 300) await Bun.sleep(100);
    await pushCorpus(url);
    const [initialFault, ...repeatedFaults] = createFaults(topology, network, flags["cut-seconds"]);
    const endMs = Date.now() + 60_000 * flags.minutes;
    for (let round = 0; Date.now() < endMs; round++) {
      const { description, inject } =
        round === 0 ? initialFault! : repeatedFaults[(round - 1) % repeatedFaults.length]!;
      console.log(`  ${traffic.ledger.acknowledged} lines: ${description}`);
      await inject();
      await Bun.sleep(RECOVERY_MS);
      outcomes.push(...traffic.report());
    }
  });
  outcomes.push(...traffic.report());
  await traffic.check("lines");
  assert.deepEqual(traffic.report(), ["ok"]);
  assert.ok(!outcomes.includes("short") && !outcomes.includes("spurious"), "a count was wrong");
  const results = await replay(
    readRecorded("answers.json"),
    (path) => fetch(url + path),
    diffWithRecording,
  );
  const differences = results.flatMap(({ difference }) => difference ?? []);
  assert.deepEqual(
    differences.filter((text) => !STALE_COLUMN.test(text)),
    [],
  );
});

/** Pushes the log lines from which Loki's responses were recorded. */
async function pushCorpus(url: string): Promise<void> {
  const streams = recordedLines({ seed: 1, lines: 6000, pods: 3 }).map(({ labels, ts, line }) => ({
    stream: labels,
    values: [[ts, line]],
  }));
  await expectOk(push(url, streams));
}

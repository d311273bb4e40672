/**
 * Runs lokits roles under memory limits, and fails if a process passes its limit, dies, or gives a
 * wrong response. It needs Linux with `unshare`, and MinIO for the scenarios with a bucket.
 *
 * bun scripts/stress/memory.ts [SCENARIO...] [--scale 10] [--outage-seconds 600] [--limit ingester=512]
 *
 * Without names it runs the short scenarios; `all` runs every one. `--scale` multiplies the loads.
 * `--limit` replaces a role's limit, in MiB. `--port` is the first of the ports to use.
 */

import { parseArgs } from "node:util";
import { program } from "../../cmd/program.mjs";
import { QUERY_SCENARIOS } from "./memory/query-scenarios.ts";
import { type Scenario, Testbed } from "./memory/testbed.ts";
import { WRITE_SCENARIOS } from "./memory/write-scenarios.ts";

const SCENARIOS: readonly Scenario[] = [...WRITE_SCENARIOS, ...QUERY_SCENARIOS];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    scale: { type: "string", default: "1" },
    "outage-seconds": { type: "string", default: "60" },
    limit: { type: "string", multiple: true, default: [] },
    port: { type: "string" },
  },
});

// Run what `npm start` runs: a bundle does not take the same memory as the sources.
process.env["LOKITS_BINARY"] ??= program();
console.log(`testing ${process.env["LOKITS_BINARY"]}`);

for (const scenario of selectScenarios(positionals)) {
  const testbed = new Testbed({
    scale: Number(values.scale),
    outageSeconds: Number(values["outage-seconds"]),
    limitsMib: Object.fromEntries(values.limit.map(parseLimit)),
    port: values.port === undefined ? undefined : Number(values.port),
  });
  console.log(scenario.name);
  if (!(await testbed.run(scenario))) process.exitCode = 1;
}
// A failed scenario may have left requests or timers behind.
process.exit();

function selectScenarios(names: readonly string[]): readonly Scenario[] {
  if (names.length === 0) return SCENARIOS.filter(({ isShort }) => isShort);
  if (names.includes("all")) return SCENARIOS;
  return names.map((name) => {
    const scenario = SCENARIOS.find((candidate) => candidate.name === name);
    if (scenario !== undefined) return scenario;
    const known = SCENARIOS.map((candidate) => candidate.name).join(", ");
    throw new Error(`unknown scenario ${name}; choose from ${known}`);
  });
}

function parseLimit(text: string): [role: string, mib: number] {
  const match = /^([a-z-]+)=(\d+)$/.exec(text);
  if (match === null) throw new Error(`--limit ${text} is not of the form ROLE=MIB`);
  return [match[1]!, Number(match[2])];
}

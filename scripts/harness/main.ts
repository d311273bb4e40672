/** `npm run scenario`: runs benchmarks, soaks and stress scenarios, each on a new testbed. */
import { type ParseArgsOptionsConfig, parseArgs } from "node:util";
import { openCheckout } from "./checkout.ts";
import { type Scenario, withLeakCheck } from "./scenario.ts";
import { Testbed } from "./testbed.ts";

/** Suites load on demand, because a child's peak memory includes the size of this process. */
const SUITES: Readonly<Record<string, () => Promise<readonly Scenario[]>>> = {
  memory: async () =>
    [
      ...(await import("../stress/memory/write-scenarios.ts")).WRITE_SCENARIOS,
      ...(await import("../stress/memory/query-scenarios.ts")).QUERY_SCENARIOS,
      ...(await import("../stress/memory/tenant-scenarios.ts")).TENANT_SCENARIOS,
    ].map(withLeakCheck),
  soak: async () => [(await import("../bench/soak/churn.ts")).scenario],
  kills: async () => [
    (await import("../stress/random-kills.ts")).scenario,
    (await import("../stress/agent-ledger.ts")).scenario,
  ],
  faults: async () => [(await import("../stress/cluster-faults.ts")).scenario],
  growth: async () => [(await import("../stress/growth.ts")).scenario],
  rollout: async () => (await import("../stress/rollout.ts")).ROLLOUT_SCENARIOS,
  takeover: async () => [(await import("../stress/takeover.ts")).scenario],
  files: async () => [(await import("../bench/files.ts")).scenario],
  commands: async () => [(await import("../bench/commands.ts")).scenario],
};

const USAGE = `Usage: npm run scenario -- SUITE [SCENARIO... | all] [flags]

Suites: ${Object.keys(SUITES).join(" ")}

  --help            list the suite's scenarios and their flags
  --limit ROLE=MIB  replace the memory limit of a role that has one
  --scale N         multiply the loads of the memory suite
  --port N          the first of the servers' ports
  --keep            keep the data and logs of a scenario that passed`;

const [suiteName = "", ...args] = process.argv.slice(2);
const suite = (await SUITES[suiteName]?.()) ?? [];
if (suite.length === 0 || args.includes("--help")) {
  console.log(USAGE);
  for (const { name, flags = {} } of suite) {
    console.log(`\n${name}`);
    for (const [flag, value] of Object.entries(flags))
      console.log(`  --${flag} ${value === false ? "" : value}`);
  }
  process.exit(process.argv.includes("--help") ? 0 : 2);
}

const suiteOptions: ParseArgsOptionsConfig = {};
for (const [name, value] of suite.flatMap(({ flags = {} }) => Object.entries(flags)))
  suiteOptions[name] = { type: typeof value === "boolean" ? "boolean" : "string" };
const { values, positionals } = parseArgs({
  args,
  allowPositionals: true,
  options: {
    ...suiteOptions,
    limit: { type: "string", multiple: true, default: [] },
    scale: { type: "string", default: "1" },
    port: { type: "string" },
    keep: { type: "boolean", default: false },
  },
});
const runs = selectScenarios().map((scenario) => ({ scenario, flags: readFlags(scenario) }));
for (const name of Object.keys(suiteOptions))
  if (name in values && !runs.some(({ flags }) => name in flags))
    throw new Error(`--${name} belongs to another scenario`);
const options = {
  scale: parseNumber("scale", values.scale),
  limitsMib: Object.fromEntries(values.limit.map(parseLimit)),
  port: values.port === undefined ? undefined : parseNumber("port", values.port),
  keepsFolder: values.keep,
  program: process.env["LOKITS_BINARY"] ? undefined : await openCheckout(),
};

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => interrupt.abort());
for (const { scenario, flags } of runs) {
  console.log(scenario.name, ...Object.entries(flags).map((flag) => flag.join("=")));
  const testbed = new Testbed(options);
  if (!(await testbed.run(() => scenario.run(testbed, flags), interrupt.signal)))
    process.exitCode = 1;
  if (interrupt.signal.aborted) break;
}
// A failed scenario may have left requests or timers behind.
process.exit();

function selectScenarios(): readonly Scenario[] {
  if (positionals.includes("all")) return suite;
  if (positionals.length === 0) return suite.filter(({ isShort = true }) => isShort);
  return positionals.map((name) => {
    const scenario = suite.find((candidate) => candidate.name === name);
    if (scenario === undefined) throw new Error(`unknown scenario ${name}; --help lists them`);
    return scenario;
  });
}

function readFlags(scenario: Scenario) {
  const flags = { ...scenario.flags };
  for (const [name, value] of Object.entries(values)) {
    if (!(name in flags) || Array.isArray(value)) continue;
    flags[name] = typeof flags[name] === "number" ? parseNumber(name, `${value}`) : value;
  }
  return flags;
}

function parseNumber(name: string, text: string): number {
  if (!(Number(text) >= 0)) throw new Error(`--${name} is "${text}", want a number`);
  return Number(text);
}

function parseLimit(text: string): [role: string, mib: number] {
  const match = /^([a-z-]+)=(\d+)$/.exec(text);
  if (match === null) throw new Error(`--limit ${text} is not of the form ROLE=MIB`);
  return [match[1]!, Number(match[2])];
}

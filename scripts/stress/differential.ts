/**
 * The command line of the differential test, which runs random queries through every read path and
 * compares the results with a plain scan. See docs/design/testing.md.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { runDifferential } from "./differential/run.ts";
import { SETUPS } from "./differential/setups.ts";

const HELP = `Compares the answers of every read path with those of a plain scan.

Usage: bun scripts/stress/differential.ts [options]

  --seed N          of the first dataset and its queries (default: random)
  --count N         queries in all (default: 2000)
  --per-seed N      queries before the next seed's dataset (default: 5000)
  --lines N         at most N lines per stream: faster, but may not use threads
  --setups A,B      setups to compare (default: all)
  --fanout N        send each query to only N of the setups, in rotation
  --always A        and to this setup
  --reference DIR   run the plain scan with another checkout
  --request JSON    send this one request, as printed with a failure
  --max-failures N  stop after so many (default: 10)
  --cluster-port N  first port; each cluster takes 25 (default: free ones)

Setups:
${Object.keys(SETUPS)
  .map((name) => `  ${name}`)
  .join("\n")}

Exit code: 0 without differences, 1 with any, 2 for bad options.`;

const stringOption = { type: "string" } as const;

function readOptions() {
  const { values } = parseArgs({
    options: {
      seed: stringOption,
      count: stringOption,
      "per-seed": stringOption,
      setups: stringOption,
      fanout: stringOption,
      lines: stringOption,
      always: stringOption,
      reference: stringOption,
      request: stringOption,
      "max-failures": stringOption,
      "cluster-port": stringOption,
      help: { type: "boolean" },
    },
  });
  const readInteger = (name: keyof typeof values) => {
    if (values[name] === undefined) return undefined;
    if (!/^[1-9]\d{0,8}$/.test(`${values[name]}`))
      throw new Error(`--${name} must be a whole number from 1 to 999999999`);
    return Number(values[name]);
  };
  const setups = values.setups?.split(",") ?? Object.keys(SETUPS);
  for (const name of setups)
    if (!Object.hasOwn(SETUPS, name)) throw new Error(`unknown setup "${name}"`);
  if (values.always !== undefined && !setups.includes(values.always))
    throw new Error("--always must name one of the setups");
  return {
    help: values.help,
    seed: readInteger("seed") ?? 1 + Math.floor(Math.random() * 1e8),
    count: readInteger("count") ?? (values.request === undefined ? 2000 : 1),
    perSeed: readInteger("per-seed") ?? 5000,
    setups,
    always: values.always,
    lines: readInteger("lines"),
    fanout: readInteger("fanout"),
    reference: values.reference && resolve(values.reference),
    request: values.request && JSON.parse(values.request),
    maxFailures: readInteger("max-failures") ?? 10,
    clusterPort: readInteger("cluster-port"),
  };
}

let options: ReturnType<typeof readOptions>;
try {
  options = readOptions();
} catch (error) {
  console.error(`${(error as Error).message}, try --help`);
  process.exit(2);
}
if (options.help) {
  console.log(HELP);
  process.exit(0);
}
// Exit explicitly on a signal, so that the exit handler stops the servers.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

let queriesDone = 0;
let failures = 0;
for (
  let { seed } = options;
  queriesDone < options.count && failures < options.maxFailures;
  seed++
) {
  const report = await runDifferential({
    ...options,
    seed,
    count: Math.min(options.perSeed, options.count - queriesDone),
    maxFailures: options.maxFailures - failures,
    onFailure: (failure) => console.log(`\n${failure}\n`),
    onProgress(queries) {
      if (queries % 500 === 0)
        console.error(
          `seed ${seed}: ${queriesDone + queries} of ${options.count} queries, ${Math.round(process.uptime())} s`,
        );
    },
  });
  const { results, empty, errors } = report.outcomes;
  console.log(`seed ${seed}: ${results} queries with results, ${empty} empty, ${errors} errors`);
  for (const { name, compared, ms, pathUsage } of report.setups) {
    const counts = Object.entries(pathUsage).map(([what, times]) => `, ${times} ${what}`);
    console.log(`  ${name}: ${compared} compared in ${Math.round(ms / 1000)} s${counts.join("")}`);
  }
  queriesDone += results + empty + errors;
  failures += report.failures.length;
}
console.log(`${queriesDone} queries, ${failures} failures`);
process.exit(failures > 0 ? 1 : 0);

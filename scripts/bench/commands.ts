/**
 * Times the commands with hyperfine, beside logcli, rg and jq where those do the same and are
 * installed. Each row runs the executable of `npm run build`, npm's command and the peer in one call
 * of hyperfine. The server and the bucket have the same lines as the files.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { openCheckout, THIS_CHECKOUT } from "../harness/checkout.ts";
import { Child, waitUntilIdle } from "../harness/processes.ts";
import { defineScenario } from "../harness/scenario.ts";
import { median } from "../harness/statistics.ts";
import { freePort } from "../integration/free-port.ts";

const EXECUTABLE = join(THIS_CHECKOUT, "dist/lokits");
/** The generated lines begin at one o'clock on this day. */
const DAY = "--from=2026-06-01T00:00:00Z --to=2026-06-02T00:00:00Z";
const LOGS = `'{app="SIZE"}'`;
const COUNT = `'sum(count_over_time({app="SIZE"} | json | status >= 500 [1d]))' --now=2026-06-02T00:00:00Z`;

/** The arguments of lokits, and the peer's command. In both, SIZE stands for the input. */
type Row = readonly [args: string, peer?: string];

const asInLogcli = (args: string): Row => [args, `logcli ${args}`];
const WITHOUT_INPUT: Readonly<Record<string, Row>> = {
  "--help": asInLogcli("--help"),
  completion: ["completion bash", "logcli --completion-script-bash"],
  alerts: ["alerts"],
  "delete list": ["delete list"],
  doctor: ["doctor --addr URL"],
};
const WITH_INPUT: Readonly<Record<string, Row>> = {
  "query, 30 lines": asInLogcli(`query ${LOGS} ${DAY} --limit=30`),
  "query, all errors": asInLogcli(`query '{app="SIZE"} |= "error"' ${DAY} --limit=0`),
  "instant-query": asInLogcli(`instant-query ${COUNT}`),
  labels: asInLogcli(`labels ${DAY}`),
  series: asInLogcli(`series ${LOGS} ${DAY}`),
  stats: asInLogcli(`stats ${LOGS} ${DAY}`),
  volume: asInLogcli(`volume ${LOGS} ${DAY}`),
  "detected-fields": asInLogcli(`detected-fields ${LOGS} ${DAY}`),
  // The lines of the first second are the baseline.
  outliers: [`outliers ${LOGS} --from=2026-06-01T01:00:01Z --to=2026-06-02T00:00:00Z`],
  cost: [`cost ${LOGS} ${DAY}`],
  "query, a word in a file": ["query done SIZE.jsonl -c", "rg -c done SIZE.jsonl"],
  "query, a field in a file": [
    "query -s 'status<300' SIZE.jsonl",
    "jq -c 'select(.status < 300)' SIZE.jsonl",
  ],
  summary: ["summary SIZE.jsonl"],
  "query --store": [`instant-query ${COUNT} --store SIZE`],
  "ingest --store": ["ingest SIZE.jsonl --label app=new --store scratch"],
  compact: ["compact --store SIZE"],
};
const FLAGS = { baseline: "", mb: 50, seed: Date.now() % 1_000_000, runs: 10, rows: "." };

export const scenario = defineScenario("commands", FLAGS, async ({ folder: cwd }, flags) => {
  assert.ok(Bun.which("hyperfine"), "hyperfine is not installed");
  assert.ok(existsSync(EXECUTABLE), "the executable is missing: run npm run build");
  await openCheckout();
  const generator = join(import.meta.dirname, "file-logs.ts");
  execFileSync(process.execPath, [generator, `${flags.seed}`, `${flags.mb}`], { cwd });
  execFileSync("sh", ["-c", "mv app.jsonl large.jsonl; head -100 large.jsonl >small.jsonl"], {
    cwd,
  });
  const { server, url } = await startServer([EXECUTABLE], cwd);
  const env = { ...process.env, LOKI_ADDR: url };
  const printRow = (name: string, commands: readonly string[]) => {
    if (!new RegExp(flags.rows).test(name)) return;
    const options = ["-N", "--warmup=2", `--runs=${flags.runs}`, "--export-json=times.json"];
    const prepare = name.startsWith("ingest") ? ["--prepare=rm -rf scratch"] : [];
    execFileSync("hyperfine", [...options, ...prepare, ...commands], { cwd, env, stdio: "pipe" });
    const { results } = JSON.parse(readFileSync(join(cwd, "times.json"), "utf8"));
    const times = results.map(({ median }: { median: number }) => formatMs(1000 * median));
    console.log(`  ${name.padEnd(34)}${times.join("")}`);
  };
  const listCommands = ([args, peer]: Row, size = "") =>
    [`${EXECUTABLE} ${args}`, `node ${THIS_CHECKOUT}/cmd/launch.mjs ${args}`]
      .concat(peer && Bun.which(peer.split(" ")[0]!) ? peer : [])
      .map((command) => command.replaceAll("SIZE", size).replace("URL", url));
  try {
    for (const size of ["small", "large"]) {
      const args = ["ingest", `${size}.jsonl`, `--label=app=${size}`];
      for (const target of [[], ["--store", size]])
        execFileSync(EXECUTABLE, [...args, ...target], { cwd, env, stdio: "pipe" });
    }
    await fetch(`${url}/flush`, { method: "POST" });
    await waitUntilIdle(server.pid);
    console.log("  Median wall times of the executable, npm's command and the peer:");
    printRow("node -e 1", ["node -e 1"]);
    for (const [name, row] of Object.entries(WITHOUT_INPUT)) printRow(name, listCommands(row));
    for (const [name, row] of Object.entries(WITH_INPUT))
      for (const size of ["small", "large"]) printRow(`${name}: ${size}`, listCommands(row, size));
  } finally {
    await server.end("SIGKILL");
  }
  if (new RegExp(flags.rows).test("serve")) await timeStartup(cwd, flags);
});

/** Prints the time until a server on an empty folder is ready. The last column is the baseline. */
async function timeStartup(cwd: string, { baseline, runs }: typeof FLAGS): Promise<void> {
  const checkouts = [THIS_CHECKOUT, ...(baseline ? [resolve(baseline)] : [])];
  for (const checkout of checkouts) await openCheckout(checkout);
  const programs = [[EXECUTABLE], ...checkouts.map((path) => ["node", `${path}/cmd/launch.mjs`])];
  const times: number[][] = programs.map(() => []);
  for (let run = 0; run < runs; run++) {
    for (const [index, program] of programs.entries()) {
      const { server, readyMs } = await startServer(program, cwd);
      times[index]!.push(readyMs);
      await server.end("SIGTERM");
    }
  }
  console.log(
    `  ${"serve, until ready".padEnd(34)}${times.map((list) => formatMs(median(list))).join("")}`,
  );
}

async function startServer(program: readonly string[], folder: string) {
  const cwd = mkdtempSync(join(folder, "server-"));
  const address = `127.0.0.1:${await freePort()}`;
  const startMs = performance.now();
  const command = [...program, "serve", `--listen=${address}`, "--retention=0"];
  const server = new Child(command, join(cwd, "log"), { cwd });
  await server.ready(`http://${address}/ready`, 2);
  return { server, url: `http://${address}`, readyMs: performance.now() - startMs };
}

function formatMs(ms: number): string {
  return `${ms.toFixed(0).padStart(7)} ms`;
}

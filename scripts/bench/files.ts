/**
 * Compares file searches with `rg`, `zgrep` and `lnav` where those are installed, and with the
 * checkout that `--baseline` names, whose output must be the same. It prints the best CPU and wall
 * time and the peak memory of each, launcher included.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { openCheckout, THIS_CHECKOUT } from "../harness/checkout.ts";
import { defineScenario } from "../harness/scenario.ts";

const REGEX = "'after [0-9]{4}ms'";
const STATUS_REGEX = "users/[0-9]+ .*=50[03]";
/** Shell commands by name. */
const SEARCHES: Readonly<Record<string, readonly [lokits: string, peer?: string]>> = {
  "start-up": ["lokits query -c level tiny.log", "rg -c level tiny.log"],
  count: ["lokits query -c Timeout app.log", "rg -c Timeout app.log"],
  "count, -i": ["lokits query -ci timeout app.log", "rg -ci timeout app.log"],
  literal: ["lokits query refused app.log", "rg refused app.log"],
  gzip: ["lokits query refused app.log.gz", "zgrep refused app.log.gz"],
  "two words": [
    `lokits query '|~ "(?i)error.*timeout"' -o raw app.log`,
    "rg '(?i)error.*timeout' app.log",
  ],
  status: [`lokits query '|~ "${STATUS_REGEX}"' -o raw app.log`, `rg '${STATUS_REGEX}' app.log`],
  logfmt: [
    "lokits query 'sum by (level) (count_over_time({} | logfmt [1m]))' -o jsonl app.log",
    "lnav -n -c ';select log_level, count(*) from all_logs group by log_level' app.log",
  ],
  regex: [`lokits query -c -E ${REGEX} app.jsonl`, `rg -c ${REGEX} app.jsonl`],
  alternatives: ["lokits query -c -E 'panic|fatal|Timeout' app.jsonl"],
  printed: [`lokits query -E ${REGEX} app.jsonl`],
  piped: [`cat app.jsonl | lokits query -E ${REGEX}`],
  json: ["lokits query -c '| json | status >= 500' app.jsonl"],
  levels: ["lokits query 'sum by (detected_level) (count_over_time({}[1d]))' app.jsonl"],
  summary: ["lokits summary app.jsonl"],
};
const FLAGS = { baseline: "", mb: 300, seed: Date.now() % 1_000_000, runs: 3, rows: "." };

export const scenario = defineScenario("files", FLAGS, async ({ folder: cwd }, flags) => {
  const checkouts = [THIS_CHECKOUT, ...(flags.baseline ? [resolve(flags.baseline)] : [])];
  for (const checkout of checkouts) await openCheckout(checkout);
  const generator = join(import.meta.dirname, "file-logs.ts");
  execFileSync(process.execPath, [generator, `${flags.seed}`, `${flags.mb}`], { cwd });
  const differing: string[] = [];
  for (const [name, [search, peer]] of Object.entries(SEARCHES)) {
    if (!new RegExp(flags.rows).test(name)) continue;
    const commands = checkouts.map((checkout, index) => ({
      subject: index === 0 ? "lokits" : "baseline",
      script: search.replace("lokits", `node ${Bun.$.escape(checkout)}/cmd/launch.mjs`),
    }));
    const peerName = peer?.split(" ")[0];
    if (peerName && Bun.which(peerName)) commands.push({ subject: peerName, script: peer });
    // Alternate between the commands, so that a change in the machine's load affects all.
    const rounds = Array.from({ length: flags.runs }, () =>
      commands.map(({ script }) => measure(script, cwd)),
    );
    for (const [index, { subject }] of commands.entries()) {
      const format = (key: "cpu" | "wall") => {
        const best = (column: number) => Math.min(...rounds.map((round) => round[column]![key]));
        return `${key} ${best(index).toFixed(3)} s (${(best(0) / best(index)).toFixed(2)})`;
      };
      const peakMb = Math.max(...rounds.map((round) => round[index]!.peakMb)).toFixed(0);
      console.log(
        `  ${name.padEnd(13)}${subject.padEnd(9)}${format("cpu")}, ${format("wall")}, ${peakMb} MB`,
      );
    }
    const outputs = rounds.flatMap((round) => round.slice(0, checkouts.length));
    // The wording of a summary may change between versions.
    if (name !== "summary" && outputs.some(({ digest }) => digest !== outputs[0]!.digest))
      differing.push(name);
  }
  console.log("  In parentheses: the time of lokits divided by this one.");
  assert.deepEqual(differing, [], `the outputs differ: ${differing}`);
});

function measure(script: string, cwd: string) {
  const startMs = performance.now();
  const { success, stderr, resourceUsage } = Bun.spawnSync(["sh", "-c", `${script} >out`], { cwd });
  const wall = (performance.now() - startMs) / 1000;
  assert.ok(success && statSync(join(cwd, "out")).size > 0, `${script} failed: ${stderr}`);
  const { cpuTime, maxRSS } = resourceUsage;
  const digest = execFileSync("cksum", ["out"], { cwd, encoding: "utf8" });
  return { cpu: Number(cpuTime.total) / 1e6, wall, peakMb: maxRSS / 2 ** 20, digest };
}

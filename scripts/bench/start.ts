import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { THIS_CHECKOUT } from "../harness/checkout.ts";
import { Child, cpuMs } from "../harness/processes.ts";
import { defineScenario } from "../harness/scenario.ts";
import { median } from "../harness/statistics.ts";
import { freePort } from "../integration/free-port.ts";

const LAUNCH_COMMANDS: readonly (readonly [string, readonly string[]])[] = [
  ["npm start", ["npm", "--prefix", THIS_CHECKOUT, "start", "--"]],
  ["launcher", ["node", join(THIS_CHECKOUT, "cmd/launch.mjs"), "serve"]],
  ["bundle on Bun", [process.execPath, join(THIS_CHECKOUT, "dist/bundle/lokits.js"), "serve"]],
  ["sources on Bun", [process.execPath, join(THIS_CHECKOUT, "cmd/lokits.ts"), "serve"]],
];

export const scenario = defineScenario("start", { rounds: 10 }, async ({ folder }, { rounds }) => {
  for (const [name, command] of LAUNCH_COMMANDS) {
    const runs: { wallMs: number; usedMs: number }[] = [];
    while (runs.length < rounds)
      runs.push(await measureStartup(command, mkdtempSync(join(folder, "run-"))));
    const wallTimes = runs.map(({ wallMs }) => Math.round(wallMs));
    const usedMs = median(runs.map((run) => run.usedMs));
    console.log(
      `  ${name}: median ${median(wallTimes)} ms, least ${Math.min(...wallTimes)}; CPU ${usedMs} ms`,
    );
  }
});

/** Starts one server, and kills it once it is ready. */
async function measureStartup(command: readonly string[], cwd: string) {
  const port = await freePort();
  const startMs = performance.now();
  // A process group of its own takes in the children of npm or the launcher.
  const child = new Child(
    ["setsid", ...command, `-server.http-listen-port=${port}`],
    join(cwd, "log"),
    { cwd },
  );
  try {
    await child.ready(`http://127.0.0.1:${port}/ready`, 2);
    const wallMs = performance.now() - startMs;
    const pids = Bun.spawnSync(["pgrep", "-g", `${child.pid}`])
      .stdout.toString()
      .match(/\d+/g)!;
    return { wallMs, usedMs: pids.reduce((sum, pid) => sum + cpuMs(Number(pid)), 0) };
  } finally {
    if (child.isRunning) process.kill(-child.pid, "SIGKILL");
  }
}

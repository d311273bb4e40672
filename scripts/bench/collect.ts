/**
 * Measures the memory and CPU time of `serve --collect` with 20 quiet containers on a mock of Docker.
 * It counts npm's launcher too, and needs Linux and a current bundle (`npm run prepare`).
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { MockDocker } from "../../cmd/agent/testing/mock-docker.ts";
import { inFolder } from "../../cmd/testing/process.ts";

const CONTAINERS = 20;
const LINE_INTERVAL_MS = 60_000;
/** The start is followed by compiling and garbage collections. */
const WARM_UP_SECONDS = 120;
const SECONDS = 180;

await inFolder(async (cwd) => {
  const docker = new MockDocker();
  const source = `docker:${await docker.listen(join(cwd, "docker.sock"))}`;
  for (let index = 0; index < CONTAINERS; index++) docker.start(`app-${index}`);
  let lines = 0;
  const writer = setInterval(
    () => docker.write(`app-${lines++ % CONTAINERS}`, "GET /health 200\n"),
    LINE_INTERVAL_MS / CONTAINERS,
  );
  const args = [join(import.meta.dirname, "../../cmd/launch.mjs"), "serve", "--listen=0"];
  const launcher = spawn("node", [...args, "--collect", source], { cwd, stdio: "ignore" });
  const exited = once(launcher, "exit");
  try {
    console.error(`measuring for ${WARM_UP_SECONDS + SECONDS} s`);
    await Bun.sleep(1000 * WARM_UP_SECONDS);
    const { pid } = launcher;
    const pids = `${pid} ${readFileSync(`/proc/${pid}/task/${pid}/children`)}`.trim().split(" ");
    const startTicks = sum(pids.map(readCpuTicks));
    await Bun.sleep(1000 * SECONDS);
    // A tick is a hundredth of a second.
    const percent = (sum(pids.map(readCpuTicks)) - startTicks) / SECONDS;
    const sizes = pids.map(readPeakMb);
    console.log(
      `${sizes.join(" + ")} = ${sum(sizes)} MB at the peak, ${percent.toFixed(2)} % of a core`,
    );
  } finally {
    clearInterval(writer);
    launcher.kill();
    await exited;
    docker.close();
  }
});

function readCpuTicks(pid: string): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

function readPeakMb(pid: string): number {
  const [, kib] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))!;
  return Math.round((1024 * Number(kib)) / 1e6);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

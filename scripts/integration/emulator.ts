/** Starts a third-party service emulator for tests, and kills it when this process exits. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

/** The directory in which `.ci/run` installs test tools. */
export const TOOLS_DIR = join(homedir(), ".cache/lokits");

const START_TIMEOUT_MS = 100_000;
const POLL_MS = 50;

export interface Emulator {
  readonly endpoint: string;
  close(): Promise<void>;
}

/**
 * Runs `program`, a path relative to `TOOLS_DIR`, and waits until `endpoint` responds. Returns
 * undefined if the program is not installed.
 */
export async function startEmulator(
  program: string,
  args: readonly string[],
  endpoint: string,
  env: NodeJS.ProcessEnv = process.env,
): Promise<Emulator | undefined> {
  const path = join(TOOLS_DIR, program);
  if (!existsSync(path)) return undefined;
  const command = path.endsWith(".js") ? ["node", path] : [path];
  const child = spawn(command[0]!, [...command.slice(1), ...args], { stdio: "ignore", env });
  const exited = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  const kill = () => void child.kill("SIGKILL");
  process.once("exit", kill);
  const startMs = Date.now();
  const isResponding = () =>
    fetch(endpoint).then(
      () => true,
      () => false,
    );
  while (!(await isResponding())) {
    if (Date.now() - startMs > START_TIMEOUT_MS || child.exitCode !== null) {
      kill();
      throw new Error(`${program} did not respond at ${endpoint}`);
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return {
    endpoint,
    close: async () => {
      process.off("exit", kill);
      kill();
      await exited;
    },
  };
}

/**
 * Runs many commands sequentially in one process, since startup dominates a short command. The
 * child reads the commands as JSON on stdin and writes their results as JSON.
 */
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { type CommandResult, testedRuntime } from "./process.ts";

export interface Command {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** A sentinel that no command uses as its exit code. */
const RUNNING = 99;

/** Commands that read standard input need a process of their own. */
export async function runCommands(commands: readonly Command[]): Promise<CommandResult[]> {
  const [runtime, ...flags] = testedRuntime();
  const child = spawn(runtime!, [...flags, import.meta.filename], {
    env: { ...process.env, NO_COLOR: "1" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  child.stdin.end(JSON.stringify(commands));
  return JSON.parse(await text(child.stdout)) as CommandResult[];
}

if (import.meta.main) {
  const commands = JSON.parse(await text(process.stdin)) as Command[];
  const write = process.stdout.write.bind(process.stdout);
  const finished: CommandResult[] = [];
  for (const [index, command] of commands.entries())
    finished.push(await runInProcess(command, index));
  write(JSON.stringify(finished), () => process.exit(0));
}

async function runInProcess({ args, env = {} }: Command, index: number): Promise<CommandResult> {
  const before = { ...process.env };
  Object.assign(process.env, env);
  process.argv = [process.argv[0]!, "lokits", ...args];
  process.exitCode = RUNNING;
  const written = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    process[name].write = ((data: string | Uint8Array, ...rest: unknown[]) => {
      written[name] += typeof data === "string" ? data : new TextDecoder().decode(data);
      const done = rest.at(-1);
      if (typeof done === "function") done();
      return true;
    }) as typeof process.stdout.write;
  }
  console.log = (line: string) => (written.stdout += `${line}\n`);
  console.error = (line: string) => (written.stderr += `${line}\n`);
  // The program runs on import, and a unique query string forces a fresh import.
  await import(`../lokits.ts?${index}`);
  while (process.exitCode === RUNNING) await new Promise((next) => setTimeout(next, 1));
  for (const name of Object.keys(process.env)) if (!(name in before)) delete process.env[name];
  Object.assign(process.env, before);
  return { code: Number(process.exitCode), ...written };
}

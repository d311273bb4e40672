#!/usr/bin/env node
// The `lokits` executable of the npm package. It runs on Node and starts the real program as a
// child process on the Bun that npm installed. If this process or its parent npm is stopped or
// killed, the child shuts down gracefully.
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { BUN_FLAGS, bun, isPinned, program, SERVER_ENGINE } from "./program.mjs";

const args = process.argv.slice(2);
const executable = bun();
const engine = args.includes("serve") && isPinned(executable) ? SERVER_ENGINE : {};
// The program polls this PID to notice that the launcher has died.
const env = { ...engine, ...process.env, LOKITS_LAUNCHER: String(process.pid) };
const child = spawn(executable, [...BUN_FLAGS, program(args), ...args], {
  stdio: "inherit",
  env,
});
let isSignalled = false;
const forwardSignal = (signal) => {
  isSignalled = true;
  child.kill(signal);
};
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, forwardSignal);
child.on("error", (error) => {
  console.error(`lokits: bun does not start: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => process.exit(code ?? (signal === "SIGINT" ? 130 : 143)));

// npm forwards SIGTERM only to its shell, which exits without passing it on. So poll for the exit
// of that shell or of npm, and then stop the child.
if (isForegroundNpmScript(process.env.npm_lifecycle_script ?? "")) {
  const shell = process.ppid;
  const npm = parentOfShell(shell);
  const watch = setInterval(() => {
    if (process.ppid === shell && parentOfShell(shell) === npm) return;
    clearInterval(watch);
    if (!isSignalled) forwardSignal("SIGTERM");
  }, 250);
}

/** Whether the npm script runs lokits directly and in the foreground. */
function isForegroundNpmScript(script) {
  return /\b(lokits|launch\.mjs)\b/.test(script) && !/(?<![&>])&(?![&>])/.test(script);
}

/**
 * Returns the parent PID of a shell process, or undefined if the process is not a shell or /proc is
 * unavailable.
 */
function parentOfShell(pid) {
  const { readFileSync } = createRequire(import.meta.url)("node:fs");
  try {
    return /^\d+ \(\w*sh\) \w (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1];
  } catch {
    return undefined;
  }
}

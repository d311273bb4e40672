#!/usr/bin/env node
// Starts the program on the Bun that npm installed, whatever runtime called this file. Whoever ends this process, or the npm
// that started it, ends the program: in order, and even where there was no time to say so.
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { BUN_FLAGS, bun, isPinned, program, SERVER_ENGINE } from "./program.mjs";

const args = process.argv.slice(2);
const executable = bun();
const engine = args.includes("serve") && isPinned(executable) ? SERVER_ENGINE : {};
// The program looks whether we are still there (stop-signals.ts).
const env = { ...engine, ...process.env, LOKITS_LAUNCHER: String(process.pid) };
const child = spawn(executable, [...BUN_FLAGS, program(args), ...args], {
  stdio: "inherit",
  env,
});
let isTold = false;
const tell = (signal) => {
  isTold = true;
  child.kill(signal);
};
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, tell);
child.on("error", (error) => {
  console.error(`lokits: bun does not start: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => process.exit(code ?? (signal === "SIGINT" ? 130 : 143)));

// npm hands SIGTERM to its shell alone, which dies of it and tells nobody.
if (isNpmsCommand(process.env.npm_lifecycle_script ?? "")) {
  const shell = process.ppid;
  const npm = parentOfShell(shell);
  const watch = setInterval(() => {
    if (process.ppid === shell && parentOfShell(shell) === npm) return;
    clearInterval(watch);
    if (!isTold) tell("SIGTERM");
  }, 250);
}

/** Whether npm runs us, and waits: not another program that starts us, and not in the background. */
function isNpmsCommand(script) {
  return /\b(lokits|launch\.mjs)\b/.test(script) && !/(?<![&>])&(?![&>])/.test(script);
}

/** Undefined for what is no shell, and where the system does not tell. */
function parentOfShell(pid) {
  const { readFileSync } = createRequire(import.meta.url)("node:fs");
  try {
    return /^\d+ \(\w*sh\) \w (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1];
  } catch {
    return undefined;
  }
}

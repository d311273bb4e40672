#!/usr/bin/env node
// The `lokits` executable of the npm package. It runs on Node and starts the real program as a
// child process on the Bun that npm installed. If this process or its parent npm is stopped or
// killed, the child shuts down gracefully. A short command replaces this process instead, where Node can.
import { createRequire } from "node:module";
import {
  BUN_FLAGS,
  bun,
  isPinned,
  isShortCommand,
  program,
  SEARCH_ENGINE,
  SERVER_ENGINE,
} from "./program.mjs";

const require = createRequire(import.meta.url);
const { accessSync, constants, readFileSync } = require("node:fs");

const args = process.argv.slice(2);
const executable = bun();
const bunArgs = [...BUN_FLAGS, program(args), ...args];
const isShort = isShortCommand(args);
const mustWatchNpm = isForegroundNpmScript(process.env.npm_lifecycle_script ?? "");
const env = { ...chooseEngineSettings(), ...process.env };
delete env.LOKITS_LAUNCHER;
// A short command needs no graceful shutdown, and supervising a child would add a tenth to its time.
if (isShort && !mustWatchNpm && canReplaceProcess())
  process.execve(executable, [executable, ...bunArgs], env);

// The handlers come first, or a signal could end this process and leave the child running.
let isSignalled = false;
const forwardSignal = (signal) => {
  isSignalled = true;
  child.kill(signal);
};
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, forwardSignal);
const child = require("node:child_process").spawn(executable, bunArgs, {
  stdio: "inherit",
  // The program polls this PID to notice that the launcher has died.
  env: { ...env, LOKITS_LAUNCHER: String(process.pid) },
});
child.on("error", (error) => {
  console.error(`lokits: bun does not start: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => process.exit(code ?? (signal === "SIGINT" ? 130 : 143)));

// npm forwards SIGTERM only to its shell, which exits without passing it on. So poll for the exit
// of that shell or of npm, and then stop the child.
if (mustWatchNpm) {
  const shell = process.ppid;
  const npm = parentOfShell(shell);
  const watch = setInterval(() => {
    if (process.ppid === shell && parentOfShell(shell) === npm) return;
    clearInterval(watch);
    if (!isSignalled) forwardSignal("SIGTERM");
  }, 250);
}

function chooseEngineSettings() {
  if (!isPinned(executable)) return {};
  if (isShort) return SEARCH_ENGINE;
  return args.includes("serve") ? SERVER_ENGINE : {};
}

/** A failed `execve` aborts Node, so doubtful cases are left to `spawn`, which reports errors. */
function canReplaceProcess() {
  if (process.platform === "win32" || executable === "bun") return false;
  try {
    accessSync(executable, constants.X_OK);
    return true;
  } catch {
    return false;
  }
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
  try {
    return /^\d+ \(\w*sh\) \w (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1];
  } catch {
    return undefined;
  }
}

// What launch.mjs starts: the Bun that npm installed, and the program as one file where an install made one.
import { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";

// Not imported: that would also load the streams and promises of node:fs, at each start.
const require = createRequire(import.meta.url);
const { existsSync, lstatSync, readdirSync, readFileSync } = require("node:fs");

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

/** Where scripts/build/bundle.mjs leaves the program as one file with its bytecode. It loads in half the time of 600 sources. */
export const BUNDLES = join(root, "dist/bundle");
const BUNDLE = join(BUNDLES, "lokits.js");
/** A quarter of the size, for `query` without a bucket (scripts/build/bundles.ts). */
const QUERY_BUNDLE = join(BUNDLES, "query/lokits.js");
const NEEDS_ALL = /^(--store|--config\.file|--help|-h$)/;

/** Bun would take `.env` and `bunfig.toml` from the folder in which a user searches logs, and run what they name. */
export const BUN_FLAGS = ["--no-env-file", `--config=${join(root, "bunfig.toml")}`];

/**
 * How a server's engine compiles and collects garbage; it takes this from the environment alone, before the program runs. By itself it lets a
 * heap grow to four times what is in use, and a collection that the program asks for stops it (adapters/runtime/bun/gc.ts).
 */
export const SERVER_ENGINE = {
  // A collection at 1.4 times what is in use: on machines of 16 GB and more, and on smaller ones.
  BUN_JSC_heapGrowthMaxIncrease: "0.4",
  BUN_JSC_smallHeapGrowthFactor: "1.4",
  // The engine's own timers count buffers that were released long ago, and would have all collected every two seconds.
  BUN_JSC_percentCPUPerMBForFullTimer: "0.00001",
  BUN_JSC_percentCPUPerMBForEdenTimer: "0.00002",
  // None below 32 MiB: threads hold little and go through much.
  BUN_JSC_largeHeapSize: "33554432",
  // Milliseconds between the collections that Bun adds. Each second, they double the pauses of a busy server.
  BUN_GC_TIMER_INTERVAL: "10000",
  // Seconds without growth after which Bun collects all. Its own 10 are one look, at a busy heap that has just been collected too.
  BUN_IDLE_GC_SECONDS: "30,110,480",
  // Less speculative compiling: the compiler threads take about 40 % less CPU time during ingest.
  BUN_JSC_useLoopUnrolling: "0",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "500000",
  BUN_JSC_globalInliningPlanBudgetForDFG: "400",
  BUN_JSC_globalInliningPlanBudgetForFTL: "1500",
};

/** The program's file: the bundle, unless a source has changed since it was made. A package has no sources. */
export function program(args = []) {
  const sources = join(root, "cmd/lokits.ts");
  const isQuery =
    args[0] === "query" && !args.some((arg) => NEEDS_ALL.test(arg)) && existsSync(QUERY_BUNDLE);
  if (!existsSync(sources)) return isQuery ? QUERY_BUNDLE : BUNDLE;
  try {
    if (isQuery) {
      const built = changed(QUERY_BUNDLE);
      const inputs = readFileSync(join(BUNDLES, "query/sources.txt"), "utf8").split("\n");
      return [...inputs, "package-lock.json"].every((name) => changed(`${root}/${name}`) < built)
        ? QUERY_BUNDLE
        : sources;
    }
    const time = changed(BUNDLE);
    const fresh = ["cmd", "core", "adapters"].every((name) => isOlder(join(root, name), time));
    return fresh && changed(join(root, "package-lock.json")) < time ? BUNDLE : sources;
  } catch {
    return sources;
  }
}

/** Bun's package keeps its binary in a package per platform; we look there, so that a refused install script is no obstacle. */
export function bun() {
  const name = process.platform === "win32" ? "bun.exe" : "bun";
  const platform = { win32: "windows" }[process.platform] ?? process.platform;
  const arch = { arm64: "aarch64" }[process.arch] ?? process.arch;
  for (const suffix of ["", "-baseline", "-musl", "-musl-baseline"]) {
    try {
      const file = require.resolve(`@oven/bun-${platform}-${arch}${suffix}/bin/${name}`);
      if (existsSync(file)) return file;
    } catch {
      // Not installed for this platform: try the next one.
    }
  }
  try {
    return join(dirname(require.resolve("bun/package.json")), "bin", "bun.exe");
  } catch {
    return "bun";
  }
}

/** Whether this executable is the Bun release in package.json. Any other may exit on a name in SERVER_ENGINE. */
export function isPinned(executable) {
  if (!isAbsolute(executable)) return false;
  try {
    const { version } = require(join(executable, "../../package.json"));
    return version === require(join(root, "package.json")).dependencies.bun;
  } catch {
    return false;
  }
}

/** Whether this folder and all in it were last changed before `time`. The folders themselves tell of files that went. */
function isOlder(folder, time) {
  if (changed(folder) >= time) return false;
  return readdirSync(folder, { withFileTypes: true }).every((entry) => {
    if (entry.isDirectory()) return isOlder(`${folder}/${entry.name}`, time);
    // npx and npm link change the mode of the launcher, which is in no bundle.
    return (
      entry.name.endsWith(".test.ts") ||
      entry.name === "launch.mjs" ||
      changed(`${folder}/${entry.name}`) < time
    );
  });
}

/** When content or attributes changed, in ms: unlike the time of modification it cannot be carried over from elsewhere. */
function changed(path) {
  return lstatSync(path).ctimeMs;
}

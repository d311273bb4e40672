// Helpers for launch.mjs. They locate the Bun executable, choose between the prebuilt bundle and
// the TypeScript sources, and define Bun's flags and tuning variables.
import { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";

// node:fs is loaded with require, because an ES import would also load its streams and promises
// APIs and slow down startup.
const require = createRequire(import.meta.url);
const { existsSync, lstatSync, readdirSync, readFileSync } = require("node:fs");

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

/**
 * The output folder of scripts/build/bundle.mjs. A bundle with bytecode loads in half the time of
 * the sources.
 */
export const BUNDLES = join(root, "dist/bundle");
const BUNDLE = join(BUNDLES, "lokits.js");
/**
 * A bundle of about a quarter of the size that supports only `query` on files and servers. See
 * scripts/build/bundles.ts.
 */
const QUERY_BUNDLE = join(BUNDLES, "query/lokits.js");
const NEEDS_FULL_BUNDLE = /^(--store|--config\.file|--help|-h$)/;

/**
 * Stops Bun from loading `.env` and `bunfig.toml` from the user's working directory, which could
 * run untrusted code.
 */
export const BUN_FLAGS = ["--no-env-file", `--config=${join(root, "bunfig.toml")}`];

/** Less speculative compiling: the compiler threads take about 40 % less CPU time during ingest. */
const LESS_COMPILING = {
  BUN_JSC_useLoopUnrolling: "0",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "500000",
  BUN_JSC_globalInliningPlanBudgetForDFG: "400",
  BUN_JSC_globalInliningPlanBudgetForFTL: "1500",
};

/** JIT settings for searches, which are too short to repay compiling code that runs only briefly. */
export const SEARCH_ENGINE = {
  ...LESS_COMPILING,
  BUN_JSC_thresholdForJITAfterWarmUp: "3000",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20000",
};

/**
 * JIT and garbage collector settings for the server, which the engine reads only from the
 * environment at startup. By default the heap grows to four times the live size, and an explicit
 * collection pauses the program.
 */
export const SERVER_ENGINE = {
  // Collect at 1.4 times the live size. The first applies to machines with 16 GB or more, the
  // second to smaller ones.
  BUN_JSC_heapGrowthMaxIncrease: "0.4",
  BUN_JSC_smallHeapGrowthFactor: "1.4",
  // However large the heap is, collect the young objects after every 24 MiB of allocations.
  BUN_JSC_gcMaxHeapSize: "25165824",
  // Run a full collection when the old objects have grown by 5 %. With the default of 1/3, every
  // second collection would be a full one.
  BUN_JSC_minEdenToOldGenerationRatio: "0.25",
  // Keep unused compiled code about seven times as long as the default, with which a minute without
  // queries drops it. Keeping it for hours lets rarely run code accumulate.
  BUN_JSC_codeBlockAgingLeaseMultiplier: "20",
  // The engine's timers count long-released buffers, and would run a full collection every two
  // seconds.
  BUN_JSC_percentCPUPerMBForFullTimer: "0.00001",
  BUN_JSC_percentCPUPerMBForEdenTimer: "0.00002",
  // Do not collect below 32 MiB: worker threads retain little but allocate a lot.
  BUN_JSC_largeHeapSize: "33554432",
  // Milliseconds between Bun's periodic collections. Running one every second doubles the GC pauses
  // of a busy server.
  BUN_GC_TIMER_INTERVAL: "10000",
  // Seconds without heap growth before a full collection. The default of 10 spans only one timer
  // tick, so a busy heap that was just collected would look idle.
  BUN_IDLE_GC_SECONDS: "30,110,480",
  // A server pauses between any two requests. Start no thread that prepares heap blocks in advance.
  BUN_JSC_useWarmUpMarkedBlocks: "0",
  ...LESS_COMPILING,
};

/**
 * Returns the file to run: a bundle if it is newer than all its sources, and otherwise
 * cmd/lokits.ts. The published package has no sources and always uses a bundle.
 */
export function program(args = []) {
  const sources = join(root, "cmd/lokits.ts");
  const isQuery =
    args[0] === "query" &&
    !args.some((arg) => NEEDS_FULL_BUNDLE.test(arg)) &&
    existsSync(QUERY_BUNDLE);
  if (!existsSync(sources)) return isQuery ? QUERY_BUNDLE : BUNDLE;
  try {
    if (isQuery) {
      const built = readChangeTime(QUERY_BUNDLE);
      const inputs = readFileSync(join(BUNDLES, "query/sources.txt"), "utf8").split("\n");
      return [...inputs, "package-lock.json"].every(
        (name) => readChangeTime(`${root}/${name}`) < built,
      )
        ? QUERY_BUNDLE
        : sources;
    }
    const time = readChangeTime(BUNDLE);
    const fresh = ["cmd", "core", "adapters"].every((name) => isOlder(join(root, name), time));
    return fresh && readChangeTime(join(root, "package-lock.json")) < time ? BUNDLE : sources;
  } catch {
    return sources;
  }
}

/**
 * Returns the path of the Bun executable. It looks in Bun's platform-specific packages first, which
 * works even if npm install scripts were disabled.
 */
export function bun() {
  const name = process.platform === "win32" ? "bun.exe" : "bun";
  const platform = { win32: "windows" }[process.platform] ?? process.platform;
  const arch = { arm64: "aarch64" }[process.arch] ?? process.arch;
  const candidates = ["", "-baseline", "-musl", "-musl-baseline"].map(
    (suffix) => `@oven/bun-${platform}-${arch}${suffix}/bin/${name}`,
  );
  // Testing paths is much faster than letting `require.resolve` fail for each missing package.
  for (const folder of require.resolve.paths("bun/package.json") ?? []) {
    const found = [...candidates, "bun/bin/bun.exe"].find((path) =>
      existsSync(`${folder}/${path}`),
    );
    if (found !== undefined) return join(folder, found);
  }
  try {
    return join(dirname(require.resolve("bun/package.json")), "bin", "bun.exe");
  } catch {
    return "bun";
  }
}

/**
 * Whether the executable is the Bun version pinned in package.json. Other versions may exit on a
 * SERVER_ENGINE variable that they do not know.
 */
export function isPinned(executable) {
  if (!isAbsolute(executable)) return false;
  try {
    const { version } = require(join(executable, "../../package.json"));
    return version === require(join(root, "package.json")).dependencies.bun;
  } catch {
    return false;
  }
}

/**
 * Whether the folder and its contents last changed before `time`. Folder times reveal deleted
 * files.
 */
function isOlder(folder, time) {
  if (readChangeTime(folder) >= time) return false;
  return readdirSync(folder, { withFileTypes: true }).every((entry) => {
    if (entry.isDirectory()) return isOlder(`${folder}/${entry.name}`, time);
    // Tests and the launcher are not bundled. The launcher's ctime also changes whenever npx or npm
    // link sets its file mode.
    return (
      entry.name.endsWith(".test.ts") ||
      entry.name === "launch.mjs" ||
      readChangeTime(`${folder}/${entry.name}`) < time
    );
  });
}

/** Uses ctime because, unlike mtime, it cannot be preserved by a copy. */
function readChangeTime(path) {
  return lstatSync(path).ctimeMs;
}

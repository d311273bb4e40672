// Helpers for launch.mjs. They locate the Bun executable, choose between the prebuilt bundle and
// the TypeScript sources, and define Bun's flags.
import { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";

export { SEARCH_ENGINE, SERVER_ENGINE } from "./engine-settings.mjs";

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
 * A bundle of about a quarter of the size that supports only the queries of files and servers. See
 * scripts/build/bundles.ts.
 */
const QUERY_BUNDLE = join(BUNDLES, "query/lokits.js");
const QUERY_COMMAND =
  /^(query|instant-query|tail|labels|series|stats|volume|volume_range|detected-fields|delete|fmt|alerts|outliers)$/;
const NEEDS_FULL_BUNDLE = /^(--store|--config\.file|--help|-h$)/;
/** A tiny bundle that prints help and the version. */
const HELP_BUNDLE = join(BUNDLES, "help/lokits.js");

/**
 * Stops Bun from loading `.env` and `bunfig.toml` from the user's working directory, which could
 * run untrusted code.
 */
export const BUN_FLAGS = ["--no-env-file", `--config=${join(root, "bunfig.toml")}`];

/**
 * Returns the file to run: a bundle if it is newer than all its sources, and otherwise
 * cmd/lokits.ts. The published package has no sources and always uses a bundle.
 */
export function program(args = []) {
  const sources = join(root, "cmd/lokits.ts");
  const isQuery =
    QUERY_COMMAND.test(args[0]) &&
    !process.env.LOKITS_STORE &&
    !args.some((arg) => NEEDS_FULL_BUNDLE.test(arg)) &&
    existsSync(QUERY_BUNDLE);
  const bundle = asksForHelp(args) && existsSync(HELP_BUNDLE) ? HELP_BUNDLE : BUNDLE;
  if (!existsSync(sources)) return isQuery ? QUERY_BUNDLE : bundle;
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
    return fresh && readChangeTime(join(root, "package-lock.json")) < time ? bundle : sources;
  } catch {
    return sources;
  }
}

/** Whether the command ends by itself and has nothing to save when it is stopped. */
export function isShortCommand(args) {
  return (
    asksForHelp(args) ||
    args[0] === "summary" ||
    (args[0] !== "tail" && QUERY_COMMAND.test(args[0]))
  );
}

/** Flags before a command are left to the full bundle, which knows them. */
function asksForHelp([first = "", ...rest]) {
  if (["help", "--help", "-h", "--version"].includes(first)) return true;
  return /^\w/.test(first) && (rest.includes("--help") || rest.includes("-h"));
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

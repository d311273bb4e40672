// Builds dist/bundle with bundles.ts. npm runs this script after an install and before packing. In
// a checkout the bundle is optional: cmd/launch.mjs runs the sources if it is missing or out of
// date.
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { BUNDLES, bun, program } from "../../cmd/program.mjs";

const script = fileURLToPath(new URL("bundles.ts", import.meta.url));

// npx and npm link also run this script. Skip the build for them if the bundle is up to date.
if (["exec", "link"].includes(process.env.npm_command) && program().startsWith(BUNDLES))
  process.exit(0);

let made;
try {
  mkdirSync(dirname(BUNDLES), { recursive: true });
  // Build in a staging folder, because a process may be starting from the current bundle.
  made = mkdtempSync(`${BUNDLES}-`);
  const { status, stderr, error } = spawnSync(bun(), [script, made], { encoding: "utf8" });
  if (status !== 0) throw error ?? new Error(stderr.trim());
  chmodSync(made, 0o755); // Every user must be able to read the bundle.
  rmSync(BUNDLES, { recursive: true, force: true });
  renameSync(made, BUNDLES);
  // npm sets this variable for `--omit=dev`.
  if (process.env.npm_command === "ci" && process.env.NODE_ENV === "production")
    removeUnusedFiles();
} catch (error) {
  if (made !== undefined) rmSync(made, { recursive: true, force: true });
  console.error(`no bundle of lokits was made (has npm ci run here?): ${error.message}`);
  // The failure is fatal only when packing, because a package has no sources to fall back on.
  if (["pack", "publish"].includes(process.env.npm_command)) {
    process.exitCode = 1;
    // npm does not run `postpack` after a failure.
    spawnSync(process.execPath, [join(dirname(script), "pack-manifest.mjs"), "restore"]);
  }
}

/**
 * The dependencies' source maps and CommonJS type declarations are over a tenth of a production
 * install, and nothing there reads them.
 */
function removeUnusedFiles() {
  const modules = fileURLToPath(new URL("../../node_modules", import.meta.url));
  for (const name of readdirSync(modules, { recursive: true }))
    if (/\.([cm]?[jt]s\.map|d\.cts)$/.test(name)) rmSync(join(modules, name));
}

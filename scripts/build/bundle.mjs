// Run by npm after an install and before a package is made: puts what bundles.ts makes into dist/bundle. In a checkout the
// program does not depend on it: without it, or once a source has changed, cmd/launch.mjs starts the sources.
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { BUNDLES, bun, program } from "../../cmd/program.mjs";

const script = fileURLToPath(new URL("bundles.ts", import.meta.url));

// In a clone, npx and npm link run this script too.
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
} catch (error) {
  if (made !== undefined) rmSync(made, { recursive: true, force: true });
  console.error(`no bundle of lokits was made (has npm ci run here?): ${error.message}`);
  // A package has no sources to start instead.
  if (["pack", "publish"].includes(process.env.npm_command)) process.exitCode = 1;
}

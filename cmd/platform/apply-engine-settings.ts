/** Gives a server its engine settings when no launcher has set them. */
import { existsSync } from "node:fs";
import manifest from "../../package.json" with { type: "json" };
import { SERVER_ENGINE } from "../engine-settings.mjs";

/**
 * Bun reads the settings only at its start, so this replaces the process with one that has them. The
 * process keeps its ID and its standard streams, and variables that are already set take precedence.
 */
export function applyEngineSettings(): void {
  // Another release of Bun may exit on a variable that it does not know.
  if (process.versions["bun"] !== manifest.dependencies.bun) return;
  if (Object.keys(SERVER_ENGINE).every((name) => name in process.env)) return;
  const { execPath, execArgv, argv, argv0, platform } = process;
  if (platform === "win32" || !existsSync(execPath)) return;
  // Other inherited descriptors would be closed, as that of `-config.file=<(…)`.
  if (argv.some((arg) => /\/(?:dev|proc\/self)\/fd\//.test(arg))) return;
  const args = Bun.isStandaloneExecutable ? argv.slice(2) : [...execArgv, ...argv.slice(1)];
  process.execve?.(execPath, [argv0, ...args], { ...SERVER_ENGINE, ...process.env });
}

/**
 * Builds the web UI when running from source. scripts/build/bundles.ts replaces this module with the
 * prebuilt files.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildUi, type UiFiles } from "../ui/build.ts";

export async function loadUiBundle(): Promise<UiFiles> {
  if ("Bun" in globalThis) return await buildUi();
  // The build needs Bun's bundler.
  const { bun } = await import("../program.mjs");
  const script = join(import.meta.dirname, "../../scripts/build/ui.ts");
  const { stdout } = await promisify(execFile)(bun(), [script], { maxBuffer: 64 << 20 });
  return JSON.parse(stdout) as UiFiles;
}

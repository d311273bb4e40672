/** The page of a program that runs from its sources. In every bundle the finished files stand in for this module (scripts/build/bundles.ts). */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildPage, type PageFiles } from "../ui/build.ts";

export async function builtPage(): Promise<PageFiles> {
  if ("Bun" in globalThis) return await buildPage();
  // The bundler is Bun's.
  const { bun } = await import("../program.mjs");
  const script = join(import.meta.dirname, "../../scripts/build/page.ts");
  const { stdout } = await promisify(execFile)(bun(), [script], { maxBuffer: 64 << 20 });
  return JSON.parse(stdout) as PageFiles;
}

/** Finds out how a checkout's launcher would run lokits. */
import { join, resolve } from "node:path";
import type { Program } from "../../cmd/testing/cluster.ts";

export const THIS_CHECKOUT = resolve(import.meta.dirname, "../..");

/** A stale bundle is rebuilt first, because the sources do not take the same time and memory. */
export async function openCheckout(checkout = THIS_CHECKOUT): Promise<Program> {
  const launcher: typeof import("../../cmd/program.mjs") = await import(
    join(resolve(checkout), "cmd/program.mjs")
  );
  if (launcher.program().endsWith(".ts"))
    Bun.spawnSync(["npm", "run", "prepare"], { cwd: checkout, stderr: "inherit" });
  return {
    command: [launcher.bun(), ...launcher.BUN_FLAGS, launcher.program(), "serve"],
    env: launcher.SERVER_ENGINE,
  };
}

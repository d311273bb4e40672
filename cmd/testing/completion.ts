/** Runs a shell that has loaded the completion script of lokits. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { lokits, program } from "./process.ts";

/** Returns a function that runs a script in `folder`, where `lokits` is the program. */
export async function prepareShell(
  shell: string,
  folder: string,
  env: Record<string, string> = {},
) {
  const launcher = `#!/bin/sh\nexec ${program().join(" ")} "$@"\n`;
  writeFileSync(join(folder, "lokits"), launcher, { mode: 0o755 });
  const { stdout: completion } = await lokits(["completion", shell]);
  return (script: string): { stdout: string; stderr: string } => {
    writeFileSync(join(folder, "script"), completion + script);
    return spawnSync(shell, shell === "bash" ? ["-u", "script"] : ["script"], {
      cwd: folder,
      env: { ...process.env, PATH: `${folder}:${process.env["PATH"]}`, ...env },
      encoding: "utf8",
    });
  };
}

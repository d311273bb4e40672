/** Runs Helm for tests, isolated from the user's Helm settings and Kubernetes clusters. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { TOOLS_DIR } from "./emulator.ts";

const PROGRAM = join(TOOLS_DIR, "helm/bin/helm");

/** The reason to skip tests, or false if Helm is installed. */
export const WITHOUT_HELM = !existsSync(PROGRAM) && "Helm is not installed (.ci/run installs it)";

/**
 * Runs a Helm command with the given chart values, and returns its output. Helm keeps its files in
 * `home`, and uses the cluster in `home/kubeconfig`.
 */
export function runHelm(home: string, args: readonly string[], values?: object): string {
  const { status, stdout, stderr } = spawnSync(PROGRAM, values ? [...args, "--values=-"] : args, {
    input: JSON.stringify(values),
    env: { HOME: home, KUBECONFIG: join(home, "kubeconfig") },
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`helm ${args.join(" ")} failed:\n${stdout}${stderr}`);
  return stdout;
}

/** The limits that Linux control groups put on this process. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

type ReadText = (path: string) => string | undefined;

/** Bytes; infinite without a limit. Above `memory.high` the kernel throttles the process. */
export function cgroupMemory(read: ReadText): number {
  const files = [
    ...folders("", read).flatMap((folder) => [`${folder}/memory.max`, `${folder}/memory.high`]),
    ...folders("memory", read).map((folder) => `${folder}/memory.limit_in_bytes`),
  ];
  // Version 2 writes "max" for no limit, version 1 a number beyond any memory.
  const limits = files.map((file) => Number(read(file)));
  return Math.min(...limits.filter((limit) => Number.isSafeInteger(limit) && limit > 0));
}

/** The cores that this process may use. The runtime misses a version 1 quota inside a container. */
export function cpuLimit(read: ReadText = readIfPresent, cores = availableParallelism()): number {
  const quotas = folders("cpu", read).map(
    (folder) =>
      Number(read(`${folder}/cpu.cfs_quota_us`)) / Number(read(`${folder}/cpu.cfs_period_us`)),
  );
  return Math.min(cores, ...quotas.filter((quota) => quota > 0).map(Math.ceil));
}

/**
 * Returns the directories of this process's group and its ancestors. A container sees its group as
 * the root; a systemd service lies deeper. `controller` is "" for version 2.
 */
function folders(controller: string, read: ReadText): string[] {
  const lines = [...(read("/proc/self/cgroup") ?? "").matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const [, mount = controller, path = ""] =
    lines.find((line) => line[1]!.split(",").includes(controller)) ?? [];
  const names = path.split("/");
  return [...new Set([controller, mount])].flatMap((root) =>
    names.map((_, depth) =>
      ["/sys/fs/cgroup", root, ...names.slice(0, depth + 1)].filter(Boolean).join("/"),
    ),
  );
}

export function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // No such file means no such kind of control group.
    return undefined;
  }
}

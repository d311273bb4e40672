/**
 * Reads the CPU and memory limits that Linux control groups (cgroup v1 and v2) impose on this
 * process.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

type ReadText = (path: string) => string | undefined;

/**
 * Returns the lowest memory limit in bytes, or Infinity if there is none. `memory.high` counts as a
 * limit, because the kernel throttles the process above it.
 */
export function cgroupMemory(read: ReadText): number {
  const files = [
    ...listCgroupFolders("", read).flatMap((folder) => [
      `${folder}/memory.max`,
      `${folder}/memory.high`,
    ]),
    ...listCgroupFolders("memory", read).map((folder) => `${folder}/memory.limit_in_bytes`),
  ];
  // Ignore the values that mean "unlimited": "max" in cgroup v2, and a huge number in v1.
  const limits = files.map((file) => Number(read(file)));
  return Math.min(...limits.filter((limit) => Number.isSafeInteger(limit) && limit > 0));
}

/**
 * Returns the number of cores that this process may use. It applies cgroup v1 quotas, which the
 * runtime overlooks inside a container.
 */
export function cpuLimit(read: ReadText = readIfPresent, cores = availableParallelism()): number {
  const quotas = listCgroupFolders("cpu", read).map(
    (folder) =>
      Number(read(`${folder}/cpu.cfs_quota_us`)) / Number(read(`${folder}/cpu.cfs_period_us`)),
  );
  // The filter drops unlimited quotas (-1) and missing files (NaN).
  return Math.min(cores, ...quotas.filter((quota) => quota > 0).map(Math.ceil));
}

/**
 * Returns the directories of this process's cgroup and all its ancestors, any of which may set a
 * limit. `controller` is a v1 controller such as "cpu", or "" for v2.
 */
function listCgroupFolders(controller: string, read: ReadText): string[] {
  // A line is "ID:controllers:path", such as "4:cpu,cpuacct:/kubepods/pod1" or, in v2, "0::/pod1".
  // The hierarchy is mounted under the name of one controller, or under the whole list.
  const lines = [...(read("/proc/self/cgroup") ?? "").matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const ownLine = lines.find(([, controllers]) => controllers!.split(",").includes(controller));
  const [, controllerList = controller, groupPath = ""] = ownLine ?? [];
  const folders: string[] = [];
  for (const mountName of new Set([controller, controllerList])) {
    const segments = ["/sys/fs/cgroup", mountName];
    for (const segment of groupPath.split("/")) {
      segments.push(segment);
      folders.push(segments.filter(Boolean).join("/"));
    }
  }
  return folders;
}

export function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // The file is absent if the system does not use this cgroup version or controller.
    return undefined;
  }
}

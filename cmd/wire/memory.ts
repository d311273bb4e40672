/** The memory of this process, and its limit: its control group's, its address space's or the machine's memory. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { collectGarbage } from "../../adapters/bun/garbage.ts";
import type { ProcessMemory } from "../../core/ports/process-memory.ts";

/** Control groups of version 2 and 1: the line of /proc/self/cgroup that names ours, their root, and the file with a limit. */
const GROUPS = [
  [/^0::(.*)$/m, "/sys/fs/cgroup", "memory.max"],
  [/^\d+:memory:(.*)$/m, "/sys/fs/cgroup/memory", "memory.limit_in_bytes"],
] as const;

/** Bytes: the least of what the control group, `ulimit -v` and the machine allow. */
export function memoryLimit(
  readText: (path: string) => string | undefined = readOrNothing,
): number {
  const limits = limitFiles(readText("/proc/self/cgroup") ?? "")
    .map((file) => Number(readText(file)?.trim()))
    // Version 2 writes "max" for no limit, version 1 a number beyond any memory.
    .filter((limit) => Number.isSafeInteger(limit) && limit > 0);
  return Math.min(totalmem(), addressSpaceLeft(readText), ...limits);
}

/** Of our group and all above it: a container sees its own as the root, a service of systemd lies below. */
function limitFiles(groups: string): string[] {
  return GROUPS.flatMap(([line, root, file]) => {
    const names = (line.exec(groups)?.[1] ?? "").split("/").filter((name) => name !== "");
    return [...names, file].map((_, depth) => [root, ...names.slice(0, depth), file].join("/"));
  });
}

/** As the process was at its start: what `ulimit -v` bounds is mostly addresses that no memory lies behind. */
export function processMemory(): ProcessMemory {
  return {
    limit: memoryLimit(),
    used: () => process.memoryUsage.rss(),
    collect: collectGarbage,
  };
}

/** What the process has, and what `ulimit -v` lets it have beside the addresses that it took already. */
function addressSpaceLeft(readText: (path: string) => string | undefined): number {
  const bytes = /^Max address space +(\d+)/m.exec(readText("/proc/self/limits") ?? "")?.[1];
  if (bytes === undefined) return Number.POSITIVE_INFINITY;
  const status = readText("/proc/self/status") ?? "";
  const kib = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1]);
  const left = Number(bytes) - 1024 * (kib("VmSize") - kib("VmRSS"));
  return left > 0 ? left : Number.POSITIVE_INFINITY;
}

function readOrNothing(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // No such file means no such kind of control group.
    return undefined;
  }
}

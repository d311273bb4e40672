/** Finds where this process's own output and data are, so that the collector leaves them out. */
import { fstatSync, readFileSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { sep } from "node:path";

/** Docker's default host name is the start of the container's ID. */
export const CONTAINER_HOST_NAME = /^[\da-f]{12}$/;

/** Returns the ID of the container that this process runs in, or its start. */
export function findOwnContainer(): string | undefined {
  const mounts = attempt(() => readFileSync("/proc/self/mountinfo", "utf8")) ?? "";
  const mounted = /containers\/([\da-f]{64})\/\S*hostname \/etc\/hostname /.exec(mounts);
  return mounted?.[1] ?? CONTAINER_HOST_NAME.exec(hostname())?.[0];
}

/**
 * Returns systemd's ID of this run of the service, if the log goes to the journal. A process in a
 * terminal inherits the variables of another service.
 */
export function findOwnInvocation(): string | undefined {
  const { JOURNAL_STREAM, INVOCATION_ID } = process.env;
  return JOURNAL_STREAM === identify(2) ? INVOCATION_ID : undefined;
}

export function createOwnFileTest(dataFolders: readonly string[]): (name: string) => boolean {
  const outputs = [identify(1), identify(2)].filter(Boolean);
  const prefixes = dataFolders.map((path) => (attempt(() => realpathSync(path)) ?? path) + sep);
  return (name) => {
    const path = attempt(() => realpathSync(name)) ?? name;
    return prefixes.some((prefix) => path.startsWith(prefix)) || outputs.includes(identify(path));
  };
}

function identify(file: number | string): string | undefined {
  const stats = attempt(() => (typeof file === "number" ? fstatSync(file) : statSync(file)));
  return stats && `${stats.dev}:${stats.ino}`;
}

/** What cannot be examined is not ours. If it is a log, its reader reports the error. */
function attempt<T>(examine: () => T): T | undefined {
  try {
    return examine();
  } catch {
    return undefined;
  }
}

/**
 * Expands the file names, globs and folders on a command line, as in `lokits query error logs/`,
 * into the list of files to read.
 */
import { lstatSync, readdirSync, realpathSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { UsageError } from "../../terminal/flags.ts";

export interface ExpandedPaths {
  /** The deduplicated paths, in argument order. */
  readonly paths: readonly string[];
  /** Error messages for unreadable folder entries, such as dangling links. */
  readonly errors: readonly string[];
  /** Files found by walking a folder. Unlike explicitly named files, these may be skipped. */
  readonly foundInFolders: ReadonlySet<string>;
  /** Hidden folder entries that may hold logs and were left out. */
  readonly hidden: readonly string[];
}

/** Hidden names that never hold logs, so skipping them is not reported. */
const NOT_LOGS = /^\.(?:git(?:ignore|keep|attributes)?|keep|DS_Store)$/;

/**
 * Expands the patterns. A glob without matches gives a UsageError, which is passed to `onError` or,
 * without that callback, thrown. A missing file stays in the list and is reported when it is
 * opened.
 */
export async function expandPaths(
  patterns: readonly string[],
  onError?: (error: Error) => void,
): Promise<ExpandedPaths> {
  const paths = new Set<string>();
  const foundInFolders = new Set<string>();
  const errors: string[] = [];
  const hidden: string[] = [];
  const named = new Set<string>();
  for (const pattern of patterns) {
    for (const path of (await expandPattern(pattern).catch(onError)) ?? []) {
      named.add(resolve(path));
      if (!isFolder(path)) {
        paths.add(path);
        continue;
      }
      for (const file of walkFolder(path, errors, hidden)) {
        paths.add(file);
        foundInFolders.add(file);
      }
    }
  }
  return {
    paths: deduplicate([...paths], foundInFolders),
    errors,
    foundInFolders,
    hidden: hidden.filter((path) => !named.has(resolve(path))),
  };
}

async function expandPattern(pattern: string): Promise<readonly string[]> {
  // An existing path is taken literally, even if it contains glob characters.
  if (!/[*?[{]/.test(pattern) || exists(pattern)) return [pattern];
  const { GlobScan } = await import("../../../adapters/disk/glob.ts");
  const paths = new GlobScan({ isLikeShell: true }).expand(pattern).sort();
  if (paths.length === 0) throw new UsageError(`no file matches ${pattern}`);
  return paths;
}

/**
 * Yields non-hidden files recursively. Links to folders are not followed, since they may form
 * cycles.
 */
function* walkFolder(folder: string, errors: string[], hidden: string[]): Generator<string> {
  let names: string[];
  try {
    names = readdirSync(folder).sort();
  } catch (error) {
    errors.push(`${folder}: ${describeFileError(error)}`);
    return;
  }
  for (const name of names) {
    const path = join(folder, name);
    if (name.startsWith(".")) {
      if (!NOT_LOGS.test(name)) hidden.push(path);
      continue;
    }
    try {
      const isLink = lstatSync(path).isSymbolicLink();
      const stat = statSync(path);
      if (stat.isFile()) yield path;
      else if (stat.isDirectory() && !isLink) yield* walkFolder(path, errors, hidden);
    } catch (error) {
      errors.push(`${path}: ${describeFileError(error)}`);
    }
  }
}

/**
 * Drops files found in folders that resolve to an already listed file. A folder may contain both a
 * file and symlinks to it, as `/var/log` does for containers.
 */
function deduplicate(paths: readonly string[], foundInFolders: ReadonlySet<string>): string[] {
  const seen = new Set<string>();
  return paths.filter((path) => {
    if (foundInFolders.size === 0) return true;
    const real = exists(path) ? realpathSync(path) : path;
    const isNew = !seen.has(real);
    seen.add(real);
    return isNew || !foundInFolders.has(path);
  });
}

function isFolder(path: string): boolean {
  return exists(path) && statSync(path).isDirectory();
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** Describes a file system error without its code: `permission denied`. */
export function describeFileError(error: unknown): string {
  const code = (error as NodeJS.ErrnoException).code;
  if (code === "ENOENT") return "no such file";
  if (code === "EACCES" || code === "EPERM") return "permission denied";
  if (code === "EISDIR") return "is a folder";
  if (code === "ELOOP") return "too many links";
  return error instanceof Error ? error.message : String(error);
}

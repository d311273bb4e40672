/**
 * Expands globs: `*`, `?`, `[a-z]`, `{a,b}` and `**`. minimatch parses and matches them. The walk is
 * ours, because the agent watches the directories that it lists and reports those that it cannot.
 */
import { type Dirent, readdirSync, readlinkSync } from "node:fs";
import { LRUCache } from "lru-cache";
import { GLOBSTAR, Minimatch, type ParseReturnFiltered as Segment } from "minimatch";
import { tryStat } from "./file-identity.ts";

const GLOB_CHARS = /[*?[{]/;
/** The maximum depth of `**`. */
const MAX_DEPTH = 64;

/** One scan of the file system. Listings are cached, so a new scan is needed to see changes. */
export class GlobScan {
  readonly #listingCache = new Map<string, readonly Dirent[]>();
  readonly #includesPipes: boolean;
  readonly #isLikeShell: boolean;
  /** The broken links and closed directories that may hide matching files, with the reason. */
  readonly unreadable = new Map<string, string>();

  /** As in a shell, `isLikeShell` matches anything that exists, but no hidden name with a wildcard. */
  constructor({ includesPipes = false, isLikeShell = false } = {}) {
    this.#isLikeShell = isLikeShell;
    this.#includesPipes = includesPipes;
  }

  /** The directories that this scan has listed. */
  get folders(): Iterable<string> {
    return this.#listingCache.keys();
  }

  /** Returns distinct file paths. A pattern that names an existing file is taken literally. */
  expand(pattern: string): string[] {
    if (pattern === "") return [];
    if (!GLOB_CHARS.test(pattern) || this.#isFile(pattern)) {
      // The result is unused. Listing records the parent in `folders`, so that it can be watched.
      this.#list(pattern.slice(0, pattern.lastIndexOf("/") + 1) || ".");
      return this.#isFile(pattern) ? [pattern] : [];
    }
    const found = new Set<string>();
    for (const segments of compile(pattern, !this.#isLikeShell).set) {
      if (segments[0] === "") this.#walk("/", segments.slice(1), found, 0);
      else this.#walk(".", segments, found, 0);
    }
    return [...found];
  }

  /**
   * Adds the files below `folder` that match `segments` to `found`. `depth` counts the directory
   * levels that `**` has matched so far.
   */
  #walk(folder: string, segments: readonly Segment[], found: Set<string>, depth: number): void {
    const [segment, ...rest] = segments;
    if (segment === undefined) return;
    const isLast = rest.length === 0;
    if (segment === GLOBSTAR) {
      // First let `**` match no directory. At the end of a pattern, it matches every file here.
      this.#walk(folder, isLast ? compile("*", !this.#isLikeShell).set[0]! : rest, found, depth);
      if (depth >= MAX_DEPTH) return;
      for (const item of this.#list(folder)) {
        // Symbolic links are not followed, because they may form cycles.
        if (item.isDirectory() && !(this.#isLikeShell && item.name.startsWith(".")))
          this.#walk(joinPath(folder, item.name), segments, found, depth + 1);
      }
      return;
    }
    if (typeof segment === "string") {
      const path = joinPath(folder, segment);
      if (!isLast) this.#walk(path, rest, found, depth);
      else if (this.#isFile(path)) found.add(path);
      return;
    }
    for (const item of this.#list(folder)) {
      if (!segment.test(item.name)) continue;
      const path = joinPath(folder, item.name);
      // An entry that is neither a file nor a directory may be a symbolic link to one, so it is
      // tried too.
      if (!isLast) {
        if (!item.isFile()) this.#walk(path, rest, found, depth);
      } else if (this.#isLikeShell || item.isFile() || (!item.isDirectory() && this.#isFile(path)))
        found.add(path);
    }
  }

  #isFile(path: string): boolean {
    const stat = tryStat(path);
    if (stat !== undefined)
      return this.#isLikeShell || stat.isFile() || (this.#includesPipes && stat.isFIFO());
    try {
      const target = readlinkSync(path);
      this.unreadable.set(
        path,
        `it is a link to ${target}, which is missing, closed or not mounted`,
      );
    } catch (error) {
      this.#recordDenied(path, error);
    }
    return false;
  }

  #recordDenied(path: string, error: unknown): void {
    if ((error as NodeJS.ErrnoException).code === "EACCES")
      this.unreadable.set(path, "permission denied");
  }

  #list(folder: string): readonly Dirent[] {
    let items = this.#listingCache.get(folder);
    if (items === undefined) {
      try {
        items = readdirSync(folder, { withFileTypes: true });
      } catch (error) {
        // A directory that does not exist yet is no problem.
        this.#recordDenied(folder, error);
        items = [];
      }
      this.#listingCache.set(folder, items);
    }
    return items;
  }
}

function joinPath(folder: string, name: string): string {
  if (folder === ".") return name;
  return folder.endsWith("/") ? folder + name : `${folder}/${name}`;
}

/** Whether a path would match if it existed. */
export function matchesPattern(pattern: string, path: string): boolean {
  return pattern === path || compile(pattern, true).match(path);
}

const compiled = new LRUCache<string, Minimatch>({ max: 10_000 });

function compile(pattern: string, dot: boolean): Minimatch {
  const key = `${dot} ${pattern}`;
  // Promtail's globs have none of the shell's extensions.
  const options = { dot, noext: true, nonegate: true, nocomment: true, optimizationLevel: 0 };
  if (!compiled.has(key)) compiled.set(key, new Minimatch(pattern, options));
  return compiled.get(key)!;
}

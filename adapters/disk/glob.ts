/**
 * Expands promtail's globs: `*`, `?`, `[a-z]`, `{a,b}` and `**`. Each directory is listed once per
 * scan, however many patterns cover it.
 */
import { type Dirent, readdirSync, readlinkSync } from "node:fs";
import { tryStat } from "./file-identity.ts";

const GLOB_CHARS = /[*?[{]/;
/** The maximum depth of `**`. */
const MAX_DEPTH = 64;

/** One scan of the file system. Listings are cached, so a new scan is needed to see changes. */
export class GlobScan {
  readonly #listingCache = new Map<string, readonly Dirent[]>();
  readonly #includesPipes: boolean;
  /** The broken links and closed directories that may hide matching files, with the reason. */
  readonly unreadable = new Map<string, string>();

  constructor({ includesPipes = false } = {}) {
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
    for (const expanded of expandBraces(pattern)) {
      const segments = expanded.split("/");
      if (segments[0] === "") this.#walk("/", segments.slice(1), found, 0);
      else this.#walk(".", segments, found, 0);
    }
    return [...found];
  }

  /**
   * Adds the files below `folder` that match `segments` to `found`. `depth` counts the directory
   * levels that `**` has matched so far.
   */
  #walk(folder: string, segments: readonly string[], found: Set<string>, depth: number): void {
    const [segment, ...rest] = segments;
    if (segment === undefined) return;
    const isLast = rest.length === 0;
    if (segment === "**") {
      // First let `**` match no directory. At the end of a pattern, it matches every file here.
      this.#walk(folder, isLast ? ["*"] : rest, found, depth);
      if (depth >= MAX_DEPTH) return;
      for (const item of this.#list(folder)) {
        // Symbolic links are not followed, because they may form cycles.
        if (item.isDirectory()) this.#walk(joinPath(folder, item.name), segments, found, depth + 1);
      }
      return;
    }
    if (!GLOB_CHARS.test(segment)) {
      const path = joinPath(folder, segment);
      if (!isLast) this.#walk(path, rest, found, depth);
      else if (this.#isFile(path)) found.add(path);
      return;
    }
    const name = compileSegment(segment);
    for (const item of this.#list(folder)) {
      if (!name.test(item.name)) continue;
      const path = joinPath(folder, item.name);
      // An entry that is neither a file nor a directory may be a symbolic link to one, so it is
      // tried too.
      if (!isLast) {
        if (!item.isFile()) this.#walk(path, rest, found, depth);
      } else if (item.isFile() || (!item.isDirectory() && this.#isFile(path))) found.add(path);
    }
  }

  #isFile(path: string): boolean {
    const stat = tryStat(path);
    if (stat !== undefined) return stat.isFile() || (this.#includesPipes && stat.isFIFO());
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
  const matches = ([segment, ...rest]: readonly string[], names: readonly string[]): boolean => {
    if (segment === undefined || names.length === 0)
      return segment === undefined && names.length === 0;
    if (segment === "**")
      return rest.length === 0 || names.some((_, offset) => matches(rest, names.slice(offset)));
    return compileSegment(segment).test(names[0]!) && matches(rest, names.slice(1));
  };
  return (
    pattern === path ||
    expandBraces(pattern).some((expanded) => matches(expanded.split("/"), path.split("/")))
  );
}

/** Expands brace alternatives: `a{b,c}d` becomes `abd` and `acd`. */
function expandBraces(pattern: string): string[] {
  const open = pattern.indexOf("{");
  if (open < 0) return [pattern];
  let depth = 0;
  // The offsets of the opening brace, its top-level commas and the closing brace.
  const separators = [open];
  for (let offset = open; offset < pattern.length; offset++) {
    if (pattern[offset] === "{") depth++;
    else if (pattern[offset] === "," && depth === 1) separators.push(offset);
    else if (pattern[offset] === "}" && --depth === 0) {
      separators.push(offset);
      const before = pattern.slice(0, open);
      const after = pattern.slice(offset + 1);
      return separators
        .slice(1)
        .flatMap((end, index) =>
          expandBraces(before + pattern.slice(separators[index]! + 1, end) + after),
        );
    }
  }
  return [pattern];
}

const OPTIONALLY_ESCAPED_CHAR = /\\?[\s\S]/g;
/** Captures the negation (`!` or `^`), if any, and the characters of the class. */
const ESCAPED_CHAR_CLASS = /\\\[(!|\\\^)?((?:[^\\\]]|\\[^\]])+)\\\]/g;

const REGEX_CACHE = new Map<string, RegExp>();
const MAX_REGEX_CACHE = 10_000;

/** Compiles one path segment of a glob, such as `*.log`, to a regular expression. */
function compileSegment(segment: string): RegExp {
  let regex = REGEX_CACHE.get(segment);
  if (regex === undefined) {
    // Collapse consecutive stars. They match the same names as one star, but cause backtracking.
    const glob = segment.replace(/\*+/g, "*");
    // Escape every character first, and then turn escaped `\[a-z\]` back into a character class.
    const escaped = glob.replace(OPTIONALLY_ESCAPED_CHAR, translateChar);
    regex = new RegExp(`^${escaped.replace(ESCAPED_CHAR_CLASS, formatCharClass)}$`, "su");
    if (REGEX_CACHE.size >= MAX_REGEX_CACHE) REGEX_CACHE.clear();
    REGEX_CACHE.set(segment, regex);
  }
  return regex;
}

function translateChar(char: string): string {
  if (char === "*") return "[^/]*";
  if (char === "?") return "[^/]";
  const isEscaped = char.length === 2;
  if (isEscaped) return `\\u{${char.charCodeAt(1).toString(16)}}`;
  return char.replace(/[\\^$.+()[\]{}|/]/, "\\$&");
}

function formatCharClass(_: string, negation: string | undefined, inside: string): string {
  return `[${negation === undefined ? "" : "^"}${inside}]`;
}

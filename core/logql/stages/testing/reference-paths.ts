/**
 * Simple reference implementations of `json a="b.c[0]"` and `logfmt a="b"` for tests. Unlike the
 * real stages, they look up one path at a time.
 */
import type { Extraction } from "../../syntax/ast-stages.ts";
import { parseJsonPath, parseLogfmtKey } from "../path-parser.ts";
import {
  clean,
  type ParseFailure,
  sanitizeSegment,
  scanValue,
  stringEnd,
  unescapeJson,
} from "./reference-parsers.ts";

export interface FoundValue {
  readonly value: string | undefined;
  /** The offset of the value, even if it is malformed. */
  readonly at: number | undefined;
  readonly errors: readonly { readonly at: number; readonly details: string }[];
}

/** Finds the value at a path, skipping everything else without validation. */
export function findPath(line: string, path: string): FoundValue {
  const errors: { at: number; details: string }[] = [];
  let found: { value: string; at: number } | undefined;

  const fail = (at: number, details: string): string => {
    errors.push({ at, details });
    return "";
  };
  const skipValue = (at: number): number => {
    if (!'"{['.includes(line[at]!)) return at;
    try {
      return scanValue(line, at)[1];
    } catch {
      return line.length;
    }
  };
  const skipSpace = (at: number): number => {
    while (at < line.length && " \n\r\t".includes(line[at]!)) at++;
    return at;
  };
  const read = (at: number): string => {
    try {
      const [kind, end] = scanValue(line, at);
      const raw = line.slice(at, end);
      if (kind === "string") return clean(unescapeJson(raw.slice(1, -1)));
      if (kind === "null") return "";
      return clean(kind === "array" ? unescapeJson(raw) : raw);
    } catch (error) {
      return fail(at, (error as ParseFailure).message);
    }
  };
  /**
   * Descends into the value at `at`, or captures it if no path steps remain. Returns the next
   * offset.
   */
  const visit = (at: number, steps: readonly (string | number)[]): number => {
    if (at >= line.length) {
      if (steps.length === 0 && found === undefined) fail(at, "Malformed JSON error");
      return at;
    }
    if (steps.length === 0) {
      found ??= { value: read(at), at };
      return skipValue(at);
    }
    if (line[at] === "{" && typeof steps[0] === "string") return visitMembers(at + 1, steps);
    if (line[at] === "[" && typeof steps[0] === "number") return visitElements(at, steps);
    return skipValue(at);
  };
  const visitMembers = (start: number, [step, ...rest]: readonly (string | number)[]): number => {
    let at = start;
    while (at < line.length && found === undefined) {
      if (line[at] === "}") return at + 1;
      if (line[at] !== '"') {
        at = "{[".includes(line[at]!) ? skipValue(at) : at + 1;
        continue;
      }
      const end = stringEnd(line, at);
      if (end < 0) return line.length;
      const key = unescapeJson(line.slice(at + 1, end));
      at = skipSpace(end + 1);
      if (line[at] !== ":") continue;
      at = skipSpace(at + 1);
      at = key === step ? visit(at, rest) : at < line.length ? skipValue(at) : at;
    }
    return at;
  };
  const visitElements = (open: number, [step, ...rest]: readonly (string | number)[]): number => {
    let at = skipSpace(open + 1);
    for (let index = 0; at < line.length && found === undefined; index++) {
      if (line[at] === "]") return at + 1;
      let next = at;
      if (index !== step) next = skipValue(at);
      else if (rest.length === 0 && !isReadable(line, at)) return skipValue(open);
      else next = visit(at, rest);
      if (next === at) while (next < line.length && !` \n\r\t,}]`.includes(line[next]!)) next++;
      at = skipSpace(next);
      if (line[at] === "]") return at + 1;
      if (line[at] !== ",") return line.length;
      at = skipSpace(at + 1);
    }
    return at;
  };
  visit(0, parseJsonPath(path));
  return { value: found?.value, at: found?.at, errors };
}

function isReadable(line: string, at: number): boolean {
  try {
    scanValue(line, at);
    return true;
  } catch {
    return false;
  }
}

/** Maps each key to its label. The last expression for a key wins. */
export function logfmtNames(extractions: readonly Extraction[]): Map<string, string> {
  return new Map([
    ...extractions.map(({ name }) => [name, name] as const),
    ...extractions.map(
      ({ name, path }) => [sanitizeSegment(parseLogfmtKey(path), true), name] as const,
    ),
  ]);
}

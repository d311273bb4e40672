/**
 * Simple reference implementations of `json a="b.c[0]"` and `logfmt a="b"` for tests. Unlike the
 * real stages, they look up one path at a time.
 */
import type { Extraction } from "../../syntax/ast-stages.ts";
import { parseJsonPath, parseLogfmtKey } from "../path-parser.ts";
import {
  type ParseFailure,
  sanitizeSegment,
  sanitizeValue,
  scanValue,
  stringEnd,
  unescapeJson,
} from "./reference-parsers.ts";

export interface FoundValue {
  readonly value: string | undefined;
  /** The offset of the value, even if it is malformed. */
  readonly offset: number | undefined;
  readonly errors: readonly { readonly offset: number; readonly details: string }[];
}

/** Finds the value at a path, skipping everything else without validation. */
export function findPath(line: string, path: string): FoundValue {
  const errors: { offset: number; details: string }[] = [];
  let found: { value: string; offset: number } | undefined;

  const fail = (offset: number, details: string): string => {
    errors.push({ offset, details });
    return "";
  };
  // Skips a string, object or array. For any other value, it returns `offset` unchanged.
  const skipValue = (offset: number): number => {
    if (!'"{['.includes(line[offset]!)) return offset;
    try {
      return scanValue(line, offset)[1];
    } catch {
      return line.length;
    }
  };
  const skipSpace = (offset: number): number => {
    while (offset < line.length && " \n\r\t".includes(line[offset]!)) offset++;
    return offset;
  };
  const read = (offset: number): string => {
    try {
      const [kind, end] = scanValue(line, offset);
      const raw = line.slice(offset, end);
      if (kind === "string") return sanitizeValue(unescapeJson(raw.slice(1, -1)));
      if (kind === "null") return "";
      return sanitizeValue(kind === "array" ? unescapeJson(raw) : raw);
    } catch (error) {
      return fail(offset, (error as ParseFailure).message);
    }
  };
  /**
   * Descends into the value at `offset`, or captures it if no path steps remain. Returns the next
   * offset.
   */
  const visit = (offset: number, steps: readonly (string | number)[]): number => {
    if (offset >= line.length) {
      if (steps.length === 0 && found === undefined) fail(offset, "Malformed JSON error");
      return offset;
    }
    if (steps.length === 0) {
      found ??= { value: read(offset), offset };
      return skipValue(offset);
    }
    if (line[offset] === "{" && typeof steps[0] === "string")
      return visitMembers(offset + 1, steps);
    if (line[offset] === "[" && typeof steps[0] === "number") return visitElements(offset, steps);
    return skipValue(offset);
  };
  const visitMembers = (start: number, [step, ...rest]: readonly (string | number)[]): number => {
    let offset = start;
    while (offset < line.length && found === undefined) {
      if (line[offset] === "}") return offset + 1;
      if (line[offset] !== '"') {
        offset = "{[".includes(line[offset]!) ? skipValue(offset) : offset + 1;
        continue;
      }
      const end = stringEnd(line, offset);
      if (end < 0) return line.length;
      const key = unescapeJson(line.slice(offset + 1, end));
      offset = skipSpace(end + 1);
      if (line[offset] !== ":") continue;
      offset = skipSpace(offset + 1);
      if (key === step) offset = visit(offset, rest);
      else if (offset < line.length) offset = skipValue(offset);
    }
    return offset;
  };
  const visitElements = (open: number, [step, ...rest]: readonly (string | number)[]): number => {
    let offset = skipSpace(open + 1);
    for (let index = 0; offset < line.length && found === undefined; index++) {
      if (line[offset] === "]") return offset + 1;
      let next = offset;
      if (index !== step) next = skipValue(offset);
      else if (rest.length === 0 && !isReadable(line, offset)) return skipValue(open);
      else next = visit(offset, rest);
      // A number or keyword was not skipped above, so advance to its end.
      if (next === offset) while (next < line.length && !` \n\r\t,}]`.includes(line[next]!)) next++;
      offset = skipSpace(next);
      if (line[offset] === "]") return offset + 1;
      if (line[offset] !== ",") return line.length;
      offset = skipSpace(offset + 1);
    }
    return offset;
  };
  visit(0, parseJsonPath(path));
  return { value: found?.value, offset: found?.offset, errors };
}

function isReadable(line: string, offset: number): boolean {
  try {
    scanValue(line, offset);
    return true;
  } catch {
    return false;
  }
}

/** Maps each key to its label. The last expression for a key wins. */
export function mapLogfmtKeysToLabels(extractions: readonly Extraction[]): Map<string, string> {
  return new Map([
    ...extractions.map(({ name }) => [name, name] as const),
    ...extractions.map(
      ({ name, path }) => [sanitizeSegment(parseLogfmtKey(path), true), name] as const,
    ),
  ]);
}

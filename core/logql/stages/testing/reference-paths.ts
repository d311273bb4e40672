/** Expressions of `json a="b.c[0]"` and `logfmt a="b"` for the reference: one path at a time. */
import type { Extraction } from "../../syntax/ast-stages.ts";
import { parseJsonPath, parseLogfmtKey } from "../paths.ts";
import {
  clean,
  type Failure,
  segment,
  stringEnd,
  unescaped,
  valueAt,
} from "./reference-parsers.ts";

export interface FoundValue {
  readonly value: string | undefined;
  /** Where the value was, found or not readable. */
  readonly at: number | undefined;
  readonly errors: readonly { readonly at: number; readonly details: string }[];
}

/** What stands at the path, looked for leniently: whatever is not on the way is passed over. */
export function findPath(line: string, path: string): FoundValue {
  const errors: { at: number; details: string }[] = [];
  let found: { value: string; at: number } | undefined;

  const fail = (at: number, details: string): string => {
    errors.push({ at, details });
    return "";
  };
  const past = (at: number): number => {
    if (!'"{['.includes(line[at]!)) return at;
    try {
      return valueAt(line, at)[1];
    } catch {
      return line.length;
    }
  };
  const space = (at: number): number => {
    while (at < line.length && " \n\r\t".includes(line[at]!)) at++;
    return at;
  };
  const read = (at: number): string => {
    try {
      const [kind, end] = valueAt(line, at);
      const raw = line.slice(at, end);
      if (kind === "string") return clean(unescaped(raw.slice(1, -1)));
      if (kind === "null") return "";
      return clean(kind === "array" ? unescaped(raw) : raw);
    } catch (error) {
      return fail(at, (error as Failure).message);
    }
  };
  /** Goes into the value at `at`, or takes it. */
  const look = (at: number, steps: readonly (string | number)[]): number => {
    if (at >= line.length) {
      if (steps.length === 0 && found === undefined) fail(at, "Malformed JSON error");
      return at;
    }
    if (steps.length === 0) {
      found ??= { value: read(at), at };
      return past(at);
    }
    if (line[at] === "{" && typeof steps[0] === "string") return members(at + 1, steps);
    if (line[at] === "[" && typeof steps[0] === "number") return elements(at, steps);
    return past(at);
  };
  const members = (start: number, [step, ...rest]: readonly (string | number)[]): number => {
    let at = start;
    while (at < line.length && found === undefined) {
      if (line[at] === "}") return at + 1;
      if (line[at] !== '"') {
        at = "{[".includes(line[at]!) ? past(at) : at + 1;
        continue;
      }
      const end = stringEnd(line, at);
      if (end < 0) return line.length;
      const key = unescaped(line.slice(at + 1, end));
      at = space(end + 1);
      if (line[at] !== ":") continue;
      at = space(at + 1);
      at = key === step ? look(at, rest) : at < line.length ? past(at) : at;
    }
    return at;
  };
  const elements = (open: number, [step, ...rest]: readonly (string | number)[]): number => {
    let at = space(open + 1);
    for (let index = 0; at < line.length && found === undefined; index++) {
      if (line[at] === "]") return at + 1;
      let next = at;
      if (index !== step) next = past(at);
      else if (rest.length === 0 && !isReadable(line, at)) return past(open);
      else next = look(at, rest);
      if (next === at) while (next < line.length && !` \n\r\t,}]`.includes(line[next]!)) next++;
      at = space(next);
      if (line[at] === "]") return at + 1;
      if (line[at] !== ",") return line.length;
      at = space(at + 1);
    }
    return at;
  };
  look(0, parseJsonPath(path));
  return { value: found?.value, at: found?.at, errors };
}

function isReadable(line: string, at: number): boolean {
  try {
    valueAt(line, at);
    return true;
  } catch {
    return false;
  }
}

/** By key of a line, the label that gets its value: the last expression that names it. */
export function logfmtNames(extractions: readonly Extraction[]): Map<string, string> {
  return new Map([
    ...extractions.map(({ name }) => [name, name] as const),
    ...extractions.map(({ name, path }) => [segment(parseLogfmtKey(path), true), name] as const),
  ]);
}

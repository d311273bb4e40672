/**
 * Locates the mistake in an invalid query and suggests a fix. The error text stays Loki's; the
 * command line prints this advice with it.
 */
import { type Advice, diagnoseQuery } from "./diagnosis.ts";
import { ParseError } from "./errors.ts";
import { parseQuery } from "./parse.ts";

/** `message` is the local or server error. Returns undefined if the mistake cannot be located. */
export function getQueryAdvice(query: string, message: string): Advice | undefined {
  // Queries over files or standard input may omit the selector, so add a placeholder.
  const selector = /^\s*[|!]/.test(query) ? '{a="b"} ' : "";
  const text = selector + query;
  const found = diagnoseQuery(text, findParseError(text) ?? { message, offset: undefined });
  if (found === undefined) return undefined;
  const toQueryOffset = (offset: number) => Math.max(0, offset - selector.length);
  return { ...found, start: toQueryOffset(found.start), end: toQueryOffset(found.end) };
}

/** Returns undefined if the query parses, which means that a stage failed to compile. */
function findParseError(text: string): ParseError | undefined {
  try {
    parseQuery(text, { approxTopk: true });
    return undefined;
  } catch (error) {
    if (error instanceof ParseError) return error;
    throw error;
  }
}

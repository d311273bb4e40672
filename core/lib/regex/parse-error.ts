/** Syntax errors of regular expressions, with the same messages as Go's regexp/syntax. */
import { BadRequest } from "../../model/errors.ts";

export type Reason =
  | "missing closing )"
  | "unexpected )"
  | "missing closing ]"
  | "missing argument to repetition operator"
  | "invalid repeat count"
  | "invalid nested repetition operator"
  | "invalid escape sequence"
  | "invalid character class range"
  | "invalid or unsupported Perl syntax"
  | "invalid named capture"
  | "trailing backslash at end of expression"
  | "expression nests too deeply"
  | "expression too large";

/** Creates a syntax error that quotes the offending fragment of the pattern. */
export function regexError(reason: Reason, fragment: string): BadRequest {
  return new BadRequest(`error parsing regexp: ${reason}: \`${fragment}\``);
}

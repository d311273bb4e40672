/** Compiles the JMESPath expressions with which the agent's `json` stage selects values. */
// The library of JMESPath's own author: https://github.com/jmespath/jmespath.js.
import jmespath from "jmespath";
import { GoError } from "../../lib/go/go-error.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

/** Evaluates a compiled expression. Returns undefined or null if nothing matches. */
export type Search = (object: JsonObject) => unknown;

const PLAIN_KEY = /^[A-Za-z_]\w*$/;

/** Throws GoError if the expression is invalid. */
export function compileSearch(expression: string): Search {
  // Fast path for a plain key.
  if (PLAIN_KEY.test(expression)) {
    return (object) => (Object.hasOwn(object, expression) ? object[expression] : undefined);
  }
  try {
    jmespath.compile(expression);
  } catch (error) {
    throw new GoError(`could not compile JMES expression: ${toGoMessage(error, expression)}`);
  }
  return (object) => {
    try {
      const result = jmespath.search(object, expression) as unknown;
      // Methods inherited from Object.prototype are not part of the JSON.
      return typeof result === "function" ? undefined : result;
    } catch {
      return undefined;
    }
  };
}

/** Rewrites an error in the wording of Go's JMESPath library. */
function toGoMessage(error: unknown, expression: string): string {
  const message = error instanceof Error ? error.message : String(error);
  const [, expected, got] = /^Expected (\w+), got: (\w+)$/.exec(message) ?? [];
  if (got !== undefined) return `SyntaxError: Expected t${expected}, received: t${got}`;
  const quoted = JSON.stringify(expression);
  return `SyntaxError: ${message} in ${quoted}; for a key of that name write '${quoted}'`;
}

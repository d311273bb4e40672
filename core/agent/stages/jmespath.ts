/** Expressions that find something in JSON. */
// The library of JMESPath's own author: https://github.com/jmespath/jmespath.js.
import jmespath from "jmespath";
import { GoError } from "../../golang/go-error.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

/** undefined where it finds nothing. */
export type Search = (object: JsonObject) => unknown;

const NAME = /^[A-Za-z_]\w*$/;

/** Throws GoError when the text is no expression. */
export function compileSearch(expression: string): Search {
  // Fast path: a name.
  if (NAME.test(expression)) {
    return (object) => (Object.hasOwn(object, expression) ? object[expression] : undefined);
  }
  try {
    jmespath.compile(expression);
  } catch (error) {
    throw new GoError(`could not compile JMES expression: ${inGoWords(error, expression)}`);
  }
  return (object) => {
    try {
      const found = jmespath.search(object, expression) as unknown;
      // What every object of JavaScript has is no part of the JSON.
      return typeof found === "function" ? undefined : found;
    } catch {
      return undefined;
    }
  };
}

/** The library for Go says the same with other names. */
function inGoWords(error: unknown, expression: string): string {
  const message = error instanceof Error ? error.message : String(error);
  const [, wanted, got] = /^Expected (\w+), got: (\w+)$/.exec(message) ?? [];
  if (got !== undefined) return `SyntaxError: Expected t${wanted}, received: t${got}`;
  const quoted = JSON.stringify(expression);
  return `SyntaxError: ${message} in ${quoted}; for a key of that name write '${quoted}'`;
}

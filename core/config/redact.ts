/** Removes credentials from external text before it reaches a log or a response. */
import { maskParameters } from "./mask.ts";

/** The parameter names under which URLs and object store errors carry secrets. */
const SECRETS =
  /((?:signature|credential|security-token|secret[\w-]*|password|passwd|access[_-]?key[\w-]*)["']?\s*[=:]\s*["']?)[^\s&"',;]+/gi;

/** Masks passwords, keys and signatures in a text such as an object store URL. */
export function redact(text: string): string {
  // The three replacements mask `//user:password@`, named secrets, and authorization tokens.
  return maskParameters(text)
    .replace(/(\/\/)[^/\s@]*@/g, "$1***@")
    .replace(SECRETS, "$1***")
    .replace(/\b(Bearer|Basic)\s+\S+/g, "$1 ***");
}

/** Texts that came from elsewhere, without what lets somebody in: for the log, and for answers. */
import { maskParameters } from "../../config/mask.ts";

/** Names under which URLs and messages of stores carry what nobody else may see. */
const SECRETS =
  /((?:signature|credential|security-token|secret[\w-]*|password|passwd|access[_-]?key[\w-]*)["']?\s*[=:]\s*["']?)[^\s&"',;]+/gi;

/** Takes passwords, keys and signatures out of a text that came from elsewhere, such as a URL of a store. */
export function redact(text: string): string {
  return maskParameters(text)
    .replace(/(\/\/)[^/\s@]*@/g, "$1***@")
    .replace(SECRETS, "$1***")
    .replace(/\b(Bearer|Basic)\s+\S+/g, "$1 ***");
}

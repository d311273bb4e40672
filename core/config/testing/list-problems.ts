import type { ConfigError } from "../config-error.ts";
import { EXPAND_HINT } from "../expand.ts";

/** Returns the problems in an error's message, without its introduction and its general advice. */
export function listProblems({ message }: ConfigError): string[] {
  return message
    .replace(/^failed parsing config: (\S+: yaml: (unmarshal errors:\n)?)?/, "")
    .replace(EXPAND_HINT, "")
    .replace(/ \(column \d+\)$|\nRun with .*$/, "")
    .split("\n")
    .map((line) => line.trimStart());
}

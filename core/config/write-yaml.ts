/** Writes YAML. The package is slow to load, so a server imports this file only when it is needed. */
import { stringify } from "yaml";
import type { Value } from "./value.ts";

/** Loki and Promtail read YAML 1.1, in which more strings need quotes than in 1.2. */
export function writeYaml(value: Value | Record<string, unknown>): string {
  return stringify(value, {
    compat: "yaml-1.1",
    aliasDuplicateObjects: false,
    blockQuote: false,
    doubleQuotedAsJSON: true,
    lineWidth: 0,
    singleQuote: false,
  });
}

/** `runtime_config`: the file of per-tenant overrides. */
import type { KeyDefinition } from "../key-definition.ts";

export const RUNTIME: readonly KeyDefinition[] = [
  ["period", "duration", "10s", "runtime-config.reload-period"],
  ["file", "string", "", "runtime-config.file"],
];

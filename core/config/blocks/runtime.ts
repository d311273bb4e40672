/** Declares the settings of `runtime_config`, which names the file of per-tenant overrides. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const RUNTIME: readonly KeyDefinition[] = [
  setting("period", "duration", {
    default: "10s",
    flag: "runtime-config.reload-period",
    description: "How often the overrides file is reloaded",
  }),
  setting("file", "string", {
    flag: "runtime-config.file",
    description: "File with per-tenant limits under `overrides`, reloaded while the server runs",
  }),
];

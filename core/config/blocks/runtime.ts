/** `runtime_config`: the file of per-tenant overrides. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const RUNTIME: readonly KeyDefinition[] = [
  setting("period", "duration", "10s", "runtime-config.reload-period", {
    description: "How often that file is reloaded",
  }),
  setting("file", "string", "", "runtime-config.file", {
    description: "File with per-tenant limits under `overrides`, reloaded while the server runs",
  }),
];

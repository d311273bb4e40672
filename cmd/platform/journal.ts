/** This program's own log: lines on stderr, with Loki's keys. */

import type { Journal, Level } from "../../core/ports/logger.ts";
import { createLogger } from "../../core/server/telemetry/logger.ts";
import { runtime } from "./runtime.ts";

export function stderrJournal(
  level: Level = "info",
  format: "logfmt" | "json" = "logfmt",
): Journal {
  return createLogger({
    clock: runtime.clock,
    level,
    format,
    write: (line) => process.stderr.write(`${line}\n`),
  });
}

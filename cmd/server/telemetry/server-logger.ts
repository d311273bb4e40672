/** Creates the server's logger and logs the configuration warnings. */
import { describeMissingDrilldownFeatures } from "../../../core/config/compatibility.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { createLogger, type LineLogger } from "../../../core/server/telemetry/logger.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";

export function openLogger(settings: AppSettings, meter: Meter): LineLogger {
  const { loaded, logLevel: level, logFormat: format, warnings } = settings;
  const { clock } = runtime;
  const write = (line: string) => process.stderr.write(`${line}\n`);
  const logger = createLogger({ clock, level, format, write, meter, callers: true });
  for (const warning of warnings) logger.log("warn", warning);
  // Tell the operator if settings that Grafana's Logs Drilldown app needs are turned off.
  const drilldownHint = describeMissingDrilldownFeatures(loaded.config, loaded.isSet);
  if (drilldownHint !== undefined) logger.log("info", drilldownHint);
  return logger;
}

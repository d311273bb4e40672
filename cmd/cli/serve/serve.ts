/**
 * `lokits serve`: starts the server and shuts it down gracefully on a signal. It accepts Loki's
 * flags, so its arguments are parsed by the configuration loader instead of the CLI's flag parser.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { defineCommand } from "citty";
import { ConfigError } from "../../../core/config/config-error.ts";
import { SUPPORTED_TARGETS, targetProblem, targetsPage } from "../../../core/config/targets.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { onStop } from "../../platform/stop-signals.ts";
import { type App, startApp } from "../../server/app.ts";
import { startGateway } from "../../server/cluster/gateway.ts";
import { type AppSettings, loadSettings, type VerifyOnlySettings } from "../../server/config.ts";
import { findStartProblems } from "../../server/verify-config.ts";
import { print } from "../../terminal/output.ts";
import { logOwnerLink, printBanner } from "./banner.ts";

export const command = defineCommand({
  meta: {
    name: "serve",
    description: `Run the server: ingestion, queries and the web UI

A configuration file without schema_config extends the default server. Loki's files and flags work
unchanged; -help lists the flag of every setting.

Examples:
  lokits serve --collect docker --collect '/var/log/nginx/*.log'
  lokits serve --data-dir /srv/logs --listen 0.0.0.0:3100 --retention 30d
  lokits serve --store 's3://logs?region=eu-west-1'
  lokits serve --store s3://logs --join logs-1,logs-2,logs-3 --secret-file cluster.secret
  lokits serve -config.file=/etc/loki/config.yaml -config.expand-env
  lokits serve -config.file=/etc/loki/config.yaml --read-only --listen 3200
  lokits serve -config.file=/etc/loki/config.yaml -verify-config`,
  },
  run: ({ rawArgs }) => serve(rawArgs),
});

/**
 * Runs the server until it is asked to stop, and returns the exit code. If `onStart` is given, it
 * is called instead of printing the banner.
 */
export async function serve(
  rawArgs: readonly string[],
  onStart?: (url: string) => Promise<void>,
): Promise<number> {
  // The log pipe may be closed, which must not prevent a graceful shutdown.
  process.stderr.on("error", () => {});
  const settings = await loadSettings(rawArgs).catch(reportConfigError);
  // A number is the exit code of an error that has already been reported.
  if (typeof settings === "number") return settings;
  const { healthUrl } = settings.loaded;
  if (healthUrl !== undefined)
    return (await import("./health.ts")).checkHealth(settings, healthUrl);
  if (settings.verifyOnly) return verifyConfig(settings);
  const targetError = targetProblem(settings.target);
  if (targetError !== undefined) return reportFailure(new Error(targetError), settings.logFormat);
  const started = performance.now();
  const isGateway = settings.target.includes("gateway");
  const start = isGateway ? startGateway : startServer;
  const app = await start(settings).catch((error) => reportFailure(error, settings.logFormat));
  if (typeof app === "number") return app;
  // Install the handlers before announcing the start, since a supervisor may signal immediately.
  const stopRequested = waitForStopRequest(app);
  if (onStart !== undefined) {
    await onStart(app.url).catch(async (error) => {
      await app.stop();
      throw error;
    });
  } else if (settings.zeroConfig && !isGateway && settings.logFormat !== "json")
    printBanner(app, settings);
  else logOwnerLink(app, settings);
  app.logger.log("info", "lokits started", {
    url: app.url,
    startup_ms: Math.round(performance.now() - started),
  });
  await stopRequested;
  app.logger.log("info", "stopping", { delay_ms: settings.shutdownDelayMs });
  // From now on, /ready fails, but requests are still served.
  app.leave();
  // Give load balancers time to see /ready fail and route requests elsewhere.
  if (settings.shutdownDelayMs > 0) await sleep(settings.shutdownDelayMs);
  try {
    await app.stop();
  } catch (error) {
    // Unflushed data is in the WAL, and the next start replays it.
    app.logger.log("error", "lokits stopped, but the shutdown was incomplete", {
      err: error,
    });
    return exitSoon(1);
  }
  app.logger.log("info", "lokits stopped");
  return exitSoon(0);
}

/** Loads the agent's code only for a server that collects. */
async function startServer(settings: AppSettings): Promise<App> {
  if (settings.loaded.config.list("collect.sources").length === 0) return await startApp(settings);
  const { startCollector } = await import("../../agent/collect/collector.ts");
  return await startApp(settings, startCollector);
}

/** Forces an exit shortly, so that hung connections cannot keep the process alive. */
function exitSoon(code: number): number {
  setTimeout(() => process.exit(code), 200).unref();
  return code;
}

/** Reports the error as Loki does. Returns exit code 2 for a flag and 1 otherwise. */
function reportConfigError(error: unknown): number {
  if (!(error instanceof ConfigError)) return reportFailure(error);
  if (error.kind === "values") {
    stderrLogger().log("error", "validating config", { err: error.message });
  } else console.error(error.message);
  return error.kind === "flag" ? 2 : 1;
}

/**
 * Logs a fatal error and returns exit code 1. It uses the logger because log collectors expect a
 * level on every line.
 */
function reportFailure(error: unknown, format?: "logfmt" | "json"): number {
  stderrLogger("error", format).log("error", "error running lokits", {
    err: error instanceof Error ? error.message : String(error),
  });
  return 1;
}

async function verifyConfig(settings: VerifyOnlySettings): Promise<number> {
  const { loaded, warnings, limits, logFormat } = settings;
  const logger = stderrLogger("info", logFormat);
  if (loaded.listTargets) {
    for (const warning of warnings) logger.log("warn", warning);
    await print([targetsPage({ legacy: loaded.config.bool("legacy_read_target") })]);
    console.error(`supported targets: ${SUPPORTED_TARGETS.join(", ")}`);
    return 0;
  }
  const { errors, missing } = await findStartProblems(settings);
  for (const warning of [...warnings, ...limits.overrides.warnings]) logger.log("warn", warning);
  // Missing files only cause warnings, because they may exist where the server runs.
  for (const problem of missing) logger.log("warn", `a start would fail: ${problem}`);
  for (const problem of errors) logger.log("error", `a start would fail: ${problem}`);
  if (errors.length > 0) return 1;
  logger.log("info", "config is valid");
  return 0;
}

async function waitForStopRequest(app: App): Promise<void> {
  await new Promise<void>((resolve) => {
    // As in Loki, SIGHUP stops the server. It is not needed for reloading, which happens
    // automatically.
    onStop(["SIGINT", "SIGTERM", "SIGHUP"], resolve);
    void app.stopRequested.then(resolve);
  });
}

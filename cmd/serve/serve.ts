/** `lokits serve`: the daemon. Its flags are Loki's own, so they are read by the configuration, not by citty. */

import { setTimeout as sleep } from "node:timers/promises";
import { defineCommand } from "citty";
import { ConfigError } from "../../core/config/config-error.ts";
import { STARTED, targetProblem, targetsPage } from "../../core/config/targets.ts";
import { print } from "../common/output.ts";
import { onStop } from "../common/stop-signals.ts";
import { type App, startApp } from "../wire/app.ts";
import { startGateway } from "../wire/cluster/gateway.ts";
import { loadSettings, type VerifiedSettings } from "../wire/config.ts";
import { startProblems } from "../wire/start-files.ts";
import { stderrJournal } from "../wire/telemetry/journal.ts";
import { welcome } from "./banner.ts";

export const command = defineCommand({
  meta: {
    name: "serve",
    description: `Run the server: ingestion, queries and the web UI

A configuration file without schema_config extends the default server. Loki's files and flags work
unchanged; -help lists the flag of every setting.

Examples:
  lokits serve --data-dir /srv/logs --listen 0.0.0.0:3100 --retention 30d
  lokits serve --store 's3://logs?region=eu-west-1'
  lokits serve -config.file=/etc/loki/config.yaml -config.expand-env
  lokits serve -config.file=/etc/loki/config.yaml -verify-config`,
  },
  run: ({ rawArgs }) => serve(rawArgs),
});

/** Runs until asked to stop. `onStart` takes the place of the banner. */
export async function serve(
  rawArgs: readonly string[],
  onStart?: (url: string) => Promise<void>,
): Promise<number> {
  // Whoever read our log may have gone, and a stop in order matters more than its last lines.
  process.stderr.on("error", () => {});
  const settings = await loadSettings(rawArgs).catch(refused);
  if (typeof settings === "number") return settings;
  const { health } = settings.loaded;
  if (health !== undefined) return (await import("./health.ts")).health(settings, health);
  if (settings.verifyOnly) return checked(settings);
  const missing = targetProblem(settings.target);
  if (missing !== undefined) return failed(new Error(missing), settings.logFormat);
  const started = performance.now();
  const isGateway = settings.target.includes("gateway");
  const start = isGateway ? startGateway : startApp;
  const app = await start(settings).catch((error) => failed(error, settings.logFormat));
  if (typeof app === "number") return app;
  // Before anybody is told that it has started: a supervisor may ask it to stop right then.
  const asked = untilAskedToStop(app);
  if (onStart !== undefined) {
    await onStart(app.url).catch(async (error) => {
      await app.stop();
      throw error;
    });
  } else if (settings.zeroConfig && !isGateway && settings.logFormat !== "json")
    welcome(app.url, settings);
  app.journal.log("info", "lokits started", {
    url: app.url,
    startup_ms: Math.round(performance.now() - started),
  });
  await asked;
  app.journal.log("info", "stopping", { delay_ms: settings.shutdownDelayMs });
  app.leave();
  // Whoever routes requests here sees it at /ready and has this long to send them elsewhere.
  if (settings.shutdownDelayMs > 0) await sleep(settings.shutdownDelayMs);
  try {
    await app.stop();
  } catch (error) {
    // The log of writes has what was not stored, and the next start takes it up.
    app.journal.log("error", "lokits stopped, and not all was done that a stop does", {
      err: error,
    });
    return left(1);
  }
  app.journal.log("info", "lokits stopped");
  return left(0);
}

/** What still waits for somebody who hangs keeps the process for no longer. */
function left(code: number): number {
  setTimeout(() => process.exit(code), 200).unref();
  return code;
}

/** Tells what is wrong as Loki does, and gives the exit code: 2 for a flag, 1 for the rest. */
function refused(error: unknown): number {
  if (!(error instanceof ConfigError)) return failed(error);
  if (error.kind === "values") {
    stderrJournal().log("error", "validating config", { err: error.message });
  } else console.error(error.message);
  return error.kind === "flag" ? 2 : 1;
}

/** Told as everything else is: whoever gathers the log of a process looks for its level. */
function failed(error: unknown, format?: "logfmt" | "json"): number {
  stderrJournal("error", format).log("error", "error running lokits", {
    err: error instanceof Error ? error.message : String(error),
  });
  return 1;
}

async function checked(settings: VerifiedSettings): Promise<number> {
  const { loaded, warnings, limits, logFormat } = settings;
  const journal = stderrJournal("info", logFormat);
  if (loaded.listTargets) {
    for (const warning of warnings) journal.log("warn", warning);
    await print([targetsPage({ legacy: loaded.config.bool("legacy_read_target") })]);
    console.error(`this release starts ${STARTED.join(", ")}`);
    return 0;
  }
  const { wrong, missing } = await startProblems(settings);
  for (const warning of [...warnings, ...limits.overrides.warnings]) journal.log("warn", warning);
  for (const problem of missing) journal.log("warn", `a start would fail: ${problem}`);
  for (const problem of wrong) journal.log("error", `a start would fail: ${problem}`);
  if (wrong.length > 0) return 1;
  journal.log("info", "config is valid");
  return 0;
}

async function untilAskedToStop(app: App): Promise<void> {
  await new Promise<void>((resolve) => {
    // Loki is killed by SIGHUP: files that change are read again without being told to.
    onStop(["SIGINT", "SIGTERM", "SIGHUP"], resolve);
    void app.asked.then(resolve);
  });
}

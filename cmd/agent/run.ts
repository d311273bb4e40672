/**
 * The agent's entry point: runs `lokits ingest` with promtail's configuration, flags and messages.
 */

import { watchGarbage } from "../../adapters/runtime/bun/gc.ts";
import { ALLOY_ADVICE, isAlloyConfig } from "../../core/agent/config/alloy.ts";
import {
  type AgentConfig,
  printAgentConfig,
  printClient,
  readAgentConfig,
} from "../../core/agent/config/config.ts";
import { formatAgentUsage, readAgentFlags } from "../../core/agent/config/flags.ts";
import { createInspector, printEntry } from "../../core/agent/inspect.ts";
import { AGENT_FAMILIES } from "../../core/agent/metric-families.ts";
import { ConfigError } from "../../core/config/config-error.ts";
import { expandEnvironment } from "../../core/config/expand.ts";
import { isOn } from "../../core/config/flags.ts";
import { pluralize } from "../../core/lib/text/pluralize.ts";
import type { Level, Logger } from "../../core/ports/logger.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import { stderrLogger } from "../platform/logger.ts";
import { INTERRUPTED, onStop } from "../platform/stop-signals.ts";
import { readTextFile } from "../platform/text-file.ts";
import { VERSION } from "../platform/version.ts";
import { reportProcessMetrics } from "../server/telemetry/metrics.ts";
import { Progress } from "../terminal/progress.ts";
import { Agent, type AgentOptions } from "./agent.ts";
import { chooseConfigFile } from "./choose-ingest-mode.ts";
import { openTerminal } from "./dry-run-output.ts";
import { openListener } from "./http-server.ts";
import { checkJobs } from "./jobs.ts";
import { Reloader } from "./reloader.ts";
import { agentRoutes } from "./routes.ts";
import { errorMessage } from "./sources/source.ts";

/**
 * Collect garbage sooner than the server does: an agent runs on every machine and is not
 * latency-sensitive.
 */
const GC_OPTIONS = { grownBytes: 12 << 20, pauseMs: 150 };

const STATUS_SERVER_GRACE_MS = 1000;

type ParsedFlags = ReturnType<typeof readAgentFlags>;

/** Returns the exit code. */
export async function runAgent(rawArgs: readonly string[]): Promise<number> {
  // Ignore write errors on stderr. Its reader may have exited, and a clean shutdown matters more
  // than the last log lines.
  process.stderr.on("error", () => {});
  let parsed: ParsedFlags;
  let config: AgentConfig;
  try {
    parsed = readAgentFlags(rawArgs);
    const flags = parsed.process;
    if (isOn(flags.help) || isOn(flags.h)) return printResult(formatAgentUsage(), 0);
    if (isOn(flags.version)) return printResult(`lokits, version ${VERSION}`, 0);
    config = await loadConfig(parsed);
    if (isOn(flags["print-config-stderr"])) console.error(`---\n${printAgentConfig(config)}`);
    if (isOn(flags["check-syntax"])) {
      if (!flags["config.file"]) return printResult("Invalid config file", 1);
      checkJobs(config, stderrLogger("warn"));
      return printResult("Valid config file! No syntax issues found", 0);
    }
  } catch (error) {
    if (!(error instanceof ConfigError))
      return printResult(`Unable to parse config: ${errorMessage(error)}`, 1);
    console.error(error.message);
    return 2;
  }
  return await start(config, parsed);
}

function printResult(text: string, exitCode: number): number {
  console.log(text);
  return exitCode;
}

async function loadConfig({ layer, process: flags }: ParsedFlags): Promise<AgentConfig> {
  const name = chooseConfigFile(flags["config.file"] ?? "");
  if (name === "") return readAgentConfig("", layer);
  const text = await readTextFile(name);
  const shouldExpandEnv = isOn(flags["config.expand-env"]);
  try {
    return readAgentConfig(shouldExpandEnv ? expandEnvironment(text, process.env) : text, layer);
  } catch (error) {
    if (isAlloyConfig(text)) throw new Error(`${name}: ${ALLOY_ADVICE}`, { cause: error });
    const hint =
      ". Use `-config.expand-env=true` flag if you want to expand environment variables in your config file";
    throw new Error(`${name}: ${errorMessage(error)}${shouldExpandEnv ? "" : hint}`, {
      cause: error,
    });
  }
}

async function start(config: AgentConfig, parsed: ParsedFlags): Promise<number> {
  const { settings } = config;
  const format = settings["server.log_format"] === "json" ? "json" : "logfmt";
  const logger = stderrLogger(settings["server.log_level"] as Level, format);
  if (isOn(parsed.process["log-config-reverse-order"]))
    for (const line of printAgentConfig(config).trimEnd().split("\n").reverse())
      logger.log("info", line);
  const controller = new AbortController();
  const removeSignalHandlers = onStop(["SIGINT", "SIGTERM"], () => controller.abort(INTERRUPTED));
  watchGarbage(controller.signal, GC_OPTIONS);
  const options = {
    config,
    logger,
    meter: createMetrics(),
    // The reason for an abort is the exit code. A closed output, as with `| head`, counts as
    // success.
    ...resolveModes(config, parsed, () => controller.abort(0)),
  };
  try {
    if (options.isOneShot) return await runOnce(options, controller.signal);
    await runUntilStopped(options, () => loadConfig(parsed), controller.signal);
    return 0;
  } catch (error) {
    logger.log("error", "error creating promtail", { error: errorMessage(error) });
    return 1;
  } finally {
    removeSignalHandlers();
  }
}

function resolveModes(
  { settings, clients }: AgentConfig,
  { process: flags }: ParsedFlags,
  onOutputClosed: () => void,
): Partial<AgentOptions> {
  const { write, paint } = openTerminal(onOutputClosed);
  const { store } = flags;
  const isDryRun = isOn(flags["dry-run"]);
  if (isDryRun)
    write(
      ["Clients configured:\n", ...clients.map(printClient), ""].join("----------------------\n"),
    );
  return {
    isOneShot: isOn(flags.once) || store !== undefined || settings["target_config.stdin"] === true,
    bucket:
      store === undefined
        ? undefined
        : { store, config: flags["store-config"], tenant: flags["org-id"] },
    printEntry: isDryRun ? (entry) => write(printEntry(entry, paint)) : undefined,
    inspector: isOn(flags.inspect) ? createInspector(write, paint) : undefined,
  };
}

function createMetrics(): Metrics {
  const meter = new Metrics(AGENT_FAMILIES);
  meter.gauge("promtail_build_info", 1, { version: VERSION });
  meter.onPrint(reportProcessMetrics);
  return meter;
}

/**
 * Processes the existing input and returns the exit code, which is non-zero if anything could not
 * be read or delivered.
 */
async function runOnce(options: AgentOptions, signal: AbortSignal): Promise<number> {
  const progressBar = new Progress("ingest", { quiet: options.inspector !== undefined });
  let lineCount = 0;
  let errorCount = 0;
  const logger: Logger = {
    log: (level, message, fields) => {
      if (level === "error") errorCount++;
      progressBar.done();
      options.logger.log(level, message, fields);
    },
  };
  const onProgress = (lines: number, bytes: number) => {
    lineCount += lines;
    progressBar.add({ items: lines, bytes, totalBytes: 0 });
  };
  const agent = await Agent.open({ ...options, logger, onProgress });
  await agent.run(signal).catch((error) => logger.log("error", errorMessage(error)));
  progressBar.done();
  let outcome = "ingested";
  if (signal.aborted) outcome = "read, then interrupted";
  else if (errorCount > 0) outcome = "read, with errors";
  if (options.printEntry === undefined) console.error(`${pluralize(lineCount, "line")} ${outcome}`);
  // The reason for the abort is the exit code.
  if (signal.aborted) return signal.reason as number;
  return errorCount > 0 ? 1 : 0;
}

async function runUntilStopped(
  options: AgentOptions,
  loadConfig: () => Promise<AgentConfig>,
  signal: AbortSignal,
): Promise<void> {
  const { config, logger } = options;
  const reloader = new Reloader(await Agent.open(options), options, loadConfig);
  const onListenError = async (error: unknown) => {
    // A dry run may run next to the real agent, which already holds the port.
    if (options.printEntry !== undefined) return void logger.log("warn", errorMessage(error));
    // Running with an aborted signal only releases the agent's resources.
    await reloader.run(AbortSignal.abort());
    throw error;
  };
  const server =
    config.settings["server.disable"] === true
      ? undefined
      : await openListener(config.settings, agentRoutes(reloader), logger).catch(onListenError);
  // The reloader has already logged any failure.
  const reload = () => void reloader.reload().catch(() => {});
  process.on("SIGHUP", reload);
  logger.log("info", "Starting lokits ingest", { version: VERSION });
  try {
    await reloader.run(signal);
  } finally {
    process.off("SIGHUP", reload);
    await server?.stop(STATUS_SERVER_GRACE_MS);
  }
}

/** `lokits ingest` with promtail's configuration: its flags, its modes, its words. */
import { watchGarbage } from "../../../adapters/bun/garbage.ts";
import { ALLOY_ADVICE, isAlloyConfig } from "../../../core/agent/config/alloy.ts";
import {
  type AgentConfig,
  printAgentConfig,
  printClient,
  readAgentConfig,
} from "../../../core/agent/config/config.ts";
import { agentFlagsPage, readAgentFlags } from "../../../core/agent/config/flags.ts";
import { inspectorOf, printEntry } from "../../../core/agent/inspect.ts";
import { AGENT_FAMILIES } from "../../../core/agent/metric-families.ts";
import { ConfigError } from "../../../core/config/config-error.ts";
import { expandEnvironment } from "../../../core/config/expand.ts";
import { isOn } from "../../../core/config/flags.ts";
import type { Journal, Level } from "../../../core/ports/journal.ts";
import { Metrics } from "../../../core/telemetry/metrics.ts";
import { chooseProxies } from "../../common/http-client.ts";
import { Progress } from "../../common/progress.ts";
import { INTERRUPTED, onStop } from "../../common/stop-signals.ts";
import { VERSION } from "../../common/version.ts";
import { stderrJournal } from "../../wire/telemetry/journal.ts";
import { gaugeProcess } from "../../wire/telemetry/metrics.ts";
import { readTextFile } from "../../wire/text-file.ts";
import { Agent, type AgentOptions } from "./agent.ts";
import { firstOf } from "./chosen.ts";
import { checkJobs } from "./jobs.ts";
import { openListener } from "./listener.ts";
import { Reloading } from "./reloading.ts";
import { agentRoutes } from "./routes.ts";
import { reasonOf } from "./sources/source.ts";
import { openTerminal } from "./terminal.ts";

/** Less than a server lets lie: an agent runs on every machine, and nobody waits for its answers. */
const GARBAGE = { grownBytes: 12 << 20, pauseMs: 150 };

type Given = ReturnType<typeof readAgentFlags>;

/** Gives the exit code. */
export async function runAgent(rawArgs: readonly string[]): Promise<number> {
  // Whoever read our log may have gone, and a stop in order matters more than its last lines.
  process.stderr.on("error", () => {});
  let given: Given;
  let config: AgentConfig;
  try {
    given = readAgentFlags(rawArgs);
    const flags = given.process;
    if (isOn(flags.help) || isOn(flags.h)) return said(agentFlagsPage(), 0);
    if (isOn(flags.version)) return said(`lokits, version ${VERSION}`, 0);
    config = await load(given);
    if (isOn(flags["print-config-stderr"])) console.error(`---\n${printAgentConfig(config)}`);
    if (isOn(flags["check-syntax"])) {
      if (!flags["config.file"]) return said("Invalid config file", 1);
      checkJobs(config, stderrJournal("warn"));
      return said("Valid config file! No syntax issues found", 0);
    }
  } catch (error) {
    if (!(error instanceof ConfigError))
      return said(`Unable to parse config: ${reasonOf(error)}`, 1);
    console.error(error.message);
    return 2;
  }
  return await start(config, given);
}

function said(text: string, code: number): number {
  console.log(text);
  return code;
}

async function load({ layer, process: flags }: Given): Promise<AgentConfig> {
  const name = firstOf(flags["config.file"] ?? "");
  if (name === "") return readAgentConfig("", layer);
  const text = await readTextFile(name);
  const expands = isOn(flags["config.expand-env"]);
  try {
    return readAgentConfig(expands ? expandEnvironment(text, process.env) : text, layer);
  } catch (error) {
    if (isAlloyConfig(text)) throw new Error(`${name}: ${ALLOY_ADVICE}`, { cause: error });
    const hint =
      ". Use `-config.expand-env=true` flag if you want to expand environment variables in your config file";
    throw new Error(`${name}: ${reasonOf(error)}${expands ? "" : hint}`, { cause: error });
  }
}

async function start(config: AgentConfig, given: Given): Promise<number> {
  const { settings } = config;
  const format = settings["server.log_format"] === "json" ? "json" : "logfmt";
  const journal = stderrJournal(settings["server.log_level"] as Level, format);
  if (isOn(given.process["log-config-reverse-order"]))
    for (const line of printAgentConfig(config).trimEnd().split("\n").reverse())
      journal.log("info", line);
  const ending = new AbortController();
  const free = onStop(["SIGINT", "SIGTERM"], () => ending.abort(INTERRUPTED));
  chooseProxies();
  watchGarbage(ending.signal, GARBAGE);
  const options = {
    config,
    journal,
    meter: openMeter(),
    ...modesOf(config, given, () => ending.abort(0)),
  };
  try {
    if (options.isOnce) return await runOnce(options, ending.signal);
    await serve(options, () => load(given), ending.signal);
    return 0;
  } catch (error) {
    journal.log("error", "error creating promtail", { error: reasonOf(error) });
    return 1;
  } finally {
    free();
  }
}

function modesOf(
  { settings, clients }: AgentConfig,
  { process: flags }: Given,
  gone: () => void,
): Partial<AgentOptions> {
  const { write, paint } = openTerminal(gone);
  const [{ store }, isDry] = [flags, isOn(flags["dry-run"])];
  if (isDry)
    write(
      ["Clients configured:\n", ...clients.map(printClient), ""].join("----------------------\n"),
    );
  return {
    isOnce: isOn(flags.once) || store !== undefined || settings["target_config.stdin"] === true,
    bucket:
      store === undefined
        ? undefined
        : { store, config: flags["store-config"], tenant: flags["org-id"] },
    show: isDry ? (entry) => write(printEntry(entry, paint)) : undefined,
    inspector: isOn(flags.inspect) ? inspectorOf(write, paint) : undefined,
  };
}

function openMeter(): Metrics {
  const meter = new Metrics(AGENT_FAMILIES);
  meter.gauge("promtail_build_info", 1, { version: VERSION });
  meter.onPrint(gaugeProcess);
  return meter;
}

/** Fails when anything could not be read or delivered, after all the rest. */
async function runOnce(options: AgentOptions, signal: AbortSignal): Promise<number> {
  const bar = new Progress("ingest", { quiet: options.inspector !== undefined });
  let [count, errors] = [0, 0];
  const journal: Journal = {
    log: (level, message, fields) => {
      if (level === "error") errors++;
      bar.done();
      options.journal.log(level, message, fields);
    },
  };
  const progress = (lines: number, bytes: number) => {
    count += lines;
    bar.add({ lines, bytes, total: 0 });
  };
  const agent = await Agent.open({ ...options, journal, progress });
  await agent.run(signal).catch((error) => journal.log("error", reasonOf(error)));
  bar.done();
  const end = signal.aborted
    ? "read, then interrupted"
    : errors > 0
      ? "read, with errors"
      : "ingested";
  if (options.show === undefined) console.error(`${count} lines ${end}`);
  return signal.aborted ? (signal.reason as number) : errors > 0 ? 1 : 0;
}

async function serve(
  options: AgentOptions,
  load: () => Promise<AgentConfig>,
  signal: AbortSignal,
): Promise<void> {
  const { config, journal, show } = options;
  const agents = new Reloading(await Agent.open(options), options, load);
  const refused = async (error: unknown) => {
    // A dry run may stand beside the agent whose configuration it tries.
    if (show !== undefined) return void journal.log("warn", reasonOf(error));
    await agents.run(AbortSignal.abort());
    throw error;
  };
  const server =
    config.settings["server.disable"] === true
      ? undefined
      : await openListener(config.settings, agentRoutes(agents), journal).catch(refused);
  // The log has been told of a failure.
  const reload = () => void agents.reload().catch(() => {});
  process.on("SIGHUP", reload);
  journal.log("info", "Starting lokits ingest", { version: VERSION });
  try {
    await agents.run(signal);
  } finally {
    process.off("SIGHUP", reload);
    await server?.stop(1000);
  }
}

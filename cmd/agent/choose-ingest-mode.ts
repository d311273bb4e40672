/**
 * `lokits ingest` has two modes, and this file chooses between them from the command line:
 *
 * - `lokits ingest app.log` imports the named files once (cmd/cli/ingest).
 * - `lokits ingest -config.file=promtail.yaml` runs the log-shipping agent (cmd/agent).
 *
 * The agent replaces promtail, Loki's log shipper, and takes the same flags and configuration. Both
 * modes accept `-config.file`, so sometimes the content of that file has to decide.
 */
import { existsSync } from "node:fs";
import { isAlloyConfig } from "../../core/agent/config/alloy.ts";
import { readTextFile } from "../platform/text-file.ts";

/** These flags select the agent, whether they are written with one dash or two. */
const AGENT_FLAG_NAMES = ["stdin", "dry-run", "inspect", "once", "check-syntax", "version"];
/** Matches the names of flags that override a promtail setting, such as `client.url`. */
const AGENT_SETTING_NAME = /^(client|positions|server)\.[\w.-]+$/;
/** Matches `-config.file`, and captures the value if it is attached with "=". */
const CONFIG_FILE_FLAG = /^--?config\.file(?:=(.*))?$/s;
/** Matches flags such as `-config.expand-env` and `-log.level=debug`. */
const CONFIG_OR_LOG_FLAG = /^--?(config|log)\./;

/** Takes the arguments after `ingest`. Returns true for the agent, and false for a file import. */
export async function shouldRunAgent(args: readonly string[]): Promise<boolean> {
  // Everything after `--` is a file name.
  const possibleFlags = args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
  if (possibleFlags.some(isAgentFlag)) return true;

  const configFlagIndex = possibleFlags.findIndex((arg) => CONFIG_FILE_FLAG.test(arg));
  if (configFlagIndex < 0) return false;
  const attachedValue = CONFIG_FILE_FLAG.exec(args[configFlagIndex]!)?.[1];
  const configPaths = attachedValue ?? possibleFlags[configFlagIndex + 1] ?? "";
  const configArgCount = attachedValue === undefined ? 2 : 1;

  const otherArgs = args.toSpliced(configFlagIndex, configArgCount);
  const hasNothingToImport = otherArgs.every((arg) => CONFIG_OR_LOG_FLAG.test(arg));
  return hasNothingToImport || (await isLogShipperConfig(chooseConfigFile(configPaths)));
}

/**
 * The value of `-config.file` may list alternatives, as in `a.yaml,b.yaml`. Returns the first that
 * exists. If none does, returns the first, so that the error from reading it names a file.
 */
export function chooseConfigFile(commaSeparatedPaths: string): string {
  const paths = commaSeparatedPaths.split(",").map((path) => path.trim());
  return paths.find((path) => existsSync(path)) ?? paths[0]!;
}

function isAgentFlag(arg: string): boolean {
  const flag = arg.split("=")[0]!;
  if (!flag.startsWith("-")) return false;
  // `-help` is promtail's spelling, whereas `--help` shows the help of the file import.
  if (flag === "-help") return true;
  const name = flag.replace(/^--?/, "");
  return AGENT_FLAG_NAMES.includes(name) || AGENT_SETTING_NAME.test(name);
}

/**
 * Whether the file configures promtail or its successor, Grafana Alloy. The agent cannot run an
 * Alloy configuration, but it explains what to do instead.
 */
async function isLogShipperConfig(path: string): Promise<boolean> {
  const text = await readTextFile(path).catch(() => "");
  return isPromtailConfig(text) || isAlloyConfig(text);
}

/** Searches the raw text, which may become valid YAML only after its variables are expanded. */
function isPromtailConfig(text: string): boolean {
  const hasUncommentedScrapeConfigs = /^[^#\n]*\bscrape_configs["']?\s*:/m.test(text);
  const hasTopLevelPromtailKey = /^(client|clients|positions)\s*:/m.test(text);
  return hasUncommentedScrapeConfigs || hasTopLevelPromtailKey;
}

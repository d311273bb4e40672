/**
 * Reads settings from environment variables: `-server.http-listen-port` is
 * LOKITS_SERVER_HTTP_LISTEN_PORT. A key without a flag is named after its path. Flags override
 * variables, which override the file. Messages omit values, which may be secrets.
 */
import { quote } from "../lib/go/quote.ts";
import { nearest } from "../lib/text/nearest.ts";
import { ConfigError } from "./config-error.ts";
import type { Environment } from "./expand.ts";
import { FLAGS_WITH_VALUE, PROCESS_FLAGS, type ProcessFlag } from "./flags.ts";
import { FLAGS, isScalar, KEYS, type Key } from "./keys.ts";
import { SCALARS } from "./scalars.ts";
import type { Layer, Value } from "./value.ts";

const PREFIX = "LOKITS_";

/** Variables that other commands and tests read. */
const NON_CONFIG_VARIABLES: ReadonlySet<string> = new Set([
  "LOKITS_DEBUG",
  "LOKITS_BINARY",
  "LOKITS_FAST_PATHS",
  "LOKITS_LAUNCHER",
  "LOKITS_THREAD_START_BYTES",
]);

/** Variables that Kubernetes injects for a service whose name starts with lokits. */
const KUBERNETES_VARIABLE =
  /_(SERVICE_(HOST|PORT(_\w+)?)|PORT(_\d+_(TCP|UDP)(_(PROTO|PORT|ADDR))?)?)$/;

export function toVariableName(flag: string): string {
  return PREFIX + flag.toUpperCase().replace(/[.-]/g, "_");
}

/**
 * Returns the name of the environment variable for a key. Returns undefined for blocks and lists of
 * blocks, and if the name would collide with a flag's variable.
 */
export function getKeyVariable({ flag, path, type }: Key): string | undefined {
  if (!isScalar(type) && type !== "strings") return undefined;
  if (flag !== "") return toVariableName(flag);
  const name = toVariableName(path);
  return getFlagVariables().has(name) ? undefined : name;
}

let flagVariables: ReadonlySet<string> | undefined;

function getFlagVariables(): ReadonlySet<string> {
  flagVariables ??= new Set([...FLAGS.keys()].map(toVariableName));
  return flagVariables;
}

/** Flags that run one action and exit. They cannot be set through the environment. */
const ONE_SHOT_FLAGS: ReadonlySet<string> = new Set(["version", "help", "h", "health"]);

/** Built lazily, since most processes have no such variable. */
let settingsByVariable: ReadonlyMap<string, Key | ProcessFlag> | undefined;

function getSettingsByVariable(): ReadonlyMap<string, Key | ProcessFlag> {
  settingsByVariable ??= new Map<string, Key | ProcessFlag>([
    ...(Object.keys(PROCESS_FLAGS) as ProcessFlag[])
      .filter((flag) => !ONE_SHOT_FLAGS.has(flag))
      .map((flag) => [toVariableName(flag), flag] as const),
    ...[...KEYS.values()].flatMap((key) => {
      const name = getKeyVariable(key);
      return name === undefined ? [] : [[name, key] as const];
    }),
  ]);
  return settingsByVariable;
}

export interface EnvironmentSettings {
  /** The configuration values, by key path. */
  readonly layer: Layer;
  /** The flags that control the process itself, such as `config.file`. */
  readonly process: Readonly<Partial<Record<ProcessFlag, string>>>;
  readonly warnings: readonly string[];
}

/** Throws a ConfigError of kind "flag" that lists every invalid variable. */
export function readEnvironment(environment: Environment): EnvironmentSettings {
  const layer = new Map<string, Value>();
  const process: Partial<Record<ProcessFlag, string>> = {};
  const warnings: string[] = [];
  const problems: string[] = [];
  for (const [name, text] of Object.entries(environment)) {
    if (!name.startsWith(PREFIX) || text === undefined) continue;
    const setting = getSettingsByVariable().get(name);
    // Treat an empty variable as unset, because deployment manifests often leave values blank.
    if (text === "" && setting !== undefined) continue;
    try {
      if (setting === undefined) warnings.push(...unknownVariableWarnings(name));
      // A string is the name of a process flag, such as `config.file`.
      else if (typeof setting === "string") process[setting] = checkProcessFlagValue(setting, text);
      else layer.set(setting.path, parseKeyValue(setting, text));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      problems.push(`invalid value for the variable ${name}: ${reason}`);
    }
  }
  if (problems.length === 0) return { layer, process, warnings };
  throw new ConfigError("flag", problems.join("\n"));
}

function parseKeyValue({ type }: Key, text: string): Value {
  return isScalar(type) ? SCALARS[type].parseFlag(text) : text.split(",");
}

function checkProcessFlagValue(flag: ProcessFlag, text: string): string {
  // Parse only to validate: this throws for an invalid boolean.
  if (!FLAGS_WITH_VALUE.has(flag)) SCALARS.bool.parseFlag(text);
  return text;
}

function unknownVariableWarnings(name: string): readonly string[] {
  if (NON_CONFIG_VARIABLES.has(name) || KUBERNETES_VARIABLE.test(name)) return [];
  const suggestion = nearest(name, getSettingsByVariable().keys());
  const hint = suggestion === undefined ? "" : `, did you mean ${suggestion}?`;
  return [`the variable ${quote(name)} sets nothing${hint}`];
}

/**
 * Loads a configuration: defaults, then what follows from other values, then the file, then variables of
 * the environment, then the flags, the later over the earlier. Every mistake of a kind is reported, not only the first.
 */

import { blame } from "./blame.ts";
import { DRILLDOWN_LAYER, inferDefaults, NOTHING_INFERRED } from "./compatibility.ts";
import { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { configuredStore, type DefaultStore } from "./default-store.ts";
import { dynamicLayer } from "./dynamic.ts";
import { readEnvironment } from "./environment.ts";
import { type Environment, expandEnvironment } from "./expand.ts";
import type { FileLayer } from "./file.ts";
import { isOn, readFlags } from "./flags.ts";
import { lateLayer, noteWarnings } from "./late.ts";
import { fileError, reportError } from "./load-error.ts";
import { idleObjectStore } from "./object-store.ts";
import { type PrintMode, printConfig } from "./print.ts";
import { withShortcuts } from "./shortcuts.ts";
import { silentRetention } from "./silent-retention.ts";
import { unexpandedWarnings } from "./unexpanded.ts";
import { unusedWarnings } from "./unused.ts";
import { configProblems } from "./validate.ts";
import type { Layer } from "./value.ts";
import { DEFAULT_DATA_DIR, ZERO_LAYER } from "./zero.ts";

export interface LoadOptions {
  /** Flags as they came on the command line. */
  readonly args: readonly string[];
  /** The text of a file; undefined, or an error whose code is ENOENT, when there is none. */
  readonly readFile: (path: string) => Promise<string | undefined>;
  readonly env: Environment;
  /** Unix milliseconds. Tells which period of the schema is the active one. */
  readonly nowMs?: number;
  /** Where a server keeps chunks that no key places; a command that looks for a bucket has none. */
  readonly folder?: string;
  /**
   * Whether a server without a file begins in this folder, or began there with the defaults that Logs Drilldown lives
   * on. A folder that is older keeps the labels it has.
   */
  readonly isNew?: (folder: string) => Promise<boolean>;
  /** Where a server without a file keeps chunks or rules; by default in `<dataDir>/<name>`. */
  readonly locate?: (dataDir: string, name: "chunks" | "rules") => Promise<DataLocation>;
  /** What parts above this one find wrong with values, such as selectors. */
  readonly check?: (config: Config) => readonly string[];
}

export interface DataLocation {
  readonly path: string;
  readonly warning?: string;
}

export interface LoadedConfig {
  readonly config: Config;
  /** The file that was read; undefined for the configuration that is built in. */
  readonly file: string | undefined;
  /** True without a file, and for a file without `schema_config`: the built-in configuration applies below it. */
  readonly isDefaultServer: boolean;
  readonly warnings: readonly string[];
  readonly target: string;
  readonly verify: boolean;
  readonly print: boolean;
  readonly logReversed: boolean;
  readonly listTargets: boolean;
  /** `-health`: the address to ask, "" for the server's own; undefined when nobody wants to know. */
  readonly health: string | undefined;
  /** Files of per-tenant overrides, the later over the earlier. */
  readonly overrideFiles: readonly string[];
  /** Whether the file or a flag sets a key. */
  isSet(path: string): boolean;
  /** The values that a tenant with overrides has. */
  withOverrides(overrides: Layer): Config;
  /** As YAML, secrets masked. */
  text(mode: PrintMode): string;
}

/** Throws ConfigError. */
export async function loadConfig(options: LoadOptions): Promise<LoadedConfig> {
  const { process, layer: flags } = readFlags(options.args);
  const environment = readEnvironment(options.env);
  const asked = { ...environment.process, ...process };
  const { name, text } = (await readFirst(asked["config.file"], options.readFile)) ?? {};
  const verify = isOn(asked["verify-config"]);
  const expand = isOn(asked["config.expand-env"]);
  const file = text === undefined ? NO_FILE : await readText(text, { expand, env: options.env });
  const given = [
    withShortcuts(flags, process),
    withShortcuts(environment.layer, environment.process),
  ];
  const isDefaultServer = !file.layer.has(PERIODS) && !/^schema_config\s*:/m.test(text ?? "");
  if (!isDefaultServer && asked.store !== undefined) {
    const message = `--store cannot be combined with ${name}: its schema_config chooses the store`;
    throw new ConfigError("flag", message, [{ text: message }]);
  }
  const chosen = [...given, file.layer];
  // Storage flags alone have never moved the default server, and doing so would hide its data.
  const mayMove =
    isDefaultServer && file.problems.length === 0 && (text ?? asked.store) !== undefined;
  const store = mayMove ? configuredStore(new Config(chosen)) : undefined;
  const defaults = isDefaultServer ? await builtIn(chosen, store, options) : NO_FILE;
  const inferred = isDefaultServer
    ? NOTHING_INFERRED
    : inferDefaults(file.layer, given, options.nowMs);

  const unexpanded =
    name === undefined || text === undefined || expand ? [] : unexpandedWarnings(name, text);

  const check = (layer: Layer) =>
    settle([...given, layer, defaults.layer], inferred.layer, options);
  const { config, set, layers, warnings, problems } = check(file.layer);
  // Follow-ups of keys that were not understood are told only to who wants to see everything.
  if (file.problems.length > 0 && (!verify || file.broken)) throw fileError(name, file, expand);
  if (problems.length > 0 || file.problems.length > 0) {
    const found = blame(problems, file, (layer) => check(layer).problems);
    if (verify) throw reportError(name, [...file.problems, ...found], unexpanded);
    throw new ConfigError("values", problems.join("\n"), found);
  }

  const overrideFiles = [
    config.text("runtime_config.file"),
    config.text("limits_config.per_tenant_override_config"),
  ].find((names) => names !== "");
  return {
    config,
    file: name,
    isDefaultServer,
    warnings: [
      ...environment.warnings,
      ...unexpanded,
      ...file.warnings.map((warning) => `${name}: ${warning}`),
      ...defaults.warnings,
      ...restWarnings(name, file),
      ...(name === undefined ? await unreadWarnings(options.readFile) : []),
      ...noteWarnings(set),
      ...unusedWarnings(config, set),
      ...silentRetention(config),
      ...idleObjectStore(config),
      ...warnings,
      ...inferred.warnings,
    ],
    target: config.text("target"),
    verify,
    print: isOn(asked["print-config-stderr"]),
    logReversed: isOn(asked["log-config-reverse-order"]),
    listTargets: isOn(asked["list-targets"]),
    health: isOn(asked.health) ? (asked["health.url"] ?? "") : undefined,
    overrideFiles: names(overrideFiles ?? ""),
    isSet: (path) => set.some((layer) => layer.has(path)),
    withOverrides: (overrides) => new Config([overrides, ...layers]),
    text: (mode) => printConfig(config, mode),
  };
}

/** Loki reads these when no file is named. Without a file we have a configuration built in, and say so. */
async function unreadWarnings(readFile: LoadOptions["readFile"]): Promise<readonly string[]> {
  for (const name of ["config.yaml", "config/config.yaml"]) {
    const text = await readFile(name).catch(() => undefined);
    if (text === undefined || !/^schema_config:/m.test(text)) continue;
    return [`${name} is here and not read: it takes -config.file=${name}`];
  }
  return [];
}

function restWarnings(name = "built in", { rest }: FileLayer): readonly string[] {
  if (rest === undefined) return [];
  return [`${name} has a second document at line ${rest.line}, which is not read`];
}

interface Settled {
  readonly config: Config;
  /** What is set by somebody, the strongest first. */
  readonly set: readonly Layer[];
  /** And what follows from it. */
  readonly layers: readonly Layer[];
  readonly warnings: readonly string[];
  readonly problems: readonly string[];
}

function settle(
  set: readonly Layer[],
  inferred: Layer,
  { nowMs, folder, check }: LoadOptions,
): Settled {
  const dynamic = dynamicLayer(new Config(set), folder);
  const late = lateLayer(new Config([...set, dynamic.layer]));
  const layers = [late.layer, ...set, dynamic.layer, inferred];
  const config = new Config(layers);
  const problems =
    dynamic.problems.length > 0
      ? dynamic.problems
      : [...configProblems(config, nowMs), ...(check?.(config) ?? [])];
  return { config, set, layers, warnings: late.warnings, problems };
}

/** A file's values, with what was to say before its text was read. */
interface ReadFile extends FileLayer {
  readonly warnings: readonly string[];
}

const NO_FILE: ReadFile = {
  layer: new Map(),
  problems: [],
  broken: false,
  places: new Map(),
  warnings: [],
};
const PERIODS = "schema_config.configs";

async function builtIn(
  set: readonly Layer[],
  store: DefaultStore | undefined,
  { isNew, locate }: LoadOptions,
): Promise<ReadFile> {
  const folder = new Config([...set, ZERO_LAYER]).text("common.path_prefix");
  const layer = new Map([...((await isNew?.(folder)) ? DRILLDOWN_LAYER : []), ...ZERO_LAYER]);
  const dataDir = (folder || DEFAULT_DATA_DIR).replace(/\/$/, "");
  const warnings: string[] = [];
  for (const name of ["chunks", "rules"] as const) {
    const key = `common.storage.filesystem.${name}_directory`;
    if (store?.isCommon) layer.delete(key);
    if (store?.isCommon || set.some((given) => given.has(key))) continue;
    const location = store === undefined ? await locate?.(dataDir, name) : undefined;
    layer.set(key, location?.path ?? `${dataDir}/${name}`);
    if (location?.warning !== undefined) warnings.push(location.warning);
  }
  if (store !== undefined)
    layer.set(
      PERIODS,
      new Config([layer]).items(PERIODS).map((period) => ({ ...period, object_store: store.name })),
    );
  return { ...NO_FILE, layer, warnings };
}

/** The first file of `-config.file` that exists; undefined when the flag is not given. */
async function readFirst(
  list: string | undefined,
  readFile: LoadOptions["readFile"],
): Promise<{ name: string; text: string } | undefined> {
  if (list === undefined) return undefined;
  for (const name of names(list)) {
    const text = await readFile(name).catch((error) => undefinedWhenAbsent(name, error));
    if (text !== undefined) return { name, text };
  }
  const message = `failed parsing config: ${list} does not exist, set config.file for custom config path`;
  throw new ConfigError("file", message, [{ text: message }]);
}

function names(list: string): readonly string[] {
  return list
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

function undefinedWhenAbsent(name: string, error: unknown): undefined {
  if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
  const reason = error instanceof Error ? error.message : String(error);
  // Of a folder the system says no more than that it is one.
  const text = reason.includes(name) ? reason : `${name}: ${reason}`;
  throw new ConfigError("file", `failed parsing config: ${text}`, [{ text }]);
}

async function readText(
  text: string,
  { expand, env }: { expand: boolean; env: Environment },
): Promise<ReadFile> {
  const warnings: string[] = [];
  let expanded = text;
  try {
    if (expand) expanded = expandEnvironment(text, env, (warning) => warnings.push(warning));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new ConfigError("file", `failed parsing config: ${reason}`, [{ text: reason }]);
  }
  // Loaded only when there is a file: the package that reads YAML takes a tenth of the start.
  const { readFileLayer } = await import("./file.ts");
  return { ...readFileLayer(expanded), warnings };
}

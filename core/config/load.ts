/**
 * Loads the configuration from all its sources. From lowest to highest precedence, they are the
 * defaults, derived values, the file, environment variables and flags. Each source becomes a layer,
 * a map from key paths to values. All errors of a kind are reported together.
 *
 * If there is no file, or it has no `schema_config`, a built-in single-process configuration (the
 * "default server") is added below the file.
 */

import { splitList } from "../lib/text/split-list.ts";
import type { SourcePosition } from "../model/source-position.ts";
import { checkJoinFlag, createMemberLayer, type OwnAddress } from "./cluster-member.ts";
import { DRILLDOWN_LAYER, inferDefaults, NOTHING_INFERRED } from "./compatibility.ts";
import { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import {
  configuredStore,
  createDetectedLayer,
  DEFAULT_DATA_DIR,
  DEFAULT_SERVER_LAYER,
  type DefaultStore,
  type DetectedPeriod,
} from "./default-server.ts";
import { deriveValues } from "./derived-values.ts";
import { readEnvironment } from "./environment.ts";
import { type Environment, EXPAND_HINT, expandEnvironment, unexpandedWarnings } from "./expand.ts";
import type { FileLayer } from "./file.ts";
import { isOn, readFlags } from "./flags.ts";
import { ignoredAndDeprecatedWarnings } from "./ignored.ts";
import { resolveLegacyAliases } from "./legacy-aliases.ts";
import { createMachineLayer } from "./machine-limits.ts";
import { type PrintMode, printConfig } from "./print.ts";
import { makeReadOnly, READ_ONLY_FOLDER } from "./read-only.ts";
import { ineffectiveRetentionWarnings, shortRetentionWarnings } from "./retention-warnings.ts";
import { withShortcuts } from "./shortcuts.ts";
import { unusedObjectStoreWarnings } from "./thanos-objstore.ts";
import { configProblems } from "./validate.ts";
import type { Layer } from "./value.ts";

export interface LoadOptions {
  /** Flags as they came on the command line. */
  readonly args: readonly string[];
  /** Reads a file's text. For a missing file it returns undefined or throws an ENOENT error. */
  readonly readFile: (path: string) => Promise<string | undefined>;
  readonly env: Environment;
  /** The current time in Unix milliseconds, which selects the active schema period. */
  readonly nowMs?: number;
  /**
   * The fallback parent directory for a server's chunks. Commands that only locate a store omit it.
   */
  readonly folder?: string;
  /** Whether the built-in configuration has the features of Logs Drilldown, which add labels. */
  readonly enablesDrilldown?: boolean;
  /** Replaces the default server's schema with the one that its bucket has. */
  readonly detectedPeriods?: readonly DetectedPeriod[];
  /** The process's memory budget, from which the default server derives its limits. */
  readonly memoryBudgetBytes?: number;
  /** Set if another program may have written that bucket. */
  readonly hasForeignBucket?: boolean;
  /** Called for a default server that is about to join a cluster, unless its address is configured. */
  readonly findOwnAddress?: (config: Config) => Promise<OwnAddress>;
  /** Additional validation by higher layers, such as of selectors. */
  readonly check?: (config: Config, isReadOnly: boolean) => readonly string[];
}

export interface LoadedConfig {
  readonly config: Config;
  /** The file that was read; undefined for the configuration that is built in. */
  readonly file: string | undefined;
  /**
   * Whether the built-in configuration supplies the defaults. That is the case without a file, and
   * with a file that has no `schema_config`.
   */
  readonly isDefaultServer: boolean;
  /** With `--read-only`, the only folder that the server writes to. */
  readonly readOnlyFolder: string | undefined;
  readonly warnings: readonly string[];
  readonly target: string;
  // The next four are the flags -verify-config, -print-config-stderr, -log-config-reverse-order
  // and -list-targets.
  readonly verify: boolean;
  readonly print: boolean;
  readonly logReversed: boolean;
  readonly listTargets: boolean;
  /** `-health`: the URL to probe, "" for the server's own, or undefined without the flag. */
  readonly healthUrl: string | undefined;
  /** The files of per-tenant overrides. Later files take precedence. */
  readonly overrideFiles: readonly string[];
  /** Whether the file or a flag sets a key. */
  isSet(path: string): boolean;
  /** Returns the configuration with one tenant's overrides applied. */
  withOverrides(overrides: Layer): Config;
  /** Prints the configuration as YAML, with secrets masked. */
  text(mode: PrintMode): Promise<string>;
}

/**
 * Reads, merges and validates the flags, environment and file. Throws ConfigError if any of them is
 * invalid.
 */
export async function loadConfig(options: LoadOptions): Promise<LoadedConfig> {
  const { process: commandLineFlags, layer: flags } = readFlags(options.args);
  const environment = readEnvironment(options.env);
  const processFlags = { ...environment.process, ...commandLineFlags };
  const { name: fileName, text } =
    (await readFirstExistingFile(processFlags["config.file"], options.readFile)) ?? {};
  const verify = isOn(processFlags["verify-config"]);
  const expand = isOn(processFlags["config.expand-env"]);
  const file =
    text === undefined ? NO_FILE : await parseFileText(text, { expand, env: options.env });
  const overrideLayers = [
    withShortcuts(flags, commandLineFlags),
    withShortcuts(environment.layer, environment.process),
  ];
  // The text is checked too, because an empty or invalid `schema_config` sets no key.
  const isDefaultServer = !file.layer.has(PERIODS_KEY) && !/^schema_config\s*:/m.test(text ?? "");
  if (!isDefaultServer && processFlags.store !== undefined) {
    const message = `--store cannot be combined with ${fileName}: its schema_config chooses the store`;
    throw new ConfigError("flag", message);
  }
  const isReadOnly = isOn(processFlags["read-only"]);
  if (isReadOnly && processFlags.retention !== undefined) {
    const message = "--retention cannot be combined with --read-only, which deletes nothing";
    throw new ConfigError("flag", message);
  }
  const explicitLayers = [...overrideLayers, file.layer];
  if (isReadOnly && new Config(explicitLayers).list("collect.sources").length > 0) {
    const message = "--collect cannot be combined with --read-only, which stores nothing";
    throw new ConfigError("flag", message);
  }
  // Only a file or `--store` can switch the built-in configuration to an object store. A stray
  // flag or variable of a provider must not hide the data on the local disk.
  const mayUseObjectStore =
    isDefaultServer && file.problems.length === 0 && (text ?? processFlags.store) !== undefined;
  const store = mayUseObjectStore ? configuredStore(new Config(explicitLayers)) : undefined;
  const defaults = isDefaultServer
    ? buildDefaultServerLayer(explicitLayers, store, options)
    : NO_FILE;
  const startsMember = isDefaultServer && !verify && !isReadOnly && !isOn(processFlags.health);
  const memberDefaults = await createMemberLayer(
    new Config([...explicitLayers, defaults.layer]),
    explicitLayers,
    startsMember ? options.findOwnAddress : undefined,
  );
  const inferred = isDefaultServer
    ? NOTHING_INFERRED
    : inferDefaults(file.layer, overrideLayers, options.nowMs);

  const variableWarnings =
    fileName === undefined || text === undefined || expand
      ? []
      : unexpandedWarnings(fileName, text);

  // The path_prefix in a file of Loki's is Loki's own directory.
  const dataDir = isDefaultServer
    ? new Config(explicitLayers).text("common.path_prefix")
    : processFlags["data-dir"];
  const readOnlyFolder = isReadOnly
    ? `${dataDir || DEFAULT_DATA_DIR}/${READ_ONLY_FOLDER}`
    : undefined;
  const resolveWithFile = (layer: Layer) => {
    const given = [...overrideLayers, layer, memberDefaults, defaults.layer];
    return resolveLayers(
      readOnlyFolder ? makeReadOnly(given, readOnlyFolder) : given,
      inferred.layer,
      { ...options, isReadOnly },
    );
  };
  const { config, explicit, layers, warnings, problems } = resolveWithFile(file.layer);
  // Validation problems may be consequences of parse errors, so only -verify-config reports both.
  if (file.problems.length > 0 && (!verify || file.hasSyntaxError))
    throw createParseError(fileName, file, expand);
  if (problems.length > 0 || file.problems.length > 0) {
    if (!verify) throw new ConfigError("values", problems.join("\n"));
    const located = locateProblems(problems, file, (layer) => resolveWithFile(layer).problems);
    throw createVerifyError(fileName, [...file.problems, ...located], variableWarnings);
  }

  // Other commands may see LOKITS_JOIN without the server's remaining settings.
  const isServer = options.findOwnAddress !== undefined && !isReadOnly;
  if (processFlags.join !== undefined && isServer) checkJoinFlag(config, isDefaultServer);

  const { memoryBudgetBytes } = options;
  const withMachineLimits = (given: readonly Layer[]) =>
    isDefaultServer && memoryBudgetBytes !== undefined
      ? [...given, createMachineLayer(memoryBudgetBytes, given)]
      : given;
  const effective = new Config(withMachineLimits(layers), {
    isDefaultServer,
    hasDefaultRuleStorage:
      isDefaultServer &&
      config.bool("ruler.storage.local.writable") &&
      !explicitLayers.some((layer) => [...layer.keys()].some((key) => RULE_STORAGE_KEY.test(key))),
    hasForeignBucket: options.hasForeignBucket === true,
  });

  return {
    config: effective,
    file: fileName,
    isDefaultServer,
    readOnlyFolder,
    warnings: [
      ...environment.warnings,
      ...variableWarnings,
      ...file.warnings.map((warning) => `${fileName}: ${warning}`),
      ...secondDocumentWarnings(fileName, file),
      ...(fileName === undefined ? await ignoredFileWarnings(options.readFile) : []),
      ...ignoredAndDeprecatedWarnings(explicit),
      ...ineffectiveRetentionWarnings(config),
      ...shortRetentionWarnings(config),
      ...unusedObjectStoreWarnings(config),
      ...warnings,
      ...inferred.warnings,
    ],
    target: config.text("target"),
    verify,
    print: isOn(processFlags["print-config-stderr"]),
    logReversed: isOn(processFlags["log-config-reverse-order"]),
    listTargets: isOn(processFlags["list-targets"]),
    healthUrl: isOn(processFlags.health) ? (processFlags["health.url"] ?? "") : undefined,
    overrideFiles: listOverrideFiles(config),
    isSet: (path) => explicit.some((layer) => layer.has(path)),
    withOverrides: (overrides) => new Config(withMachineLimits([overrides, ...layers])),
    text: (mode) => printConfig(effective, mode),
  };
}

/** Returns the files of per-tenant overrides, from the current key or else from its older name. */
function listOverrideFiles(config: Config): readonly string[] {
  const list =
    config.text("runtime_config.file") || config.text("limits_config.per_tenant_override_config");
  return splitList(list);
}

/**
 * Warns about the files that Loki reads by default, since lokits uses its built-in configuration
 * instead.
 */
async function ignoredFileWarnings(readFile: LoadOptions["readFile"]): Promise<readonly string[]> {
  for (const fileName of ["config.yaml", "config/config.yaml"]) {
    const text = await readFile(fileName).catch(() => undefined);
    if (text === undefined || !/^schema_config:/m.test(text)) continue;
    return [`${fileName} was found but not loaded; use -config.file=${fileName}`];
  }
  return [];
}

function secondDocumentWarnings(
  fileName = "built in",
  { secondDocument }: FileLayer,
): readonly string[] {
  if (secondDocument === undefined) return [];
  return [`${fileName} has a second document at line ${secondDocument.line}, which is not read`];
}

interface ResolvedConfig {
  readonly config: Config;
  /** The explicitly set layers, highest precedence first. */
  readonly explicit: readonly Layer[];
  /** All layers, including the derived ones. */
  readonly layers: readonly Layer[];
  readonly warnings: readonly string[];
  readonly problems: readonly string[];
}

function resolveLayers(
  explicit: readonly Layer[],
  inferred: Layer,
  { nowMs, folder, check, isReadOnly }: LoadOptions & { readonly isReadOnly: boolean },
): ResolvedConfig {
  const derived = deriveValues(new Config(explicit), folder);
  const aliases = resolveLegacyAliases(new Config([...explicit, derived.layer]));
  // Aliases come first because they can replace an explicitly set value.
  const layers = [aliases.layer, ...explicit, derived.layer, inferred];
  const config = new Config(layers);
  const problems =
    derived.problems.length > 0
      ? derived.problems
      : [...configProblems(config, nowMs), ...(check?.(config, isReadOnly) ?? [])];
  return { config, explicit, layers, warnings: aliases.warnings, problems };
}

/** A parsed file, with the warnings from variable expansion. */
interface ParsedFile extends FileLayer {
  readonly warnings: readonly string[];
}

const NO_FILE: ParsedFile = {
  layer: new Map(),
  problems: [],
  hasSyntaxError: false,
  positions: new Map(),
  warnings: [],
};
const PERIODS_KEY = "schema_config.configs";
const RULE_STORAGE_KEY = /^ruler[._]storage(?!\.local\.writable)|\.rules_directory$/;

function buildDefaultServerLayer(
  explicit: readonly Layer[],
  store: DefaultStore | undefined,
  { enablesDrilldown, detectedPeriods = [] }: LoadOptions,
): ParsedFile {
  const folder = new Config([...explicit, DEFAULT_SERVER_LAYER]).text("common.path_prefix");
  const layer = new Map([
    ...(enablesDrilldown ? DRILLDOWN_LAYER : []),
    ...DEFAULT_SERVER_LAYER,
    ...createDetectedLayer(detectedPeriods),
  ]);
  const dataDir = (folder || DEFAULT_DATA_DIR).replace(/\/$/, "");
  for (const name of ["chunks", "rules"] as const) {
    const key = `common.storage.filesystem.${name}_directory`;
    // `common.storage` allows only one backend, so an object store there replaces the directories.
    if (store?.isCommon) layer.delete(key);
    if (store?.isCommon || explicit.some((source) => source.has(key))) continue;
    layer.set(key, `${dataDir}/${name}`);
  }
  if (store !== undefined) {
    const periods = new Config([layer]).items(PERIODS_KEY);
    layer.set(
      PERIODS_KEY,
      periods.map((period) => ({ ...period, object_store: store.name })),
    );
  }
  return { ...NO_FILE, layer };
}

/** The first file of `-config.file` that exists; undefined when the flag is not given. */
async function readFirstExistingFile(
  list: string | undefined,
  readFile: LoadOptions["readFile"],
): Promise<{ name: string; text: string } | undefined> {
  if (list === undefined) return undefined;
  for (const fileName of splitList(list)) {
    const text = await readFile(fileName).catch((error) => undefinedWhenAbsent(fileName, error));
    if (text !== undefined) return { name: fileName, text };
  }
  const message = `failed parsing config: ${list} does not exist, set config.file for custom config path`;
  throw new ConfigError("file", message);
}

function undefinedWhenAbsent(fileName: string, error: unknown): undefined {
  if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
  const reason = error instanceof Error ? error.message : String(error);
  // The system's error for a directory does not name the path.
  const text = reason.includes(fileName) ? reason : `${fileName}: ${reason}`;
  throw new ConfigError("file", `failed parsing config: ${text}`);
}

async function parseFileText(
  text: string,
  { expand, env }: { expand: boolean; env: Environment },
): Promise<ParsedFile> {
  const warnings: string[] = [];
  let expanded = text;
  try {
    if (expand) expanded = expandEnvironment(text, env, (warning) => warnings.push(warning));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new ConfigError("file", `failed parsing config: ${reason}`);
  }
  // Imported lazily, because the YAML package takes a tenth of the start-up time.
  const { readFileLayer } = await import("./file.ts");
  return { ...readFileLayer(expanded), warnings };
}

// Formats the errors of an invalid configuration file.

type ConfigProblem = { readonly text: string } & Partial<SourcePosition>;

/** Lists all problems as `file:line:column`, for `-verify-config`. */
function createVerifyError(
  fileName = "built in",
  problems: readonly ConfigProblem[],
  variableWarnings: readonly string[],
): ConfigError {
  const lines = problems.map(({ line, column, text }) => {
    const position = line === undefined ? "" : `:${line}:${column}`;
    return `  ${fileName}${position}: ${text}`;
  });
  const count = problems.length === 1 ? "a problem" : `${problems.length} problems`;
  return new ConfigError(
    "file",
    [`${fileName} has ${count}:`, ...lines, ...variableWarnings].join("\n"),
  );
}

/** Formats the problems as Go's YAML library does. */
function createParseError(
  fileName: string | undefined,
  file: FileLayer,
  expand: boolean,
): ConfigError {
  const lines = file.problems.map(({ line, column, text }) =>
    file.hasSyntaxError ? `line ${line}: ${text} (column ${column})` : `  line ${line}: ${text}`,
  );
  const details = file.hasSyntaxError
    ? `yaml: ${lines.join("; ")}`
    : `yaml: unmarshal errors:\n${lines.join("\n")}`;
  const hint = expand ? "" : EXPAND_HINT;
  const message = `failed parsing config: ${fileName ?? "built in"}: ${details}${hint}`;
  return new ConfigError("file", message);
}

// Finds the line that causes a validation problem: the first key whose removal makes it disappear.
// Searching by trial means that checks need not declare which keys they read.

/** Bounds the number of keys tried. Real files have fewer. */
const MAX_KEYS_TRIED = 2_000;

/**
 * Adds a source position to each problem where possible. `check` validates a variant of the file
 * and returns its problems.
 */
function locateProblems(
  problems: readonly string[],
  { layer, positions }: FileLayer,
  check: (layer: Layer) => readonly string[],
): readonly ConfigProblem[] {
  const unlocated = new Set(problems);
  const found = new Map<string, SourcePosition>();
  for (const path of [...layer.keys()].slice(0, MAX_KEYS_TRIED)) {
    if (unlocated.size === 0) break;
    const position = positions.get(path);
    if (position === undefined) continue;
    const without = new Map(layer);
    without.delete(path);
    const remaining = new Set(check(without));
    for (const text of unlocated) {
      if (remaining.has(text)) continue;
      found.set(text, { line: position.line, column: position.column });
      unlocated.delete(text);
    }
  }
  return problems.map((text) => ({ text, ...found.get(text) }));
}

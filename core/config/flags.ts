/**
 * Parses Go-style flags: `-x=v`, `-x v`, `--x=v` and bare booleans. A flag sets a configuration key
 * or controls the process itself.
 */

import { nearestFlag } from "../lib/text/nearest.ts";
import { ConfigError } from "./config-error.ts";
import { FLAGS, isScalar, type Key } from "./keys.ts";
import { invalidFlagValueMessage, SCALARS } from "./scalars.ts";
import type { Layer, Value } from "./value.ts";

/** The flags that do not map directly to one configuration key, with their help texts. */
export const PROCESS_FLAGS = {
  "data-dir": "directory for all data (default ./lokits-data)",
  listen: "HTTP address, such as 0.0.0.0:3100 (default 127.0.0.1:3100)",
  store: "bucket or directory for chunks and index, such as s3://bucket?region=eu-west-1",
  retention: "delete logs older than this, such as 30d, and enable delete requests",
  join: "the members of a cluster that keeps three copies, such as logs-1,logs-2,logs-3",
  "secret-file": "file with the secret that the members of a cluster share",
  "read-only": "only query the bucket, such as that of a running Loki; join no cluster",
  "config.file": "configuration file; of a comma-separated list, the first that exists",
  "config.expand-env": "expand environment variables in the configuration file",
  "print-config-stderr": "print the configuration on stderr before starting",
  "log-config-reverse-order": "log the configuration, last line first",
  "verify-config": "check the configuration and exit",
  "list-targets": "list the targets and exit",
  health: "exit with 0 if the server with this configuration is ready, else with 1",
  "health.url": "URL for -health, if not the configured address",
  version: "print the version and exit",
  help: "print the flags and exit",
  h: "print the flags and exit",
} as const;

export type ProcessFlag = keyof typeof PROCESS_FLAGS;

/** The process flags that take a value, with the placeholder shown in the help. */
export const VALUE_HINTS: Readonly<Record<string, string>> = {
  "data-dir": "DIR",
  listen: "[HOST:]PORT",
  store: "BUCKET",
  retention: "DURATION",
  join: "HOST[:PORT],...",
  "secret-file": "FILE",
  "config.file": "FILE",
  "health.url": "URL",
};
export const FLAGS_WITH_VALUE: ReadonlySet<string> = new Set(Object.keys(VALUE_HINTS));

/** The flags that a program accepts. */
export interface KnownFlags<Name extends string> {
  readonly keys: ReadonlyMap<string, Key>;
  readonly process: Readonly<Record<Name, string>>;
  /** The process flags that take a value. */
  readonly valueFlags: ReadonlySet<string>;
}

const SERVER_FLAGS: KnownFlags<ProcessFlag> = {
  keys: FLAGS,
  process: PROCESS_FLAGS,
  valueFlags: FLAGS_WITH_VALUE,
};

/**
 * `layer` holds the configuration values by key path, and `process` the raw text of the other
 * flags.
 */
export interface ParsedFlags<Name extends string = ProcessFlag> {
  readonly layer: Layer;
  readonly process: Readonly<Partial<Record<Name, string>>>;
}

/** The legacy prefix of the compactor's flags, which is accepted in place of `compactor.`. */
const LEGACY_COMPACTOR_PREFIX = /^boltdb\.shipper\.compactor\./;

/**
 * Parses the server's command line. Throws a ConfigError of kind "flag", with the messages of Go's
 * flag package.
 */
export function readFlags(args: readonly string[]): ParsedFlags {
  return readProgramFlags(SERVER_FLAGS, args);
}

/** Like `readFlags`, for another program's flags. */
export function readProgramFlags<Name extends string>(
  flagSet: KnownFlags<Name>,
  args: readonly string[],
): ParsedFlags<Name> {
  const { keys } = flagSet;
  const layer = new Map<string, Value>();
  const process: Partial<Record<Name, string>> = {};
  for (let index = 0; index < args.length; index++) {
    const arg = args[index]!;
    // Match one or two dashes, the name, and an optional `=value`.
    const [, name, inlineValue] = /^--?([^-=][^=]*)(?:=([\s\S]*))?$/.exec(arg) ?? [];
    if (name === undefined) {
      const followsGlob = /^--?collect$/.test(args[index - 2] ?? "");
      const hint = followsGlob
        ? "; put a glob in quotes, and repeat --collect for each source"
        : "";
      throw createFlagError(badSyntaxMessage(arg) + hint);
    }
    const key = keys.get(name) ?? keys.get(name.replace(LEGACY_COMPACTOR_PREFIX, "compactor."));
    if (key === undefined && !Object.hasOwn(flagSet.process, name))
      throw unknownFlagError(name, arg.startsWith("--") ? "--" : "-", flagSet);
    const isBoolean = key === undefined ? !flagSet.valueFlags.has(name) : key.type === "bool";
    const text = inlineValue ?? (isBoolean ? "true" : args[++index]);
    if (text === undefined) throw createFlagError(`flag needs an argument: -${name}`);
    if (key !== undefined) layer.set(key.path, parseFlagValue(key, text, layer.get(key.path)));
    else {
      if (isBoolean) checkBoolean(name, text);
      const earlier = name === "join" ? process[name as Name] : undefined;
      process[name as Name] = earlier === undefined ? text : `${earlier},${text}`;
    }
  }
  return { layer, process };
}

/** Whether a boolean flag was given and is true. */
export function isOn(value: string | undefined): boolean {
  return value !== undefined && SCALARS.bool.parseFlag(value) === true;
}

/**
 * Parses a flag's value. A list flag may be repeated or comma-separated; its items are appended to
 * those in `previousItems`.
 */
function parseFlagValue(
  { flag, type }: Key,
  text: string,
  previousItems: Value | undefined,
): Value {
  if (!isScalar(type)) return [...((previousItems ?? []) as readonly string[]), ...splitList(text)];
  try {
    return SCALARS[type].parseFlag(text);
  } catch (error) {
    throw createFlagError(invalidFlagValueMessage(flag, type, text, error));
  }
}

function splitList(text: string): readonly string[] {
  return text === "" ? [] : text.split(",");
}

function checkBoolean(name: string, text: string): void {
  try {
    SCALARS.bool.parseFlag(text);
  } catch (error) {
    throw createFlagError(invalidFlagValueMessage(name, "bool", text, error));
  }
}

function badSyntaxMessage(arg: string): string {
  return arg.startsWith("-") ? `bad flag syntax: ${arg}` : `unexpected argument: ${arg}`;
}

/** The advice uses as many dashes as the user did. */
function unknownFlagError(name: string, dashes: string, known: KnownFlags<string>): ConfigError {
  const suggestion = nearestFlag(name, [...known.keys.keys(), ...Object.keys(known.process)]);
  const hint = suggestion === undefined ? "" : `, did you mean ${dashes}${suggestion}?`;
  return createFlagError(`flag provided but not defined: -${name}${hint}`, dashes);
}

function createFlagError(text: string, dashes = "-"): ConfigError {
  return new ConfigError(
    "flag",
    `${text}\nRun with ${dashes}help to get list of available parameters`,
  );
}

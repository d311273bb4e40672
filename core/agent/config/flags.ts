/**
 * Parses promtail's Go-style flags: those that set configuration keys, and those that control the
 * process.
 */

import { type KnownFlags, type ParsedFlags, readProgramFlags } from "../../config/flags.ts";
import { type Key, keysIn, FLAGS as LOKI_FLAGS } from "../../config/keys.ts";
import { AGENT_KEY_TREE } from "./config.ts";

const PROCESS_FLAGS = {
  "config.file": "Promtail configuration file; of a comma-separated list, the first is used",
  "config.expand-env": "expand environment variables in the configuration file",
  "check-syntax": "check the configuration and exit",
  "dry-run": "print what would be sent, and send nothing",
  once: "send the current contents of files and the journal, then exit",
  inspect: "print what each stage of a pipeline changes",
  "print-config-stderr": "print the configuration on stderr before starting",
  "log-config-reverse-order": "log the configuration, last line first",
  store: "write directly to this bucket, and exit when all files are read",
  "store-config": "Loki's configuration, for the schema of --store",
  "org-id": "tenant for lines written to a bucket",
  version: "print the version and exit",
  help: "print the flags and exit",
  h: "print the flags and exit",
} as const;

export type AgentFlag = keyof typeof PROCESS_FLAGS;

const STRING_FLAGS: ReadonlySet<string> = new Set<AgentFlag>([
  "config.file",
  "store",
  "store-config",
  "org-id",
]);

const KEYS_BY_FLAG: ReadonlyMap<string, Key> = new Map(
  [...keysIn(AGENT_KEY_TREE)].filter(({ flag }) => flag !== "").map((key) => [key.flag, key]),
);

const AGENT_FLAGS: KnownFlags<AgentFlag> = {
  keys: KEYS_BY_FLAG,
  process: PROCESS_FLAGS,
  valueFlags: STRING_FLAGS,
};

/** Parses the command line. Throws a ConfigError of kind "flag" for an invalid flag. */
export function readAgentFlags(args: readonly string[]): ParsedFlags<AgentFlag> {
  return readProgramFlags(AGENT_FLAGS, args);
}

export function formatAgentUsage(): string {
  const lines = [
    ...Object.entries(PROCESS_FLAGS).map(([name, text]) => [name, text] as const),
    ...[...KEYS_BY_FLAG]
      .filter(([name]) => !LOKI_FLAGS.has(name))
      .map(([name, { path }]) => [name, `the key ${path}`] as const),
  ];
  const shown = lines.filter(([name]) => name !== "h").sort(([a], [b]) => (a < b ? -1 : 1));
  const flagsText = shown.map(([name, text]) => `  -${name}\n    \t${text}\n`).join("");
  const footer = "Flags of the server (-server.*, -log.*) are those of lokits serve.\n";
  return `Usage of lokits ingest with promtail's configuration:\n${flagsText}${footer}`;
}

/** Describes commands and their options as plain data, for help, completions and the manual page. */

import type { ArgsDef, CommandDef, CommandMeta } from "citty";
import { FLAGS_WITH_VALUE, PROCESS_FLAGS, VALUE_HINTS } from "../../../core/config/flags.ts";
import type { FlagDefinitions } from "../../terminal/flags.ts";

export interface CommandDescription {
  /** A subcommand's name includes its parent: `compact verify`. */
  readonly name: string;
  /** The first line of its description. */
  readonly summary: string;
  /** The rest of the description, including examples. */
  readonly details: string;
  readonly options: readonly OptionDescription[];
  readonly positionals: readonly { name: string; summary: string; required: boolean }[];
  readonly subcommandNames: readonly string[];
}

export interface OptionDescription {
  readonly name: string;
  readonly short: string | undefined;
  readonly summary: string;
  readonly takesValue: boolean;
  readonly valueHint: string;
  readonly choices: readonly string[];
  readonly defaultValue: string | undefined;
}

export function describeCommand(
  name: string,
  command: CommandDef,
  subcommandNames: readonly string[],
): CommandDescription {
  const { description = "" } = (command.meta ?? {}) as CommandMeta;
  const [summary = "", ...rest] = description.split("\n");
  const entries = Object.entries((command.args ?? {}) as ArgsDef).filter(([option]) =>
    appliesTo(name, option),
  );
  return {
    name,
    summary,
    details: rest.join("\n").trim(),
    options: [
      ...(name === "serve" ? [COLLECT_OPTION, ...SERVE_OPTIONS] : []),
      ...entries.filter(([, { type }]) => type !== "positional").map(describeOption),
      HELP,
    ],
    positionals: entries
      .filter(([, { type }]) => type === "positional")
      .map(([argName, { description = "", required = false }]) => {
        return { name: argName, summary: description, required: required === true };
      }),
    subcommandNames,
  };
}

/**
 * Whether help should list the option for this command. For logcli compatibility, some commands
 * parse shared flags that they do not support.
 */
function appliesTo(command: string, option: string): boolean {
  if (option === "stdin") return command === "query" || command === "instant-query";
  return !(command === "delete" && BUCKET_OPTIONS.includes(option));
}

const BUCKET_OPTIONS = ["store", "config.file", "remote-schema", "schema-store"];

const HELP = describeOption([
  "help",
  { type: "boolean", alias: "h", description: "Print this help" },
]);

/** The process flags of `serve`. The flags for configuration keys are too many to list. */
const SERVE_OPTIONS = Object.entries(PROCESS_FLAGS)
  .filter(([name]) => name !== "h" && name !== "help")
  .map(([name, description]) => {
    const type = FLAGS_WITH_VALUE.has(name) ? "string" : "boolean";
    const valueHint = VALUE_HINTS[name] ?? "";
    return describeOption([name, { type, description, valueHint }]);
  });

const COLLECT_OPTION = describeOption([
  "collect",
  {
    type: "string",
    valueHint: "SOURCE",
    description: "collect this host's logs: docker, journal or a quoted glob; repeatable",
  },
]);

function describeOption([name, def]: [string, FlagDefinitions[string]]): OptionDescription {
  const aliases = "alias" in def ? [def.alias ?? []].flat() : [];
  return {
    name,
    short: aliases.find((alias) => alias.length === 1),
    summary: (def.description ?? "") + (def.variable ? ` (${def.variable})` : ""),
    takesValue: def.type !== "boolean",
    valueHint: def.valueHint ?? "TEXT",
    choices: def.type === "enum" ? (def.options ?? []) : [],
    defaultValue: "default" in def && typeof def.default === "string" ? def.default : undefined,
  };
}

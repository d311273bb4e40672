/**
 * Reorders the command line so that the command name comes first. This is needed because logcli,
 * Loki's CLI, also accepts flags before the command, as in `--addr URL labels`.
 */
import type { ArgsDef } from "citty";
import { CLIENT_ARGS } from "../client/client-flags.ts";
import { findFirstPositional } from "../terminal/flags.ts";
import { COMMANDS } from "./commands.ts";
import { LINE_FORMAT_ARGS, STORE_ARGS } from "./query/query-flags.ts";

/** Built-in flags of kingpin, logcli's parser, that map to commands. */
const COMMAND_BY_BUILTIN_FLAG: Readonly<Record<string, readonly string[]>> = {
  "--completion-script-bash": ["completion", "bash"],
  "--completion-script-zsh": ["completion", "zsh"],
  "--help-man": ["man"],
  "--help-long": ["help", "--long"],
};

const GLOBAL_FLAGS: ArgsDef = { ...CLIENT_ARGS, ...STORE_ARGS, ...LINE_FORMAT_ARGS };

/**
 * Turns `--addr URL labels` into `labels --addr URL`. Returns the arguments unchanged if a leading
 * flag or the command is unknown.
 */
export function moveCommandToFront(args: readonly string[]): string[] {
  const words = COMMAND_BY_BUILTIN_FLAG[args[0] ?? ""];
  if (words !== undefined) return [...words, ...args.slice(1)];
  const position = findFirstPositional(args, GLOBAL_FLAGS) ?? 0;
  const command = args[position]!;
  return COMMANDS[command] === undefined ? [...args] : [command, ...args.toSpliced(position, 1)];
}

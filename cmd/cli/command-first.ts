/**
 * Reorders the command line so that the command name comes first. This is needed because logcli,
 * Loki's CLI, also accepts flags before the command, as in `--addr URL labels`.
 */
import type { ArgsDef } from "citty";
import { CLIENT_ARGS } from "../client/client-flags.ts";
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
  let position = 0;
  while (args[position]?.startsWith("-")) {
    const consumed = args[position]!.startsWith("--")
      ? countLongFlagArgs(args[position]!)
      : countShortFlagArgs(args[position]!);
    if (consumed === undefined) return [...args];
    position += consumed;
  }
  const command = args[position];
  if (position === 0 || command === undefined || COMMANDS[command] === undefined) return [...args];
  return [command, ...args.slice(0, position), ...args.slice(position + 1)];
}

/**
 * Counts the arguments that `--name`, `--no-name` or `--name=value` consumes; undefined for an
 * unknown flag.
 */
function countLongFlagArgs(word: string): number | undefined {
  if (word.includes("=")) return 1;
  const name = word.slice(2);
  const definition = findFlag(name);
  if (definition !== undefined) return definition.type === "boolean" ? 1 : 2;
  return name.startsWith("no-") && findFlag(name.slice(3))?.type === "boolean" ? 1 : undefined;
}

/**
 * Counts the arguments that a group of short flags such as `-qo` consumes, or returns undefined for
 * an unknown flag. A flag that needs a value takes the rest of the group, or the next argument if
 * it is last in the group.
 */
function countShortFlagArgs(word: string): number | undefined {
  for (const [index, letter] of [...word].entries()) {
    // Skip the leading dash.
    if (index === 0) continue;
    const definition = findFlag(letter);
    if (definition === undefined) return undefined;
    if (definition.type !== "boolean") return index === word.length - 1 ? 2 : 1;
  }
  return 1;
}

function findFlag(name: string): ArgsDef[string] | undefined {
  const named = Object.entries(GLOBAL_FLAGS).find(
    ([long, definition]) =>
      long === name || ("alias" in definition && [definition.alias].flat().includes(name)),
  );
  return named?.[1];
}

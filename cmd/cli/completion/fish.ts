/** Generates the fish completion script, with one `complete` line for each command and option. */
import type { CommandDescription } from "../help/command-descriptions.ts";
import { LABEL_COMMANDS } from "./label-commands.ts";

export function generateFishCompletion(commands: readonly CommandDescription[]): string {
  const lines = [
    "# fish completion for lokits",
    `function __lokits_find_labels
  set -l words (commandline -opc)
  set -l token (commandline -ct | string trim -l -c \\')
  string match -q -- '-*' "$token"; and return 1
  set -g __lokits_labels "$token"($words[1] completion labels $words[2..-1] "$token" 2>/dev/null)
  set -q __lokits_labels[1]
end`,
    `complete -c lokits -n '__fish_seen_subcommand_from ${LABEL_COMMANDS.join(" ")}; and __lokits_find_labels' -f -a '$__lokits_labels'`,
  ];
  for (const command of commands) {
    const { name, summary, subcommandNames } = command;
    const words = name.split(" ");
    const inCommand = words.map((word) => `__fish_seen_subcommand_from ${word}`).join("; and ");
    const hasSubcommands = commands.some((other) => other.name.startsWith(`${name} `));
    // This condition holds until one of the command's subcommands has been typed.
    const beforeAction = `${inCommand}; and not __fish_seen_subcommand_from ${subcommandNames.join(" ")}`;
    const condition = hasSubcommands ? beforeAction : inCommand;
    if (words.length === 1) {
      lines.push(`complete -c lokits -n __fish_use_subcommand -f -a ${name} -d ${quote(summary)}`);
    }
    for (const action of subcommandNames)
      lines.push(`complete -c lokits -n '${beforeAction}' -f -a ${action}`);
    lines.push(...formatOptions(command, `'${condition}'`));
    // Shared flags may also precede the command. `labels` has just those flags, so its list is
    // used.
    if (name === "labels") lines.push(...formatOptions(command, "__fish_use_subcommand"));
  }
  return `${lines.join("\n")}\n`;
}

/**
 * In fish's `complete`, -l, -s and -o declare a long, a short and a single-dash option. -r requires
 * a value, and `-x -a` lists the only values to offer.
 */
function formatOptions(
  { name: command, options }: CommandDescription,
  condition: string,
): string[] {
  return options.map(({ name, short, summary, takesValue, choices }) => {
    const letter = short === undefined ? "" : ` -s ${short}`;
    let value = takesValue ? " -r" : "";
    if (choices.length > 0) value = ` -x -a '${choices.join(" ")}'`;
    // The flags of `serve` may also have a single dash.
    const singleDash = command === "serve" ? ` -o ${name}` : "";
    return `complete -c lokits -n ${condition} -l ${name}${singleDash}${letter}${value} -d ${quote(summary)}`;
  });
}

function quote(words: string): string {
  return `'${words.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}

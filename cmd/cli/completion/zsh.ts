/** Generates the zsh completion script, with option descriptions. */
import type { CommandDescription } from "../help/command-descriptions.ts";
import { LABEL_COMMANDS } from "./label-commands.ts";

export function generateZshCompletion(commands: readonly CommandDescription[]): string {
  // A name with a space, such as "compact verify", is a subcommand.
  const topLevel = commands.filter(({ name }) => !name.includes(" "));
  const names = topLevel.map(({ name, summary }) => `    '${name}:${escapeSpec(summary)}'`);
  /**
   * The flags that may precede a command. `labels` has just the shared flags, so its definition is
   * used.
   */
  const globals = commands.find(({ name }) => name === "labels")!;
  const cases = topLevel.map((command) => {
    const subcommands = commands.filter(({ name }) => name.startsWith(`${command.name} `));
    if (subcommands.length === 0) return `    ${command.name}) ${printArguments(command)} ;;`;
    const subcommandCases = subcommands.map((subcommand) => {
      const word = subcommand.name.slice(command.name.length + 1);
      return `      ${word}) shift words; (( CURRENT-- )); ${printArguments(subcommand)} ;;`;
    });
    return `    ${command.name}) case "\${words[2]}" in
${subcommandCases.join("\n")}
      *) ${printArguments(command)} ;;
    esac ;;`;
  });
  return `#compdef lokits
_lokits_labels() {
  local -a rests=(\${(f)"$("\${typed[1]}" completion labels "\${(@)typed[2,-2]}" "$PREFIX" 2>/dev/null)"})
  if (( ! $#rests )); then _files
  elif [[ $rests[1] == *= ]]; then compadd -Q -S '' -- "$PREFIX"\${^rests}
  else compadd -Q -- "$PREFIX"\${^rests}
  fi
}
_lokits() {
  local -a commands typed=("\${(@)words[1,CURRENT]}")
  commands=(
${names.join("\n")}
  )
  # Server and output options may come before the command.
  local -i at=2
  while (( at < CURRENT )) && (( ! \${commands[(I)\${words[at]}:*]} )); do (( at++ )); done
  if (( at >= CURRENT )); then
    _describe command commands
    ${printArguments({ ...globals, positionals: [], subcommandNames: [] })}
    return
  fi
  local command="\${words[at]}"
  words=("\${(@)words[at,-1]}")
  (( CURRENT -= at - 1 ))
  case "$command" in
${cases.join("\n")}
  esac
}
_lokits "$@"
`;
}

/** Builds the call to zsh's `_arguments` function that completes one command. */
function printArguments(command: CommandDescription): string {
  const { options, subcommandNames, positionals } = command;
  // The flags of `serve` may also have a single dash.
  const prefixes = command.name === "serve" ? ["--", "-"] : ["--"];
  // In a spec, `*` makes the option repeatable. A trailing `+` or `=` lets the value share the
  // option's word, as in `-oraw` or `--output=raw`.
  const specs = options.flatMap(({ name, short, summary, takesValue, choices }) => {
    const value = choices.length > 0 ? `(${choices.join(" ")})` : "_files";
    const rest = `[${escapeSpec(summary)}]${takesValue ? `:value:${value}` : ""}`;
    const letter = short === undefined ? [] : [`'*-${short}${takesValue ? "+" : ""}${rest}'`];
    const words = prefixes.map((prefix) => `'*${prefix}${name}${takesValue ? "=" : ""}${rest}'`);
    return [...letter, ...words];
  });
  if (subcommandNames.length > 0) specs.push(`'1:action:(${subcommandNames.join(" ")})'`);
  else if (positionals.length > 0)
    specs.push(
      `'*:argument:${LABEL_COMMANDS.includes(command.name) ? "_lokits_labels" : "_files"}'`,
    );
  return `_arguments -s ${specs.join(" \\\n      ")}`;
}

/**
 * Escapes single quotes for the shell, and brackets and colons, which delimit the parts of a spec.
 */
function escapeSpec(words: string): string {
  return words.replaceAll("'", "'\\''").replaceAll(/[[\]:]/g, "\\$&");
}

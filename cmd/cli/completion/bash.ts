/** Generates the completion script for bash 4. It does not need the bash-completion package. */
import type { CommandDescription } from "../help/command-descriptions.ts";
import { LABEL_COMMANDS } from "./label-commands.ts";

export function generateBashCompletion(commands: readonly CommandDescription[]): string {
  const names = commands.filter((command) => !isSubcommand(command)).map(({ name }) => name);
  // `labels` has only the flags that all commands share, which may also precede a command.
  const globalOptions = commands.find(({ name }) => name === "labels")!.options;
  const subcommandCases = commands
    .filter(isSubcommand)
    .map(({ name }) => `    "${name}") command="${name}" ;;`);
  const wordCases = commands.map(({ name, options, subcommandNames }) => {
    const words = [...subcommandNames, ...listFlags(options)].join(" ");
    return `    "${name}") words="${words}" ;;`;
  });
  return `# bash completion for lokits
_lokits() {
  local cur="\${COMP_WORDS[COMP_CWORD]}" prev="\${COMP_WORDS[COMP_CWORD-1]}"
  local command="" action="" words="" at rest
  # Bash splits --name=value into three words.
  if [ "$cur" = "=" ]; then cur=""
  elif [ "$prev" = "=" ]; then prev="\${COMP_WORDS[COMP_CWORD-2]}"
  fi
  COMPREPLY=()
  for ((at = 1; at < COMP_CWORD; at++)); do
    case "\${COMP_WORDS[at]}" in
      ${names.join("|")}|help)
        command="\${COMP_WORDS[at]}"
        if ((at + 1 < COMP_CWORD)); then action="\${COMP_WORDS[at+1]}"; fi
        break ;;
    esac
  done
  case "$command $prev" in
${formatCommandValueCases(commands).join("\n")}
  esac
  case "$prev" in
${formatValueCases(commands).join("\n")}
  esac
  case "$command" in
    ${LABEL_COMMANDS.join("|")})
      if [[ "$cur" != -* ]]; then
        while IFS= read -r rest; do
          COMPREPLY+=("\${cur#[\\'\\"]}$rest")
        done < <("\${COMP_WORDS[0]}" completion labels "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
        if [[ "\${COMPREPLY[0]-}" == *= ]]; then compopt -o nospace 2>/dev/null; fi
        if ((\${#COMPREPLY[@]})); then return; fi
      fi ;;
  esac
  case "$command $action" in
${subcommandCases.join("\n")}
  esac
  case "$command" in
    "") words="${[...names, "help", ...listFlags(globalOptions)].join(" ")}" ;;
    help) words="${names.join(" ")}" ;;
${wordCases.join("\n")}
  esac
  # The flags of serve may also have a single dash.
  if [[ "$command" == serve && "$cur" == -[^-]* ]]; then words="\${words//--/-}"; fi
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -o default -F _lokits lokits
`;
}

/** A subcommand's name has two words, such as "compact verify". */
function isSubcommand({ name }: CommandDescription): boolean {
  return name.includes(" ");
}

/**
 * Returns the `case` branches that complete a flag's value in one particular command. They are
 * tried first, because a flag such as --output has different choices in different commands.
 */
function formatCommandValueCases(commands: readonly CommandDescription[]): string[] {
  const cases: string[] = [];
  for (const command of commands) {
    if (isSubcommand(command) || command.subcommandNames.length > 0) continue;
    for (const option of command.options) {
      if (option.choices.length === 0) continue;
      const patterns = listSpellings(option).map((flag) => `"${command.name} ${flag}"`);
      cases.push(formatChoicesCase(patterns.join("|"), option.choices));
    }
  }
  return cases;
}

/**
 * Returns the `case` branches that complete a flag's value in any command. The last branch offers
 * no words, for the flags that take arbitrary text.
 */
function formatValueCases(commands: readonly CommandDescription[]): string[] {
  const choicesByFlag = new Map<string, string[]>();
  const freeTextFlags = new Set<string>();
  for (const option of commands.flatMap(({ options }) => options)) {
    if (!option.takesValue) continue;
    for (const flag of listSpellings(option)) {
      const earlierChoices = choicesByFlag.get(flag) ?? [];
      if (option.choices.length === 0) freeTextFlags.add(flag);
      else choicesByFlag.set(flag, [...earlierChoices, ...option.choices]);
    }
  }
  const choiceCases = [...choicesByFlag].map(([flag, choices]) => formatChoicesCase(flag, choices));
  const flagsWithoutChoices = [...freeTextFlags].filter((flag) => !choicesByFlag.has(flag));
  return [...choiceCases, `    ${flagsWithoutChoices.join("|")}) return ;;`];
}

function formatChoicesCase(pattern: string, choices: readonly string[]): string {
  const words = [...new Set(choices)].join(" ");
  return `    ${pattern}) COMPREPLY=($(compgen -W "${words}" -- "$cur")); return ;;`;
}

/** Returns, for example, `--output` and `-o`. */
function listSpellings({ name, short }: CommandDescription["options"][number]): string[] {
  return short === undefined ? [`--${name}`] : [`--${name}`, `-${short}`];
}

function listFlags(options: CommandDescription["options"]): string[] {
  return options.map(({ name }) => `--${name}`);
}

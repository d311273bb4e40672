/** `lokits completion SHELL`: a script that completes commands and options, made from their definitions. */
import { type ArgsDef, type CommandDef, defineCommand } from "citty";
import { parseFlags, UsageError } from "../../terminal/flags.ts";
import { writeStdout } from "../../terminal/output.ts";
import type { CommandDescription } from "../help/command-descriptions.ts";
import { printBash } from "./bash.ts";
import { printFish } from "./fish.ts";
import { printZsh } from "./zsh.ts";

const args: ArgsDef = {
  shell: { type: "positional", description: "bash, zsh or fish", required: true },
};

export const completionCommand = (
  describeCommands: () => Promise<CommandDescription[]>,
): CommandDef =>
  defineCommand({
    meta: {
      name: "completion",
      description: `Print a shell completion script

Examples:
  lokits completion bash > /etc/bash_completion.d/lokits
  lokits completion zsh > "\${fpath[1]}/_lokits"
  lokits completion fish > ~/.config/fish/completions/lokits.fish`,
    },
    args,
    run: async ({ rawArgs }) => {
      const [shell] = parseFlags(rawArgs, { args: {} }).positionals;
      const print =
        shell !== undefined && Object.hasOwn(SCRIPTS, shell) ? SCRIPTS[shell] : undefined;
      if (print === undefined)
        throw new UsageError(`expected bash, zsh or fish but got "${shell ?? ""}"`);
      await writeStdout(print(await describeCommands()));
      return 0;
    },
  });

const SCRIPTS: Readonly<Record<string, (commands: readonly CommandDescription[]) => string>> = {
  bash: printBash,
  zsh: printZsh,
  fish: printFish,
};

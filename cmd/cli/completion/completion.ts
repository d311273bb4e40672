/**
 * `lokits completion SHELL`: prints a shell completion script that is generated from the command
 * definitions.
 */
import { type ArgsDef, type CommandDef, defineCommand } from "citty";
import { parseFlags, UsageError } from "../../terminal/flags.ts";
import { writeStdout } from "../../terminal/output.ts";
import type { CommandDescription } from "../help/command-descriptions.ts";
import { generateBashCompletion } from "./bash.ts";
import { generateFishCompletion } from "./fish.ts";
import { generateZshCompletion } from "./zsh.ts";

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
      const generate =
        shell !== undefined && Object.hasOwn(GENERATORS, shell) ? GENERATORS[shell] : undefined;
      if (generate === undefined)
        throw new UsageError(`expected bash, zsh or fish but got "${shell ?? ""}"`);
      await writeStdout(generate(await describeCommands()));
      return 0;
    },
  });

const GENERATORS: Readonly<Record<string, (commands: readonly CommandDescription[]) => string>> = {
  bash: generateBashCompletion,
  zsh: generateZshCompletion,
  fish: generateFishCompletion,
};

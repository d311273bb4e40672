/** `lokits completion SHELL`: prints a shell completion script. */
import { type ArgsDef, type CommandDef, defineCommand } from "citty";
import { parseFlags, rejectExtraArgs, UsageError } from "../../terminal/flags.ts";
import { print, writeStdout } from "../../terminal/output.ts";
import type { CommandDescription } from "../help/command-descriptions.ts";
import { SCRIPTS } from "./scripts.ts";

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

It also completes label names and values, from the server or bucket that the command would read.

Examples:
  lokits completion bash > /etc/bash_completion.d/lokits
  lokits completion zsh > "\${fpath[1]}/_lokits"
  lokits completion fish > ~/.config/fish/completions/lokits.fish`,
    },
    args,
    run: async ({ rawArgs }) => {
      // The scripts call this with the words that have been typed.
      if (rawArgs[0] === "words") {
        const { findCandidates } = await import("./candidates.ts");
        await print(await findCandidates(await describeCommands(), rawArgs.slice(1)));
        return 0;
      }
      const flags = parseFlags(rawArgs, args);
      rejectExtraArgs(flags, args);
      const [shell = ""] = flags.positionals;
      const script = SCRIPTS.get(shell);
      if (script === undefined)
        throw new UsageError(`expected bash, zsh or fish but got "${shell}"`);
      await writeStdout(script);
      return 0;
    },
  });

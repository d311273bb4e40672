/** `lokits rules` without a subcommand, which provides the help and a usage error. */
import { type CommandDef, defineCommand } from "citty";
import { UsageError } from "../../terminal/flags.ts";

export const command: CommandDef = defineCommand({
  meta: {
    name: "rules",
    description: `Check, test and upload alerting and recording rules

Examples:
  lokits rules check rules/
  lokits rules sync rules/

Tools:
  rules check     Report what a ruler would reject
  rules lint      Also find likely mistakes
  rules test      Run unit tests for rules
  rules diff      Compare files with a server's rules
  rules sync      Upload rule files to a server
  rules backfill  Evaluate recording rules on past logs`,
  },
  args: {},
  run: ({ rawArgs: [subcommand = ""] }) => {
    throw new UsageError(
      `expected one of check, lint, test, diff, sync, backfill but got "${subcommand}"`,
    );
  },
});

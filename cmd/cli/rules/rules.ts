/**
 * `lokits rules`: dispatches to the subcommands that check, test and upload alerting and recording
 * rules.
 */
import { type CommandDef, defineCommand } from "citty";
import { UsageError } from "../../terminal/flags.ts";

const SUBCOMMANDS: ReadonlyMap<string, () => Promise<CommandDef>> = new Map([
  ["check", async () => (await import("./check.ts")).checkCommand],
  ["lint", async () => (await import("./check.ts")).lintCommand],
  ["test", async () => (await import("./unit-tests.ts")).command],
  ["diff", async () => (await import("./sync.ts")).diffCommand],
  ["sync", async () => (await import("./sync.ts")).syncCommand],
  ["backfill", async () => (await import("./backfill.ts")).command],
]);

/**
 * Loads the subcommand named by the first argument. Falls back to the parent command, which
 * provides the help and a usage error.
 */
export async function resolveRulesCommand([
  subcommand = "",
]: readonly string[]): Promise<CommandDef> {
  return (await SUBCOMMANDS.get(subcommand)?.()) ?? command;
}

const command: CommandDef = defineCommand({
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
      `expected one of ${[...SUBCOMMANDS.keys()].join(", ")} but got "${subcommand}"`,
    );
  },
});

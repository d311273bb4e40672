/** `lokits compact`: runs one compactor pass, or dispatches to a subcommand. */
import { type ArgsDef, type CommandContext, type CommandDef, defineCommand } from "citty";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { openBuckets } from "../../stores/open-buckets.ts";
import { parseFlags, UsageError } from "../../terminal/flags.ts";
import { command as passCommand, readPassLocation } from "./pass.ts";

const SUBCOMMANDS: Record<string, () => Promise<CommandDef>> = {
  inspect: async () => (await import("./inspect.ts")).command,
  verify: async () => (await import("./verify.ts")).command,
  rebuild: async () => (await import("./rebuild.ts")).command,
  "accept-loss": async () => (await import("./accept-loss.ts")).command,
  backup: async () => (await import("./backup.ts")).command,
  migrate: async () => (await import("./migrate.ts")).command,
  stats: async () => (await import("./stats.ts")).command,
  index: async () => (await import("./index-command.ts")).command,
};

const SUBCOMMAND_SUMMARIES: Record<string, string> = {
  inspect: "show one chunk or index file",
  verify: "list what is missing, truncated, damaged or orphaned",
  rebuild: "rebuild the index from the chunks",
  "accept-loss": "let queries succeed without lost lines",
  backup: "make a consistent copy of a bucket that is in use",
  migrate: "copy a bucket, or convert its index",
  stats: "count lines, bytes, streams and label values by tenant and day",
  index: "build missing index segments",
};

/**
 * Validates the arguments and the bucket, then runs one compactor pass. Without this check, a
 * mistyped read-only subcommand would start a pass and modify the bucket.
 */
async function runCheckedPass(context: CommandContext): Promise<unknown> {
  const { rawArgs } = context;
  const flags = parseFlags(rawArgs, passCommand.args as ArgsDef);
  const [subcommand] = flags.positionals;
  if (subcommand !== undefined) {
    const names = Object.keys(SUBCOMMANDS).join(", ");
    throw new UsageError(
      `unknown subcommand "${subcommand}", want one of ${names}, or none for one pass`,
    );
  }
  await openBuckets({ ...readPassLocation(flags), logger: NOOP_LOGGER, mustExist: true });
  return await passCommand.run?.(context);
}

/** Selects the command from the arguments after `compact`. */
export async function resolveCompactCommand(args: readonly string[]): Promise<CommandDef> {
  const [name = ""] = args;
  return Object.hasOwn(SUBCOMMANDS, name) ? await SUBCOMMANDS[name]!() : command;
}

const command: CommandDef = defineCommand({
  ...passCommand,
  run: runCheckedPass,
  meta: async () => {
    const meta = await (typeof passCommand.meta === "function"
      ? passCommand.meta()
      : passCommand.meta);
    const list = Object.entries(SUBCOMMAND_SUMMARIES).map(
      ([subcommand, text]) => `  compact ${subcommand.padEnd(11)} ${text}`,
    );
    return { ...meta, description: `${meta?.description}\n\nTools:\n${list.join("\n")}` };
  },
});

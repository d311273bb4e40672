/** `lokits compact`: one pass of the compactor, or with a word after it one of the tools for buckets. */
import { type ArgsDef, type CommandContext, type CommandDef, defineCommand } from "citty";
import { SILENT } from "../../core/ports/journal.ts";
import { parseFlags, UsageError } from "../common/flags.ts";
import { openBuckets } from "../wire/storage/bucket.ts";
import { command as run } from "./pass.ts";

const tools: Record<string, () => Promise<CommandDef>> = {
  inspect: async () => (await import("./inspect.ts")).command,
  verify: async () => (await import("./verify.ts")).command,
  rebuild: async () => (await import("./rebuild.ts")).command,
  migrate: async () => (await import("./migrate.ts")).command,
  stats: async () => (await import("./stats.ts")).command,
  "skip-files": async () => (await import("./skip-files.ts")).command,
};

const summaries: Record<string, string> = {
  inspect: "show one chunk or index file",
  verify: "list what is missing, truncated, damaged or orphaned",
  rebuild: "rebuild the index from the chunks",
  migrate: "copy a bucket, or convert its index",
  stats: "count lines, bytes, streams and label values by tenant and day",
  "skip-files": "build missing index segments",
};

/** One pass, once it is sure that it was meant: a mistyped tool would change the bucket it was to look at. */
async function pass(context: CommandContext): Promise<unknown> {
  const { rawArgs } = context;
  const flags = parseFlags(rawArgs, { args: run.args as ArgsDef });
  const [word] = flags.positionals;
  if (word !== undefined) {
    const names = Object.keys(tools).join(", ");
    throw new UsageError(`there is no tool "${word}", want one of ${names}, or none for one pass`);
  }
  const [store, config] = [flags.text("store"), flags.text("config.file")];
  if (store !== undefined || config !== undefined)
    await openBuckets({ store, config, journal: SILENT, mustExist: true });
  return await run.run?.(context);
}

/** The command that these arguments, those after `compact`, are for. */
export async function commandOf(args: readonly string[]): Promise<CommandDef> {
  const [word = ""] = args;
  return (await tools[word]?.()) ?? command;
}

export const command: CommandDef = defineCommand({
  ...run,
  run: pass,
  meta: async () => {
    const meta = await (typeof run.meta === "function" ? run.meta() : run.meta);
    const list = Object.entries(summaries).map(
      ([word, text]) => `  compact ${word.padEnd(11)} ${text}`,
    );
    return { ...meta, description: `${meta?.description}\n\nTools:\n${list.join("\n")}` };
  },
});

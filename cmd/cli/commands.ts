/** The registry of all `lokits` commands. Each is imported on demand to keep startup fast. */
import type { CommandDef } from "citty";
import type { CommandDescription } from "./help/command-descriptions.ts";

/** `describe` may be a faster source of all descriptions than `describeCommands`. */
type CommandLoader = (describe?: () => Promise<CommandDescription[]>) => Promise<CommandDef>;

export const COMMANDS: Record<string, CommandLoader> = {
  serve: async () => (await import("./serve/serve.ts")).command,
  query: async () => (await import("./query/query.ts")).command,
  summary: async () => (await import("./summary/summary.ts")).command,
  alerts: async () => (await import("./alerts.ts")).command,
  outliers: async () => (await import("./outliers.ts")).command,
  mcp: async () => (await import("./mcp/mcp.ts")).command,
  tail: async () => (await import("./tail/tail.ts")).command,
  ingest: async () => (await import("./ingest/ingest.ts")).command,
  compact: async () => (await import("./compact/pass.ts")).command,
  rules: async () => (await import("./rules/rules.ts")).command,
  compare: async () => (await import("./compare/compare.ts")).command,
  cost: async () => (await import("./cost/cost.ts")).command,
  ring: async () => (await import("./ring/ring.ts")).command,
  doctor: async () => (await import("./doctor/doctor.ts")).command,
  "wal-replay": async () => (await import("./wal-replay.ts")).command,
  "instant-query": async () => (await import("./query/query.ts")).instantCommand,
  labels: async () => (await import("./logcli/labels.ts")).command,
  series: async () => (await import("./logcli/series.ts")).command,
  stats: async () => (await import("./logcli/stats.ts")).command,
  volume: async () => (await import("./logcli/volume.ts")).command,
  volume_range: async () => (await import("./logcli/volume.ts")).rangeCommand,
  "detected-fields": async () => (await import("./logcli/detected-fields.ts")).command,
  delete: async () => (await import("./logcli/delete.ts")).command,
  demo: async () => (await import("./demo/demo.ts")).command,
  "hash-password": async () => (await import("./hash-password/hash-password.ts")).command,
  completion: async (describe = describeCommands) =>
    (await import("./completion/completion.ts")).completionCommand(describe),
  man: async (describe = describeCommands) => (await import("./help/man.ts")).manCommand(describe),
  fmt: async () => (await import("./logcli/fmt.ts")).command,
};

/** The subcommands that have a definition of their own, such as `verify` in `compact verify`. */
const SUBCOMMANDS: Readonly<Record<string, Record<string, CommandLoader>>> = {
  compact: {
    verify: async () => (await import("./compact/verify.ts")).command,
    rebuild: async () => (await import("./compact/rebuild.ts")).command,
    "accept-loss": async () => (await import("./compact/accept-loss.ts")).command,
    backup: async () => (await import("./compact/backup.ts")).command,
    inspect: async () => (await import("./compact/inspect.ts")).command,
    migrate: async () => (await import("./compact/migrate.ts")).command,
    stats: async () => (await import("./compact/stats.ts")).command,
    index: async () => (await import("./compact/index-command.ts")).command,
  },
  rules: {
    check: async () => (await import("./rules/check.ts")).checkCommand,
    lint: async () => (await import("./rules/check.ts")).lintCommand,
    test: async () => (await import("./rules/unit-tests.ts")).command,
    diff: async () => (await import("./rules/sync.ts")).diffCommand,
    sync: async () => (await import("./rules/sync.ts")).syncCommand,
    backfill: async () => (await import("./rules/backfill.ts")).command,
  },
};

/** These include the actions that a command tells apart itself. */
export const SUBCOMMAND_NAMES: Readonly<Record<string, readonly string[]>> = {
  compact: Object.keys(SUBCOMMANDS["compact"]!),
  rules: Object.keys(SUBCOMMANDS["rules"]!),
  delete: ["create", "list", "cancel"],
  completion: ["bash", "zsh", "fish"],
};

/** Returns the loader of a command or of the subcommand that `args` start with, and its own arguments. */
export function findCommand(name: string, args: string[]): [CommandLoader, string[]] | undefined {
  if (!Object.hasOwn(COMMANDS, name)) return undefined;
  const load = Object.entries(SUBCOMMANDS[name] ?? {}).find(([word]) => word === args[0])?.[1];
  return load === undefined ? [COMMANDS[name]!, args] : [load, args.slice(1)];
}

/** Describes every command, followed by those of its subcommands that have their own definition. */
export async function describeCommands(onlyName?: string): Promise<CommandDescription[]> {
  const { describeCommand } = await import("./help/command-descriptions.ts");
  const descriptions: CommandDescription[] = [];
  for (const [name, load] of Object.entries(COMMANDS)) {
    if (onlyName !== undefined && name !== onlyName) continue;
    descriptions.push(describeCommand(name, await load(), SUBCOMMAND_NAMES[name] ?? []));
    for (const [word, loadSubcommand] of Object.entries(SUBCOMMANDS[name] ?? {}))
      descriptions.push(describeCommand(`${name} ${word}`, await loadSubcommand(), []));
  }
  return descriptions;
}

/** The registry of all `lokits` commands. Each is imported on demand to keep startup fast. */
import type { CommandDef } from "citty";
import type { CommandDescription } from "./help/command-descriptions.ts";

/**
 * A loader receives the arguments after the command's name, so that it can select a subcommand.
 * `describe` may be a faster source of all descriptions than `describeCommands`.
 */
type CommandLoader = (
  args?: readonly string[],
  describe?: () => Promise<CommandDescription[]>,
) => Promise<CommandDef>;

export const COMMANDS: Record<string, CommandLoader> = {
  serve: async () => (await import("./serve/serve.ts")).command,
  query: async () => (await import("./query/query.ts")).command,
  summary: async () => (await import("./summary/summary.ts")).command,
  alerts: async () => (await import("./alerts.ts")).command,
  outliers: async () => (await import("./outliers.ts")).command,
  mcp: async () => (await import("./mcp/mcp.ts")).command,
  tail: async () => (await import("./tail/tail.ts")).command,
  ingest: async () => (await import("./ingest/ingest.ts")).command,
  compact: async (args = []) => (await import("./compact/compact.ts")).resolveCompactCommand(args),
  rules: async (args = []) => (await import("./rules/rules.ts")).resolveRulesCommand(args),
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
  completion: async (_, describe = describeCommands) =>
    (await import("./completion/completion.ts")).completionCommand(describe),
  man: async (_, describe = describeCommands) =>
    (await import("./help/man.ts")).manCommand(describe),
  fmt: async () => (await import("./logcli/fmt.ts")).command,
};

/**
 * The subcommands of each command that has any, such as `verify` in `compact verify`.
 */
export const SUBCOMMAND_NAMES: Readonly<Record<string, readonly string[]>> = {
  compact: ["verify", "rebuild", "backup", "inspect", "migrate", "stats", "index"],
  rules: ["check", "lint", "test", "diff", "sync", "backfill"],
  delete: ["create", "list", "cancel"],
  completion: ["bash", "zsh", "fish"],
};

/** Describes every command, followed by those of its subcommands that have their own definition. */
export async function describeCommands(onlyName?: string): Promise<CommandDescription[]> {
  const { describeCommand } = await import("./help/command-descriptions.ts");
  const descriptions: CommandDescription[] = [];
  for (const [name, load] of Object.entries(COMMANDS)) {
    if (onlyName !== undefined && name !== onlyName) continue;
    const command = await load();
    const subcommandNames = SUBCOMMAND_NAMES[name] ?? [];
    descriptions.push(await describeCommand(name, command, subcommandNames));
    for (const action of subcommandNames) {
      const subcommand = await load([action]);
      if (subcommand !== command)
        descriptions.push(await describeCommand(`${name} ${action}`, subcommand, []));
    }
  }
  return descriptions;
}

/** Renders docs/reference/flags.md from the command definitions. */

import {
  type CommandDescription,
  describeCommand,
  type OptionDescription,
} from "../../cmd/cli/help/command-descriptions.ts";
import { CLIENT_ARGS } from "../../cmd/client/client-flags.ts";

const HEADER = `# Command flags

<!-- Generated. Update with: RECORD=1 bun test ./cmd/cli/help -->

\`lokits COMMAND --help\` shows the same flags with examples. Flags that override configuration keys are listed under [settings](settings.md),
and \`lokits ingest -help\` lists those of the [agent](../send/agent.md). See [commands](commands.md) for exit codes.`;

export function renderFlagReference(commands: readonly CommandDescription[]): string {
  // The client flags are described as a nameless command, so that their rows match those of real
  // commands.
  const clientRows = formatRows(describeCommand("", { args: CLIENT_ARGS }, []));
  const sections = commands.flatMap((command) => formatCommand(command, clientRows));
  return `${[HEADER, ...sections, "## Client flags", formatTable(clientRows)].join("\n\n")}\n`;
}

/** A command that has all the client flags links to them instead of repeating them. */
function formatCommand(command: CommandDescription, clientRows: readonly string[]): string[] {
  const rows = formatRows(command);
  const isClient = clientRows.every((row) => rows.includes(row));
  const ownRows = isClient ? rows.filter((row) => !clientRows.includes(row)) : rows;
  const link = isClient ? " Also accepts the [client flags](#client-flags)." : "";
  const blocks = [`## ${command.name}`, `${escapeMarkdown(command.summary)}.${link}`];
  if (ownRows.length > 0) blocks.push(formatTable(ownRows));
  return blocks;
}

function formatTable(rows: readonly string[]): string {
  return ["| Flag or argument | Default | Description |", "|---|---|---|", ...rows].join("\n");
}

function formatRows({ positionals, options }: CommandDescription): string[] {
  return [
    ...positionals.map(({ name, summary }) => formatRow(name.toUpperCase(), "", summary)),
    ...options.filter(({ name }) => name !== "help").map(formatOption),
  ];
}

function formatOption(option: OptionDescription): string {
  const { name, short, summary, takesValue, valueHint, choices, defaultValue = "" } = option;
  const alias = short === undefined ? "" : `-${short}, `;
  const value = takesValue ? ` ${valueHint}` : "";
  const description = choices.length > 0 ? `${summary}. One of: ${choices.join(", ")}` : summary;
  return formatRow(`${alias}--${name}${value}`, defaultValue, description);
}

function formatRow(syntax: string, defaultValue: string, description: string): string {
  const cells = [
    `\`${syntax}\``,
    defaultValue && `\`${defaultValue}\``,
    escapeMarkdown(description),
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

function escapeMarkdown(text: string): string {
  return text.replaceAll(/[\\<*$[]/g, "\\$&");
}

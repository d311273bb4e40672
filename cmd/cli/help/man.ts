/** `lokits man`: generates the manual page in troff format from the command definitions. */
import { type CommandDef, defineCommand } from "citty";
import { VERSION } from "../../platform/version.ts";
import { parseFlags, rejectExtraArgs } from "../../terminal/flags.ts";
import { writeStdout } from "../../terminal/output.ts";
import type { CommandDescription, OptionDescription } from "./command-descriptions.ts";

export const manCommand = (describeCommands: () => Promise<CommandDescription[]>): CommandDef =>
  defineCommand({
    meta: {
      name: "man",
      description: `Print the manual page

Examples:
  lokits man | man -l -
  lokits man > /usr/local/share/man/man1/lokits.1`,
    },
    run: async ({ rawArgs }) => {
      rejectExtraArgs(parseFlags(rawArgs, {}), {});
      await writeStdout(formatManPage(await describeCommands()));
      return 0;
    },
  });

function formatManPage(commands: readonly CommandDescription[]): string {
  return `.TH LOKITS 1 "" "lokits ${VERSION}" "User Commands"
.SH NAME
lokits \\- a log database for Grafana Loki\\(aqs buckets, and a CLI for them
.SH SYNOPSIS
.B lokits
.I command
.RI [ options ]
.SH COMMANDS
${commands.map(formatCommand).join("\n")}
.SH ENVIRONMENT
LOKI_ADDR, LOKI_ORG_ID, LOKI_USERNAME, LOKI_PASSWORD, LOKI_BEARER_TOKEN and the
other variables listed above provide defaults for their options.
NO_COLOR turns colours off.
.SH EXIT STATUS
0 on success, 1 on failure, 2 on a usage error, 130 after Ctrl\\-C.
With a \\-\\-fail\\-on option, 1 means that its condition was met, and 3 a failure.
`;
}

function formatCommand({
  name,
  summary,
  details,
  options,
  positionals,
  subcommandNames,
}: CommandDescription): string {
  const argumentNames = positionals.map(({ name: argName, required }) =>
    required ? argName : `[${argName}]`,
  );
  const subcommandChoices = subcommandNames.length > 0 ? [`[${subcommandNames.join("|")}]`] : [];
  const lines = [
    `.SS "${escapeTroff(["lokits", name, ...subcommandChoices, ...argumentNames].join(" "))}"`,
    escapeTroff(summary),
    ...positionals.map(
      ({ name: argName, summary: text }) => `.TP\n.I ${argName}\n${escapeTroff(text)}`,
    ),
    ...options.map(formatOption),
  ];
  // `.nf` and `.fi` turn line filling off and on, so that examples keep their layout.
  if (details !== "") lines.push(".PP", ".nf", escapeTroff(details), ".fi");
  return lines.join("\n");
}

function formatOption({
  name,
  short,
  summary,
  takesValue,
  valueHint,
  choices,
  defaultValue,
}: OptionDescription): string {
  // `\:` allows a line break after each choice.
  const value = choices.length > 0 ? choices.map(escapeTroff).join("|\\:") : escapeTroff(valueHint);
  const longFlag = `\\-\\-${escapeTroff(name)}${takesValue ? ` ${value}` : ""}`;
  const shortFlag = short === undefined ? "" : `\\-${short}, `;
  const defaultNote =
    defaultValue === undefined || defaultValue === ""
      ? ""
      : ` (default ${escapeTroff(defaultValue)})`;
  return `.TP\n.B ${shortFlag}${longFlag}\n${escapeTroff(summary)}${defaultNote}`;
}

/** Escapes leading dots, and keeps hyphens and quotes as ASCII so that examples can be copied. */
function escapeTroff(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll(/[-'`^~]/g, (mark) => TROFF_ESCAPES[mark]!)
    .replaceAll(/^\./gm, "\\&.")
    .replaceAll(/[^\n\x20-\x7e]/gu, (letter) => `\\[u${formatCodePoint(letter)}]`);
}

const TROFF_ESCAPES: Readonly<Record<string, string>> = {
  "-": "\\-",
  "'": "\\(aq",
  "`": "\\(ga",
  "^": "\\(ha",
  "~": "\\(ti",
};

function formatCodePoint(letter: string): string {
  return letter.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
}

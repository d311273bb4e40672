/**
 * Renders a command's `--help` text: summary, usage, examples and grouped options, wrapped to the
 * terminal width.
 */
import type { CommandDescription, OptionDescription } from "./command-descriptions.ts";

const MIN_WIDTH = 50;
/** Longer lines are hard to read. */
const MAX_WIDTH = 110;
/** The column at which descriptions start in the two-column layout. */
const DESCRIPTION_COLUMN = 34;
const MIN_TWO_COLUMN_WIDTH = 76;

export interface UsageOptions {
  readonly width: number;
  /** Whether to print headings in bold. */
  readonly bold: boolean;
}

export function formatUsage(
  command: CommandDescription,
  { width: requestedWidth, bold }: UsageOptions,
): string {
  const width = Math.min(Math.max(requestedWidth, MIN_WIDTH), MAX_WIDTH);
  const heading = (text: string) => (bold ? `\x1b[1m${text}\x1b[22m` : text);
  const { name, summary, details, options, positionals, subcommandNames } = command;
  const lines = [
    ...wrapText(summary, width),
    "",
    heading("Usage"),
    ...wrapText(formatUsageLine(command), width, "  "),
  ];
  // Each formatted paragraph ends with a blank line. The last one is dropped.
  if (details !== "")
    lines.push("", ...details.split("\n\n").flatMap(formatParagraph).slice(0, -1));
  if (positionals.length > 0 && subcommandNames.length === 0) {
    lines.push("", heading("Arguments"));
    for (const { name: argName, summary: text } of positionals) {
      lines.push(...formatRow(`  ${argName.toUpperCase()}`, text, width));
    }
  }
  for (const [title, group] of groupOptions(name, options)) {
    lines.push("", heading(title), ...group.flatMap((option) => formatOption(option, width)));
  }
  return lines.join("\n");

  function formatParagraph(text: string): string[] {
    const [first = "", ...rest] = text.split("\n");
    // Indented text is meant to be copied; everything else is reflowed.
    const isExample = rest.every((line) => line.startsWith("  ")) && first.endsWith(":");
    if (!isExample || rest.length === 0) {
      const canReflow = !text.split("\n").some((line) => line.startsWith("  "));
      return [...(canReflow ? wrapText(text.replaceAll("\n", " "), width) : text.split("\n")), ""];
    }
    return [heading(first.slice(0, -1)), ...rest.flatMap((line) => wrapExample(line, width)), ""];
  }
}

/** Groups a command's options under help headings. No option appears twice. */
export function groupOptions(
  command: string,
  options: readonly OptionDescription[],
): [title: string, options: OptionDescription[]][] {
  const listed = options.filter(({ name }) => name !== "help");
  if (listed.length === 0) return [];
  // The groups are those of the flags that clients share, which a server does not have.
  if (listed.length < GROUPING_THRESHOLD || command === "serve") return [["Options", listed]];
  const pick = (names: readonly string[]) =>
    names.flatMap((name) => listed.find((option) => option.name === name) ?? []);
  const common = pick(COMMON_OPTIONS[command] ?? []);
  const groups = Object.entries(GROUPS).map(([title, names]): [string, OptionDescription[]] => [
    title,
    pick(names).filter((option) => !common.includes(option)),
  ]);
  const all: [string, OptionDescription[]][] = [["Common options", common], ...groups];
  return all.filter(([, group]) => group.length > 0);
}

function formatUsageLine({
  name,
  options,
  positionals,
  subcommandNames,
}: CommandDescription): string {
  const words = positionals.map(({ name: argName, required }) =>
    required ? argName.toUpperCase() : `[${argName.toUpperCase()}…]`,
  );
  // Spaces let a long list wrap.
  const choices = subcommandNames.join(subcommandNames.length > 7 ? " | " : "|");
  const subcommandChoices = subcommandNames.length > 0 ? [`[${choices}]`] : [];
  // Every command has --help, which does not count.
  const optionsHint = options.length > 1 ? ["[options]"] : [];
  return [
    "lokits",
    name,
    ...(subcommandChoices.length > 0 ? subcommandChoices : words),
    ...optionsHint,
  ].join(" ");
}

/** Defaults that are not worth printing. */
const TRIVIAL_DEFAULTS: ReadonlySet<string> = new Set(["", "0", "default"]);

function formatOption(option: OptionDescription, width: number): string[] {
  const { name, short, summary, takesValue, valueHint, choices, defaultValue } = option;
  const shortFlag = short === undefined ? "    " : `-${short}, `;
  const placeholder = choices.length > 0 ? choices.join("|") : valueHint;
  let value = takesValue ? ` ${placeholder}` : "";
  const notes: string[] = [];
  // A long list of choices moves into the description.
  if (value.length > DESCRIPTION_COLUMN) {
    value = ` ${valueHint}`;
    notes.push(choices.join(", "));
  }
  if (defaultValue !== undefined && !TRIVIAL_DEFAULTS.has(defaultValue))
    notes.push(`default ${defaultValue}`);
  const text = notes.length > 0 ? `${summary} (${notes.join("; ")})` : summary;
  return formatRow(`  ${shortFlag}--${name}${value}`, text, width);
}

/** Formats a name and its description side by side, or on separate lines if they do not fit. */
function formatRow(head: string, text: string, width: number): string[] {
  if (width < MIN_TWO_COLUMN_WIDTH) return [head, ...wrapText(text, width, " ".repeat(8))];
  const lines = wrapText(text, width, " ".repeat(DESCRIPTION_COLUMN));
  // The columns must be at least two spaces apart.
  if (head.length + 2 > DESCRIPTION_COLUMN) return [head, ...lines];
  return [
    head.padEnd(DESCRIPTION_COLUMN) + (lines[0] ?? "").slice(DESCRIPTION_COLUMN),
    ...lines.slice(1),
  ];
}

function wrapText(text: string, width: number, indent = ""): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && indent.length + line.length + 1 + word.length > width) {
      lines.push(indent + line);
      line = word;
    } else {
      line = line === "" ? word : `${line} ${word}`;
    }
  }
  return line === "" ? lines : [...lines, indent + line];
}

/** Wraps a command with backslashes, or formats a list item as name and description. */
function wrapExample(line: string, width: number): string[] {
  // A list item is an indented name and a description, separated by two or more spaces.
  const [, name, text] = line.match(/^( {2}\S.*?) {2,}(\S.*)$/) ?? [];
  if (name !== undefined) return formatRow(name, text!, width);
  if (line.length <= width || !line.trimStart().startsWith("lokits")) return [line];
  // Break only between options, so that a query stays intact.
  const pieces = line.trim().split(/ (?=--?[a-z])/);
  const lines: string[] = [];
  let current = `  ${pieces.shift()}`;
  for (const piece of pieces) {
    // The three extra characters are the space before the piece, and a trailing space and
    // backslash.
    if (current.length + piece.length + 3 > width) {
      lines.push(`${current} \\`);
      current = `    ${piece}`;
    } else {
      current += ` ${piece}`;
    }
  }
  return [...lines, current];
}

/** The most used options of each command, which are shown first. */
const COMMON_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  cost: ["since", "stages", "output"],
  compare: [
    "reference",
    "addr",
    "grafana",
    "grafana-token",
    "var",
    "since",
    "limit",
    "rate",
    "max-queries",
    "fail-on-change",
    "output",
  ],
  query: [
    "search",
    "ignore-case",
    "context",
    "since",
    "from",
    "to",
    "limit",
    "output",
    "follow",
    "store",
    "addr",
  ],
  "instant-query": ["now", "output", "table", "store", "addr"],
  summary: ["baseline", "baseline-offset", "top", "output", "since", "from", "to", "store", "addr"],
  mcp: ["store", "addr", "org-id"],
  tail: ["limit", "since", "output", "no-labels", "addr", "org-id"],
  ingest: ["label", "store", "addr", "org-id", "timestamp-field", "timestamp-format", "from-json"],
  labels: ["since", "from", "to", "output", "store", "addr"],
  series: ["since", "from", "to", "analyze-labels", "output", "store", "addr"],
  stats: ["since", "from", "to", "output", "store", "addr"],
  volume: ["since", "from", "to", "limit", "targetLabels", "table", "output", "store", "addr"],
  volume_range: ["since", "from", "to", "step", "limit", "targetLabels", "table", "store", "addr"],
  "detected-fields": ["since", "from", "to", "limit", "line-limit", "output", "store", "addr"],
  delete: ["from", "to", "since", "request-id", "force", "addr", "org-id"],
  "compact accept-loss": ["store", "data-dir", "addr", "dry-run", "since", "from", "to"],
  "rules diff": ["prune", "fail-on-diff", "output", "addr", "org-id"],
  "rules sync": ["prune", "output", "addr", "org-id"],
  "rules backfill": [
    "since",
    "from",
    "to",
    "remote-write",
    "remote-write-token-file",
    "store",
    "addr",
  ],
  doctor: ["config.file", "loki-version", "addr", "output", "strict", "timeout"],
  alerts: ["output", "addr", "org-id"],
  outliers: ["since", "from", "to", "baseline-from", "baseline-to", "output", "store", "addr"],
  "wal-replay": ["verify", "store", "output", "org-id"],
};

/** Commands with fewer options list them ungrouped, in definition order. */
const GROUPING_THRESHOLD = 17;

/** The options under each help heading, in display order. All commands share these groups. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  Input: [
    "store",
    "config.file",
    "store-config",
    "remote-schema",
    "schema-store",
    "stdin",
    "label",

    "from-json",
    "timestamp-field",
    "timestamp-format",
    "time-format",
    "multiline",
    "plain",
    "encoding",
    "detect-level",
    "verify",
  ],
  "Text search": [
    "search",
    "ignore-case",
    "word-regexp",
    "invert-match",
    "fixed-strings",
    "extended-regexp",
    "count",
    "files-with-matches",
    "line-number",
  ],
  "Time range": [
    "since",
    "from",
    "to",
    "now",
    "step",
    "interval",
    "timezone",
    "baseline-from",
    "baseline-to",
  ],
  "Limits and grouping": ["limit", "line-limit", "batch", "targetLabels", "aggregateByLabels"],
  "Context and following": [
    "context",
    "after-context",
    "before-context",
    "follow",
    "tail",
    "delay-for",
  ],
  Output: [
    "output",
    "forward",
    "backward",
    "table",
    "no-labels",
    "include-label",
    "exclude-label",

    "include-common-labels",
    "labels-length",
    "output-timestamp-format",
    "colored-output",
    "pager",
    "stats",
    "quiet",
    "analyze-labels",
  ],
  "Query analysis": ["format", "explain", "analyze"],
  Scripting: ["fail-on-match", "fail-on-empty", "allow-empty", "strict"],
  "Parallel download": [
    "parallel-max-workers",
    "parallel-duration",
    "part-path-prefix",
    "overwrite-completed-parts",
    "merge-parts",
    "keep-parts",
  ],
  "Delete requests": ["request-id", "max-interval", "force"],
  Server: [
    "addr",
    "org-id",
    "username",
    "password",
    "bearer-token",
    "bearer-token-file",
    "auth-header",
    "header",
    "query-tags",
    "proxy-url",
    "envproxy",
    "compress",
    "nocache",
    "retries",
    "min-backoff",
    "max-backoff",
  ],
  "TLS to the server": ["ca-cert", "cert", "key", "tls-skip-verify"],
  "Accepted for logcli compatibility": ["log.level", "cpuprofile", "memprofile"],
  "Reference server": [
    "reference-org-id",
    "reference-username",
    "reference-password",
    "reference-bearer-token",
    "reference-bearer-token-file",
    "reference-header",
  ],
};

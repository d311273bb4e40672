/**
 * Defines the flags that the query commands share (time range, text search, bucket and output
 * format), and converts them to the options of queries and of printing.
 */

import type { ArgsDef } from "citty";
import type { Label } from "../../../core/model/labels.ts";
import { CLIENT_ARGS, GLOBAL_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { createFileLabel } from "../../query/files/file-label.ts";
import type { GrepOptions } from "../../query/grep-to-logql.ts";
import type { RemoteLocation } from "../../query/remote-source.ts";
import { type Flags, rejectFlags, UsageError } from "../../terminal/flags.ts";
import { Highlighter } from "../../terminal/highlight.ts";
import {
  type LineOptions,
  TIMESTAMP_FORMATS,
  type TimestampFormat,
} from "../../terminal/line-format.ts";
import {
  getWriter,
  isStdoutTerminal,
  type OutputMode,
  REPORT_OUTPUT_ARG,
  wantsColour,
} from "../../terminal/output.ts";
import { findPager, Pager } from "../../terminal/pager.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";

export const TIME_RANGE_ARGS: ArgsDef = {
  from: {
    type: "string",
    description: "Start: 14:00, yesterday, 2h ago, 2026-12-18 14:00, RFC 3339 or Unix",
    valueHint: "TIME",
  },
  to: { type: "string", description: "End, exclusive", valueHint: "TIME" },
  since: {
    type: "string",
    description: "Look back from --to (1h on a server; unlimited on buckets and files)",
    valueHint: "DURATION",
  },
};

export const TIME_FORMAT_ARG: ArgsDef[string] = {
  type: "string",
  description:
    "Timestamp format, if it is not detected: 2006-01-02 15:04:05, %d.%m.%y %H:%M, UnixMs, …",
  valueHint: "FORMAT",
};

export const TIME_FIELD_ARG: ArgsDef[string] = {
  type: "string",
  description: "JSON or logfmt field that contains the timestamp, such as ts or event.time",
  valueHint: "NAME",
};

export const MULTILINE_ARG: ArgsDef[string] = {
  type: "boolean",
  description: "Join stack traces to the preceding line",
};

export const PLAIN_ARG: ArgsDef[string] = {
  type: "boolean",
  description: "Read files as plain lines, even exports such as JSON arrays and CSV",
};

export const ENCODING_ARG: ArgsDef[string] = {
  type: "string",
  description: "Encoding of files without a byte order mark, such as windows-1252 or utf-16le",
};

export function parseEncodingFlag(flags: Flags): string | undefined {
  const name = flags.text("encoding");
  try {
    return name && new TextDecoder(name).encoding;
  } catch {
    throw new UsageError(
      `--encoding: unknown encoding "${name}"; use a name such as windows-1252, shift_jis or utf-16le`,
    );
  }
}

/** Flags for searching. Except for -s, the short names are grep's. */
export const SEARCH_ARGS: ArgsDef = {
  search: {
    type: "boolean",
    alias: "s",
    description:
      'Treat the query as a search: words, "phrases", OR, -word, word*, level=error, status>=500. --format prints its LogQL',
  },
  "ignore-case": { type: "boolean", alias: "i", description: "Ignore case" },
  "word-regexp": {
    type: "boolean",
    alias: "w",
    description: "Match whole words only",
  },
  "invert-match": { type: "boolean", alias: "v", description: "Select lines that do not match" },
  "fixed-strings": {
    type: "boolean",
    alias: "F",
    description: "Treat the query as literal text",
  },
  "extended-regexp": {
    type: "boolean",
    alias: "E",
    description: "Treat the query as a regular expression (RE2)",
  },
  count: {
    type: "boolean",
    alias: "c",
    description: "Print the number of matching lines, for each file if there are several",
  },
  "files-with-matches": {
    type: "boolean",
    alias: "l",
    description: "Print only the names of files with matches",
  },
  "line-number": { type: "boolean", alias: "n", description: "Print line numbers" },
  "time-format": TIME_FORMAT_ARG,
  "timestamp-field": TIME_FIELD_ARG,
  multiline: MULTILINE_ARG,
  plain: PLAIN_ARG,
  encoding: ENCODING_ARG,
};

/** Flags for reading a bucket instead of a server. */
export const STORE_ARGS: ArgsDef = {
  store: {
    type: "string",
    description:
      "Read a bucket without a server: a path, file:///path, s3://bucket?region=…, s3://bucket?endpoint=URL, gs://bucket or azure://container (LOKITS_STORE)",
    valueHint: "BUCKET",
  },
  "config.file": {
    type: "string",
    alias: "store-config",
    description: "Loki's configuration, for the bucket or for the schema of --store",
    valueHint: "FILE",
  },
  "remote-schema": {
    type: "boolean",
    description:
      "Take the schema from the bucket of --config.file: TENANT-schemaconfig.yaml or schemaconfig.yaml",
  },
  "schema-store": {
    type: "string",
    description: "With --remote-schema: the store that contains the schema file",
    valueHint: "NAME",
  },
};

export const STRICT_ARG: ArgsDef[string] = {
  type: "boolean",
  default: true,
  description: "Fail if the result is incomplete (the default); --no-strict only warns",
};

export const OUTPUT_ARG = { ...REPORT_OUTPUT_ARG, options: ["default", "raw", "jsonl"] };

export const LINE_FORMAT_ARGS: ArgsDef = {
  output: {
    ...OUTPUT_ARG,
    options: ["default", "raw", "jsonl", "lines", "github", "pretty", "csv"],
    description:
      "Output format; default is logcli's, lines is like grep, github prints GitHub Actions annotations, pretty reformats JSON and logfmt. Unless it is given, a terminal gets a compact form of pretty",
  },
  "output-timestamp-format": {
    type: "enum",
    options: Object.keys(TIMESTAMP_FORMATS),
    default: "rfc3339",
    description: "Format of printed timestamps",
  },
  "no-labels": { type: "boolean", description: "Do not print labels" },
  "exclude-label": {
    type: "string",
    description: "Label to omit, may be repeated",
    valueHint: "NAME",
  },
  "include-label": {
    type: "string",
    description: "Print only this label, may be repeated",
    valueHint: "NAME",
  },
  "include-common-labels": {
    type: "boolean",
    description: "Print common labels on every line",
  },
  "labels-length": {
    type: "string",
    valueHint: "N",
    description: "Pad labels to this width",
    default: "0",
  },
  pager: {
    type: "boolean",
    description: "Page long output with $PAGER on a terminal; --no-pager disables it",
  },
  "colored-output": {
    type: "boolean",
    description: "Colour each label set on a terminal",
  },
  ...GLOBAL_ARGS,
};

function getOutputMode(flags: Flags): OutputMode {
  return (flags.text("output") ?? "default") as OutputMode;
}

/** These flags ask for a certain format, or apply only to logcli's. */
const FORMAT_FLAGS = [
  "output",
  "colored-output",
  "labels-length",
  "include-common-labels",
  "parallel-max-workers",
];

function getColourMode(flags: Flags): LineOptions["colour"] {
  if (!wantsColour()) return "none";
  return flags.isEnabled("colored-output") ? "by labels" : "plain";
}

/** Reads the flags that decide how each log line is printed. */
export function buildLineOptions(flags: Flags): LineOptions {
  const exclude = flags.list("exclude-label");
  const include = flags.list("include-label");
  if (exclude.some((name) => include.includes(name)))
    throw new UsageError("--exclude-label and --include-label name the same label");
  const isCompact = isStdoutTerminal() && !FORMAT_FLAGS.some(flags.wasPassed);
  return {
    mode: isCompact ? "pretty" : getOutputMode(flags),
    columns: isCompact ? process.stdout.columns || 80 : undefined,
    noLabels: flags.isEnabled("no-labels"),
    repeatsCommonLabels: flags.isEnabled("include-common-labels"),
    exclude,
    include,
    labelsLength: flags.integer("labels-length") ?? 0,
    colour: getColourMode(flags),
    zone: resolveTimezone(flags),
    timestampFormat: flags.wasPassed("output-timestamp-format")
      ? (flags.text("output-timestamp-format") as TimestampFormat)
      : undefined,
  };
}

export interface PrinterOptions extends LineOptions {
  readonly quiet: boolean;
  /** Maximum lines to buffer for finding common labels. */
  readonly batch: number;
  /** Prints metric results as a table instead of JSON. */
  readonly table: boolean;
  /** Receives output that exceeds one screen. */
  readonly pager?: Pager | undefined;
}

/**
 * Builds the printer's options from the flags. `patterns` are the regular expressions to highlight.
 */
export function buildPrinterOptions(
  flags: Flags,
  { batch, patterns }: { batch: number; patterns: readonly string[] },
): PrinterOptions {
  const options = buildLineOptions(flags);
  const isFollowed = flags.isEnabled("follow") || flags.isEnabled("tail");
  const isPaged = !isFollowed && (!flags.wasPassed("pager") || flags.isEnabled("pager"));
  const command = isPaged ? findPager() : undefined;
  return {
    ...options,
    highlighter:
      options.colour === "none" && options.columns === undefined
        ? undefined
        : new Highlighter(patterns),
    pager: command === undefined ? undefined : new Pager(command, getWriter(options.mode)),
    batch,
    quiet: flags.isEnabled("quiet"),
    table: flags.isEnabled("table") || isStdoutTerminal(),
  };
}

/** Returns the messages that logcli prints when `--exclude-label` or `--include-label` is used. */
export function labelFilterNotes({ exclude, include }: LineOptions): string[] {
  return [
    ...(exclude.length > 0 ? [`Ignoring labels key: ${exclude.join(",")}`] : []),
    ...(include.length > 0 ? [`Print only labels key: ${include.join(",")}`] : []),
  ];
}

/** Returns the bucket that a flag or LOKITS_STORE names, or else the server. */
export function parseRemoteLocation(flags: Flags): RemoteLocation {
  if (!readsBucket(flags)) {
    rejectFlags(flags, ["remote-schema", "schema-store"], "without a bucket");
    return { kind: "server", ...parseClientOptions(flags) };
  }
  rejectFlags(flags, SERVER_FLAGS, "on a bucket");
  return {
    kind: "bucket",
    store: getStore(flags),
    config: flags.text("config.file"),
    tenant: flags.text("org-id"),
    hasRemoteSchema: flags.isEnabled("remote-schema"),
    schemaStore: flags.text("schema-store"),
  };
}

/** The flags that only a server can honour. A bucket has tenants too. */
export const SERVER_FLAGS = Object.keys(CLIENT_ARGS).filter((name) => name !== "org-id");

/**
 * LOKITS_STORE applies only if nothing else names a source. It also configures `serve`, whose clients
 * may share its environment and name it with LOKI_ADDR.
 */
export function getStore(flags: Flags): string | undefined {
  const needsOtherSource =
    flags.text("addr") !== undefined || ["config.file", "follow", "tail"].some(flags.wasPassed);
  return flags.text("store") ?? ((!needsOtherSource && process.env["LOKITS_STORE"]) || undefined);
}

export function readsBucket(flags: Flags): boolean {
  return hasBucketFlag(flags) || getStore(flags) !== undefined;
}

export function hasBucketFlag(flags: Flags): boolean {
  return (flags.text("store") ?? flags.text("config.file")) !== undefined;
}

export const GREP_FLAGS = [
  "ignore-case",
  "word-regexp",
  "invert-match",
  "fixed-strings",
  "extended-regexp",
];

export function parseGrepFlags(flags: Flags): GrepOptions {
  if (flags.isEnabled("fixed-strings") && flags.isEnabled("extended-regexp"))
    throw new UsageError("use either -F or -E, not both");
  return {
    isRegex: flags.isEnabled("extended-regexp"),
    isFixed: flags.isEnabled("fixed-strings"),
    ignoresCase: flags.isEnabled("ignore-case"),
    wholeWords: flags.isEnabled("word-regexp"),
    isInverted: flags.isEnabled("invert-match"),
  };
}

/** Parses the `k=v` of `--label`. */
export function parseLabelFlag(text: string): Label {
  const equalsIndex = text.indexOf("=");
  if (equalsIndex <= 0) throw new UsageError(`--label is "${text}", want name=value`);
  return createFileLabel(text.slice(0, equalsIndex), text.slice(equalsIndex + 1));
}

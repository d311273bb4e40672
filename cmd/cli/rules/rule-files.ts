/** Reads rule files and formats their problems for the `lokits rules` subcommands. */

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { RuleProblem } from "../../../core/ruler/rules/group.ts";
import { type RuleFile, readRuleFile } from "../../../core/ruler/rules/parse.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { formatAnnotation } from "../../terminal/github-annotation.ts";
import { REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { parseDuration } from "../../terminal/time-flags.ts";

export const FILES_ARG = {
  type: "positional",
  description: "Files, or directories of .yaml and .yml files",
  required: true,
} as const;

/** The flag that selects the output format. */
export const REPORT_ARG = { ...REPORT_OUTPUT_ARG, options: ["default", "jsonl", "github"] };

export const INTERVAL_ARG = {
  type: "string",
  valueHint: "DURATION",
  default: "1m",
  description: "Default evaluation interval of rule groups",
} as const;

/**
 * The error for a file with several YAML documents. Only the first is read, so `rules sync` would
 * otherwise delete the other documents' groups from the server.
 */
const SECOND_DOCUMENT = {
  kind: "rule",
  text: "only the first YAML document is read",
  advice: "put each document in a separate file",
} as const;

export interface RuleFileWithPath extends RuleFile {
  readonly path: string;
}

export interface Finding extends Omit<RuleProblem, "kind"> {
  readonly file: string;
  readonly level: "error" | "warn" | "note";
}

export function parseIntervalMs(flags: Flags): number {
  const ms = Number(
    parseDuration("interval", flags.text("interval") ?? INTERVAL_ARG.default) / 1_000_000n,
  );
  if (ms < 1) throw new UsageError("--interval must be at least 1ms");
  return ms;
}

/**
 * Reads files and folders, and returns their contents by path. From a folder, only YAML files of
 * the requested kind are read; test files are recognized by a top-level `tests` key.
 */
export async function readYamlFiles(
  names: readonly string[],
  kind: "rules" | "tests",
): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  for (const name of names) {
    const stats = await stat(name).catch((cause) => {
      throw cause.code === "ENOENT"
        ? new Error(`${name}: no such file or folder`, { cause })
        : cause;
    });
    if (!stats.isDirectory()) {
      texts.set(name, await readTextFile(name));
      continue;
    }
    const entries = await readdir(name, { recursive: true });
    for (const entry of entries.filter(isVisibleYamlFile).sort()) {
      const path = join(name, entry);
      const text = await readTextFile(path);
      const fileKind = /^tests:/m.test(text) ? "tests" : "rules";
      if (fileKind === kind) texts.set(path, text);
    }
  }
  if (texts.size === 0 && names.length > 0)
    throw new Error(`${names.join(", ")}: no .yaml or .yml files with ${kind}`);
  return texts;
}

function isVisibleYamlFile(path: string): boolean {
  const isHidden = /(^|[/\\])\./.test(path);
  return !isHidden && /\.ya?ml$/i.test(path);
}

export async function readRuleFiles(names: readonly string[]): Promise<RuleFileWithPath[]> {
  return [...(await readYamlFiles(names, "rules"))].map(([path, text]) => {
    const file = readRuleFile(text, { mayNameNamespace: true });
    const extraDocumentProblems =
      file.secondDocument === undefined ? [] : [{ ...file.secondDocument, ...SECOND_DOCUMENT }];
    return { path, ...file, problems: [...file.problems, ...extraDocumentProblems] };
  });
}

/** Like `readRuleFiles`, but if any file is invalid, throws one error that lists all problems. */
export async function readValidRuleFiles(names: readonly string[]): Promise<RuleFileWithPath[]> {
  const files = await readRuleFiles(names);
  const lines = files.flatMap(listErrors).map((finding) => formatFinding(finding));
  if (lines.length > 0) throw new Error(lines.join("\n"));
  return files;
}

export function listErrors({
  path,
  problems,
}: Pick<RuleFileWithPath, "path" | "problems">): Finding[] {
  return problems
    .map((problem): Finding => ({ ...problem, file: path, level: "error" }))
    .sort((a, b) => a.line - b.line);
}

const LEVEL_PREFIXES = { error: "", warn: "warning: ", note: "note: " };

export function formatFinding(
  { file, line, column, level, group, rule, text, advice }: Finding,
  mode = "default",
): string {
  if (mode === "jsonl")
    return JSON.stringify({ file, line, column, level, group, rule, text, advice });
  const ruleSuffix = rule ? `, rule '${rule}'` : "";
  const needsGroupName = group !== undefined && !text.includes(`group '${group}'`);
  const prefix = needsGroupName ? `group '${group}'${ruleSuffix}: ` : "";
  const message = `${prefix}${text}${advice === undefined ? "" : `\n    ${advice}`}`;
  if (mode === "github")
    // The formatter takes a log entry, so the finding is presented as one. The time is ignored.
    return formatAnnotation({
      time: 0n,
      labels: Object.entries({ filename: file, level }),
      line: message,
      number: line,
    });
  return escapeForTerminal(`${file}:${line}:${column}: ${LEVEL_PREFIXES[level]}${message}`);
}

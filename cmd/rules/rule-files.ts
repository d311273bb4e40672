/** The files that the tools of `lokits rules` are given, and how what is wrong with them is printed. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { ArgsDef } from "citty";
import type { RuleProblem } from "../../core/ruler/rules/group.ts";
import { type RuleFile, readRuleFile } from "../../core/ruler/rules/read.ts";
import { CLIENT_ENVIRONMENT, CLIENT_REPEATABLE } from "../client/client-flags.ts";
import { type Flags, parseFlags, UsageError } from "../common/flags.ts";
import { annotation } from "../common/github-annotation.ts";
import { terminalText } from "../common/terminal-text.ts";
import { parseDuration } from "../common/times.ts";
import { readTextFile } from "../wire/text-file.ts";

export const FILES_ARG = {
  type: "positional",
  description: "Files, or folders with files that end in .yaml or .yml",
  required: true,
} as const;

export const REPORT_ARG: ArgsDef[string] = {
  type: "enum",
  alias: "o",
  options: ["default", "jsonl", "github"],
  default: "default",
  description: "How findings are printed",
};

export const INTERVAL_ARG = {
  type: "string",
  valueHint: "DURATION",
  default: "1m",
  description: "Evaluation interval of groups that set none",
} as const;

/** A ruler passes over it, and a sync would delete its groups. */
const SECOND_DOCUMENT = {
  kind: "rule",
  text: "only the first YAML document is read",
  advice: "give each document a file of its own",
} as const;

export interface NamedFile extends RuleFile {
  readonly path: string;
}

export interface Finding extends Omit<RuleProblem, "kind"> {
  readonly file: string;
  readonly level: "error" | "warn";
}

/** The first word is the tool's name. */
export function toolFlags(rawArgs: readonly string[], args: ArgsDef): Flags {
  const client =
    "addr" in args ? { repeatable: CLIENT_REPEATABLE, environment: CLIENT_ENVIRONMENT } : {};
  const flags = parseFlags(rawArgs.slice(1), { args, ...client });
  if (flags.positionals.length === 0) throw new UsageError("files or folders are wanted");
  return flags;
}

export function intervalMsOf(flags: Flags): number {
  const ms = Number(
    parseDuration("interval", flags.text("interval") ?? INTERVAL_ARG.default) / 1_000_000n,
  );
  if (ms < 1) throw new UsageError("--interval must be at least 1ms");
  return ms;
}

/** In a folder, files of tests lie beside those of rules, and are known by their key `tests`. */
export async function textsOf(
  names: readonly string[],
  kind: "rules" | "tests",
): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  for (const name of names) {
    const found = await stat(name).catch((cause) => {
      throw cause.code === "ENOENT"
        ? new Error(`${name}: no such file or folder`, { cause })
        : cause;
    });
    if (!found.isDirectory()) texts.set(name, await readTextFile(name));
    const inside = found.isDirectory() ? await readdir(name, { recursive: true }) : [];
    for (const path of inside
      .filter((each) => /\.ya?ml$/i.test(each) && !/(^|[/\\])\./.test(each))
      .sort()) {
      const text = await readTextFile(join(name, path));
      if (/^tests:/m.test(text) === (kind === "tests")) texts.set(join(name, path), text);
    }
  }
  if (texts.size === 0 && names.length > 0)
    throw new Error(`${names.join(", ")}: no files of ${kind} that end in .yaml or .yml`);
  return texts;
}

export async function readRuleFiles(names: readonly string[]): Promise<NamedFile[]> {
  return [...(await textsOf(names, "rules"))].map(([path, text]) => {
    const file = readRuleFile(text, { mayNameNamespace: true });
    const unread = file.rest === undefined ? [] : [{ ...file.rest, ...SECOND_DOCUMENT }];
    return { path, ...file, problems: [...file.problems, ...unread] };
  });
}

/** Throws with all problems where there is one. */
export async function soundRuleFiles(names: readonly string[]): Promise<NamedFile[]> {
  const files = await readRuleFiles(names);
  const lines = files.flatMap(errorsOf).map((finding) => findingLine(finding));
  if (lines.length > 0) throw new Error(lines.join("\n"));
  return files;
}

export function errorsOf({ path, problems }: Pick<NamedFile, "path" | "problems">): Finding[] {
  return problems
    .map((problem): Finding => ({ ...problem, file: path, level: "error" }))
    .sort((a, b) => a.line - b.line);
}

export function findingLine(
  { file, line, column, level, group, rule, text, advice }: Finding,
  mode = "default",
): string {
  if (mode === "jsonl")
    return JSON.stringify({ file, line, column, level, group, rule, text, advice });
  const whose =
    group === undefined || text.includes(`group '${group}'`)
      ? ""
      : `group '${group}'${rule ? `, rule '${rule}'` : ""}: `;
  const said = `${whose}${text}${advice === undefined ? "" : `\n    ${advice}`}`;
  if (mode === "github")
    return annotation({
      time: 0n,
      labels: Object.entries({ filename: file, level }),
      line: said,
      number: line,
    });
  return terminalText(`${file}:${line}:${column}: ${level === "warn" ? "warning: " : ""}${said}`);
}

export function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? "" : "s"}`;
}

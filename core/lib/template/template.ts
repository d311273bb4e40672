/**
 * Compiles the Go templates of LogQL's line_format and label_format stages, such as `{{.level |
 * ToUpper}}: {{.msg}}`.
 */
import { Memo } from "../cache/cache.ts";
import { compileRegex, type Regex } from "../regex/regex.ts";
import { hasFunction } from "./function-table.ts";
import type { CallContext } from "./functions.ts";
import { checkSize, TemplateBudget } from "./limits.ts";
import type { Node, PipeNode } from "./nodes.ts";
import { parseTemplate, type Trees } from "./parse.ts";
import { runTemplate, type Source } from "./run.ts";
import { findUsage, type TemplateUsage } from "./usage.ts";
import { LabelMap, type TemplateData, type TemplateRow } from "./values.ts";

export interface Template {
  /**
   * The labels referenced as `.a` or `$.a`. As in Loki, labels reached through `index . "a"` or
   * `range .` are not included.
   */
  readonly fields: ReadonlySet<string>;
  /**
   * Renders a row. Throws TemplateError if execution fails, and LimitExceeded if it takes too many
   * steps or produces too much text.
   */
  execute(data: TemplateData, row: TemplateRow): string;
}

export interface TemplateOptions {
  /** Returns Unix nanoseconds. By default `now` is the entry's timestamp. */
  readonly now?: () => bigint;
  /** A work budget that several templates share. */
  readonly budget?: TemplateBudget;
}

/** `name` appears in error messages. Throws TemplateError with Go's message for invalid syntax. */
export function compileTemplate(
  name: string,
  text: string,
  options: TemplateOptions = {},
): Template {
  const trees = parseCached(name, text);
  const { fields } = findUsage(trees.values());
  const parts = toSimpleParts(trees.get(name)!);
  if (parts !== undefined) return { fields, execute: (data) => joinParts(parts, data) };
  const source: Source = { name, text, trees };
  const regex = createRegexCache();
  return {
    fields,
    execute(data, row) {
      const now = options.now ?? (() => row.timeNs);
      const budget = options.budget ?? new TemplateBudget();
      const context: CallContext = { row, now, regex, budget };
      return runTemplate(source, new LabelMap(data), context);
    },
  };
}

/** The planner and each compiled form of a pipeline read the same template. Trees are immutable. */
const treeCache = new Memo<Trees>(32);
const MAX_CACHED_CHARS = 1024;

function parseCached(name: string, text: string): Trees {
  const parse = () => parseTemplate(name, text, hasFunction);
  return text.length > MAX_CACHED_CHARS ? parse() : treeCache.get(`${name} ${text}`, parse);
}

/** A template whose output is the value of a label. With a fallback, only if that is not empty. */
interface LabelSelection {
  readonly label: string;
  readonly hasFallback: boolean;
}

/**
 * Matches `{{.label}}`, and `{{if .label}}{{.label}}{{else}}…{{end}}` with a fallback that cannot fail.
 * Throws TemplateError for invalid syntax.
 */
export function findSelectedLabel(text: string): LabelSelection | undefined {
  const nodes = parseCached("line", text).get("line")!;
  const node = nodes.length === 1 ? nodes[0] : undefined;
  if (node?.kind !== "action" && node?.kind !== "if") return undefined;
  const label = matchLabelReference(node.pipe);
  if (label === undefined) return undefined;
  if (node.kind === "action") return { label, hasFallback: false };
  const body = node.list.length === 1 ? node.list[0] : undefined;
  if (body?.kind !== "action" || node.elseList?.some(mayFail)) return undefined;
  return matchLabelReference(body.pipe) === label ? { label, hasFallback: true } : undefined;
}

function mayFail(node: Node): boolean {
  if (node.kind !== "action") return node.kind !== "text";
  return !isLine(node) && matchLabelReference(node.pipe) === undefined;
}

/** Whether the template is `{{__line__}}`. Throws BadRequest if it is invalid. */
export function printsLine(text: string): boolean {
  const nodes = parseCached("line", text).get("line")!;
  return nodes.length === 1 && isLine(nodes[0]!);
}

function isLine(node: Node): boolean {
  const argument = node.kind === "action" ? getOnlyArgument(node.pipe) : undefined;
  return argument?.kind === "identifier" && argument.name === "__line__";
}

/** Literal text, or the name of a label. */
type Part = { readonly text: string } | { readonly label: string };

/**
 * The fast path for templates with only text and `{{.label}}`. Returns undefined if the full
 * evaluator is needed.
 */
function toSimpleParts(nodes: readonly Node[]): readonly Part[] | undefined {
  const parts: Part[] = [];
  for (const node of nodes) {
    if (node.kind === "text") parts.push({ text: node.text });
    else {
      const label = node.kind === "action" ? matchLabelReference(node.pipe) : undefined;
      if (label === undefined) return undefined;
      parts.push({ label });
    }
  }
  return parts;
}

function matchLabelReference(pipe: PipeNode): string | undefined {
  const field = getOnlyArgument(pipe);
  return field?.kind === "field" && field.names.length === 1 ? field.names[0] : undefined;
}

function getOnlyArgument({ variables, commands }: PipeNode) {
  const args = commands.length === 1 && variables.length === 0 ? commands[0]!.args : [];
  return args.length === 1 ? args[0] : undefined;
}

function joinParts(parts: readonly Part[], data: TemplateData): string {
  let out = "";
  for (const part of parts) {
    out += "text" in part ? part.text : (data.get(part.label) ?? "");
    checkSize(out.length);
  }
  return out;
}

/** Patterns may come from labels, so the cache is bounded. */
const MAX_PATTERNS = 64;

export function createRegexCache(): (pattern: string) => Regex {
  const cache = new Memo<Regex>(MAX_PATTERNS);
  return (pattern) => cache.get(pattern, () => compileRegex(pattern));
}

/** Throws TemplateError for invalid syntax. */
export function analyzeTemplate(name: string, text: string): TemplateUsage {
  return findUsage(parseCached(name, text).values());
}

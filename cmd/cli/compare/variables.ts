/** Fills in the variables of a Grafana dashboard. */
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import type { ComparedRange, Variable, VariableQuery } from "./compared-query.ts";
import type { StreamLookup } from "./stream-lookup.ts";

export interface VariableSources {
  /** The values of `--var`. */
  readonly overrides: ReadonlyMap<string, readonly string[]>;
  /** Receives the name of each override that a query used. */
  readonly usedOverrides: Set<string>;
  readonly lookup: Pick<StreamLookup, "listLabels">;
}

export class MissingValue extends Error {}

/** `isPattern` marks a regular expression, which must not be escaped. */
interface Value {
  readonly texts: readonly string[];
  readonly isPattern?: boolean;
  /** A label's value, which is always escaped in a regular expression. */
  readonly isLiteral?: boolean;
}

/** Matches `$name`, `${name:format}` and `[[name:format]]`. */
const REFERENCE = /\$(\w+)|\$\{(\w+)(?::(\w+))?\}|\[\[(\w+)(?::(\w+))?\]\]/g;
const ALL = "$__all";
/** A variable that chooses a label name prefers these, because most streams have them. */
const COMMON_LABELS = ["job", "service_name", "app", "namespace"];

export class DashboardVariables {
  readonly #variables: ReadonlyMap<string, Variable>;
  readonly #sources: VariableSources;
  readonly #values = new Map<string, Promise<Value>>();

  constructor(variables: readonly Variable[], sources: VariableSources) {
    this.#variables = new Map(variables.map((variable) => [variable.name, variable]));
    this.#sources = sources;
  }

  /** Returns a copy in which these variables have the values of labels. */
  withValues(values: ReadonlyMap<string, string>): DashboardVariables {
    const fixed = [...values].map(([name, value]) => ({ name, type: "constant", query: value }));
    const copy = new DashboardVariables([...this.#variables.values(), ...fixed], this.#sources);
    for (const [name, value] of values)
      copy.#values.set(name, Promise.resolve({ texts: [value], isLiteral: true }));
    return copy;
  }

  /** Whether a viewer could choose another value, or has yet to give one. */
  isOpen(name: string): boolean {
    if (this.#sources.overrides.has(name) || /^(__|\d)/.test(name)) return false;
    const variable = this.#variables.get(name);
    if (variable === undefined || variable.type === "query" || variable.type === "custom")
      return true;
    return ![...getSavedValues(variable), String(variable.query ?? "")].some(
      (text) => text !== "" && isUsable(text),
    );
  }

  /** Returns what an open variable offers for a label, or undefined for any value. Throws MissingValue. */
  async listChoices(name: string, usedLabel: string): Promise<readonly string[] | undefined> {
    const variable = this.#variables.get(name);
    if (variable?.type === "custom") return await this.#listOptions(variable, [name]);
    if (variable?.type !== "query") return undefined;
    const { label, stream = "" } = parseVariableQuery(variable.query ?? "");
    // The other variables of a selector have no final values yet.
    const fixedStream = listReferences(stream).length > 0 ? "" : stream;
    const hasRegex = !!variable.regex && !!label;
    if (!hasRegex && fixedStream === "") return undefined;
    const query = { label: label || usedLabel, stream: fixedStream };
    const options = await this.#listOptions({ ...variable, query, options: [] }, [name]);
    if (options.length > 0) return options;
    if (hasRegex) throw createMissingValue(name);
    return undefined;
  }

  /** Leaves undefined names alone, such as `$1` and those of templates. Throws MissingValue. */
  async expand(text: string, resolving: readonly string[] = []): Promise<string> {
    let result = "";
    let offset = 0;
    for (const { name, format, start, end } of listReferences(text)) {
      const variable =
        this.#variables.get(name) ?? (this.#sources.overrides.has(name) ? { name } : undefined);
      if (variable === undefined) continue;
      if (resolving.includes(name))
        throw new MissingValue(`$${name} refers to itself; pass --var ${name}=VALUE`);
      if (!this.#values.has(name))
        this.#values.set(name, this.#resolve(variable, [...resolving, name]));
      const value = await this.#values.get(name)!;
      result += text.slice(offset, start);
      result += formatValue(value, variable, format, text.slice(0, start));
      offset = end;
    }
    return result + text.slice(offset);
  }

  async #resolve(variable: Variable, resolving: readonly string[]): Promise<Value> {
    const { name, type, regex, includeAll, allValue } = variable;
    const override = this.#sources.overrides.get(name);
    if (override !== undefined) {
      this.#sources.usedOverrides.add(name);
      return { texts: override };
    }
    const saved = getSavedValues(variable);
    if (saved[0]?.startsWith("$__auto")) return { texts: ["$__interval"], isPattern: true };
    const isAll = saved.includes(ALL) || (saved.length === 0 && includeAll);
    if (saved.length > 0 && saved.every(isUsable)) return { texts: saved };
    if (isAll && (allValue || (type === "query" && !regex)))
      return { texts: [allValue || ".+"], isPattern: true };
    const options = await this.#listOptions(variable, resolving);
    if (options.length === 0) throw createMissingValue(name);
    return { texts: isAll ? options : options.slice(0, 1), isLiteral: type === "query" };
  }

  async #listOptions(variable: Variable, resolving: readonly string[]): Promise<readonly string[]> {
    const { name, type, options, query, regex } = variable;
    const saved = (options ?? []).map(({ value }) => String(value)).filter(isUsable);
    if (saved.length > 0) return saved;
    if (type === "query") {
      const { label, stream = "" } = parseVariableQuery(query ?? "");
      if (label === undefined) return [];
      const found = await this.#sources.lookup.listLabels(
        await this.expand(label, resolving),
        await this.expand(stream.replace(/^\{\s*\}$/, ""), resolving),
      );
      const texts = label === "" ? orderLabelNames(found) : found;
      return regex ? applyRegex(texts, await this.expand(regex, resolving), name) : texts;
    }
    const text = typeof query === "string" ? query : "";
    if (type !== "custom" && type !== "interval") return [text].filter(isUsable);
    return text
      .split(/(?<!\\),/)
      .map((option) => option.replaceAll("\\,", ",").split(" : ").at(-1)!.trim());
  }
}

export function listReferences(text: string) {
  return [...text.matchAll(REFERENCE)].map((match) => ({
    name: (match[1] ?? match[2] ?? match[4])!,
    format: match[3] ?? match[5],
    start: match.index,
    end: match.index + match[0].length,
  }));
}

function createMissingValue(name: string): MissingValue {
  return new MissingValue(`$${name} has no value; pass --var ${name}=VALUE`);
}

function getSavedValues({ type, current }: Variable): string[] {
  return [(typeof current === "string" ? current : current?.value) ?? []]
    .flat()
    .map(String)
    .filter((text) => text !== "" || type !== "query");
}

/** A dashboard that was exported for sharing has placeholders for its constants. */
function isUsable(text: string): boolean {
  return text !== ALL && !text.startsWith("${VAR_");
}

/** `label` is "" for the names of labels, and undefined for a query that Loki cannot run. */
function parseVariableQuery(query: string | VariableQuery): VariableQuery {
  if (typeof query !== "string") {
    if (String(query.type) === "0") return { label: "" };
    if (query.label) return query;
    return parseVariableQuery(query.spec ?? query.query ?? query.__legacyStringValue ?? "");
  }
  if (/^\s*label_names\(/.test(query)) return { label: "" };
  const [, stream, label] =
    /^label_values\((?:(.+),)?\s*([\w${}]+)\s*\)$/s.exec(query.trim()) ?? [];
  // The variable may come from a metric, whose labels the streams usually share.
  return { label, stream: stream?.replace(/^[^{]*/, "") };
}

function orderLabelNames(names: readonly string[]): string[] {
  const common = COMMON_LABELS.filter((name) => names.includes(name));
  return [...new Set([...common, ...names.filter((name) => !name.startsWith("__"))])];
}

/** Grafana uses JavaScript's syntax, anchors a pattern without slashes, and keeps a group's text. */
function applyRegex(texts: readonly string[], source: string, name: string): string[] {
  const [, pattern = `^${source}$`, flags = ""] = /^\/(.*)\/([a-z]*)$/s.exec(source) ?? [];
  let regex: RegExp;
  try {
    regex = new RegExp(pattern, flags.replace(/[gy]/g, ""));
  } catch (cause) {
    throw new MissingValue(`$${name} has an invalid regex; pass --var ${name}=VALUE`, { cause });
  }
  const values = texts.flatMap((text) => {
    const match = regex.exec(text);
    return match ? [match.groups?.["value"] ?? match.groups?.["text"] ?? match[1] ?? text] : [];
  });
  return [...new Set(values)];
}

/** `before` is the query up to the reference, which shows the kind of string that it is in. */
function formatValue(
  { texts, isPattern, isLiteral }: Value,
  variable: Variable,
  format: string | undefined,
  before: string,
): string {
  if (isPattern || format === "pipe") return texts.join("|");
  if (format === "raw" || format === "csv" || format === "text" || format === "value")
    return texts.join(",");
  if (format === "doublequote") return texts.map((text) => JSON.stringify(text)).join(",");
  if (format === "singlequote") return texts.map((text) => `'${text}'`).join(",");
  if (format === "json") return JSON.stringify(variable.multi ? texts : texts[0]);
  if (format !== undefined && format !== "regex")
    throw new MissingValue(`the format "${format}" of $${variable.name} is not supported`);
  const [, tilde, quote] =
    /(~?)\s*(["`])/.exec(before.replace(/"(?:[^"\\]|\\.)*"|`[^`]*`/g, "_")) ?? [];
  const isList =
    texts.length > 1 || (tilde && (isLiteral || variable.multi || variable.includeAll));
  if (format === undefined && !isList)
    return isLiteral && quote === '"' ? JSON.stringify(texts[0]).slice(1, -1) : texts[0]!;
  const alternatives = texts.map(escapeRegex).join("|");
  const pattern = format === "regex" && texts.length > 1 ? `(${alternatives})` : alternatives;
  return quote === '"' ? JSON.stringify(pattern).slice(1, -1) : pattern;
}

export function expandTimeVariables(
  text: string,
  { startMs, endMs }: ComparedRange,
  stepMs: number,
  isInstant: boolean,
): string {
  const rangeSeconds = Math.ceil((endMs - startMs) / 1000);
  const values = new Map<string, string | number>([
    ["__auto", `${isInstant ? rangeSeconds : stepMs / 1000}s`],
    ["__interval", `${stepMs / 1000}s`],
    ["__rate_interval", `${stepMs / 1000}s`],
    ["__interval_ms", stepMs],
    ["__range", `${rangeSeconds}s`],
    ["__range_s", rangeSeconds],
    ["__range_ms", endMs - startMs],
    ["__from", startMs],
    ["__to", endMs],
  ]);
  return text.replace(REFERENCE, (match, plain, braced, _, bracketed) =>
    String(values.get(plain ?? braced ?? bracketed) ?? match),
  );
}

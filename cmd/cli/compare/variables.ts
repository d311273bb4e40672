/** Fills in the variables of a Grafana dashboard. */
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import type { ComparedRange } from "./compared-query.ts";

export interface Variable {
  readonly name: string;
  readonly type?: string;
  readonly current?: { readonly value?: string | readonly string[] } | null;
  readonly options?: readonly { readonly value: string }[];
  readonly query?: string | LabelQuery | null;
  readonly multi?: boolean;
  readonly includeAll?: boolean;
  readonly allValue?: string | null;
}

interface LabelQuery {
  readonly label?: string | undefined;
  readonly stream?: string | undefined;
  readonly query?: string;
  /** Schema v2 nests the query. */
  readonly spec?: LabelQuery;
}

export interface VariableSources {
  /** The values of `--var`. */
  readonly overrides: ReadonlyMap<string, readonly string[]>;
  /** Receives the name of each override that a query used. */
  readonly usedOverrides: Set<string>;
  listLabelValues(label: string, selector: string): Promise<readonly string[]>;
}

export class MissingValue extends Error {}

/** `isPattern` marks a regular expression, which must not be escaped. */
interface Value {
  readonly texts: readonly string[];
  readonly isPattern?: boolean;
}

/** Matches `$name`, `${name:format}` and `[[name:format]]`. */
const REFERENCE = /\$(\w+)|\$\{(\w+)(?::(\w+))?\}|\[\[(\w+)(?::(\w+))?\]\]/g;
const ALL = "$__all";

export class DashboardVariables {
  readonly #variables: ReadonlyMap<string, Variable>;
  readonly #sources: VariableSources;
  readonly #values = new Map<string, Promise<Value>>();

  constructor(variables: readonly Variable[], sources: VariableSources) {
    this.#variables = new Map(variables.map((variable) => [variable.name, variable]));
    this.#sources = sources;
  }

  /** Leaves undefined names alone, such as `$1` and those of templates. Throws MissingValue. */
  async expand(text: string, resolving: readonly string[] = []): Promise<string> {
    let result = "";
    let offset = 0;
    for (const match of text.matchAll(REFERENCE)) {
      const name = (match[1] ?? match[2] ?? match[4])!;
      const variable =
        this.#variables.get(name) ?? (this.#sources.overrides.has(name) ? { name } : undefined);
      if (variable === undefined) continue;
      if (resolving.includes(name))
        throw new MissingValue(`$${name} refers to itself; pass --var ${name}=VALUE`);
      if (!this.#values.has(name))
        this.#values.set(name, this.#resolve(variable, [...resolving, name]));
      const value = await this.#values.get(name)!;
      result += text.slice(offset, match.index);
      result += formatValue(value, variable, match[3] ?? match[5], text.slice(0, match.index));
      offset = match.index + match[0].length;
    }
    return result + text.slice(offset);
  }

  async #resolve(variable: Variable, resolving: readonly string[]): Promise<Value> {
    const { name, type, current, includeAll, allValue } = variable;
    const override = this.#sources.overrides.get(name);
    if (override !== undefined) {
      this.#sources.usedOverrides.add(name);
      return { texts: override };
    }
    const saved = [current?.value ?? []]
      .flat()
      .map(String)
      .filter((text) => text !== "" || type !== "query");
    if (saved[0]?.startsWith("$__auto")) return { texts: ["$__interval"], isPattern: true };
    const isAll = saved.includes(ALL) || (saved.length === 0 && includeAll);
    // A dashboard that was exported for sharing has placeholders for its constants.
    const isUsable = (text: string) => text !== ALL && !text.startsWith("${VAR_");
    if (saved.length > 0 && saved.every(isUsable)) return { texts: saved };
    if (isAll && (allValue || type === "query"))
      return { texts: [allValue || ".+"], isPattern: true };
    const options = (await this.#listOptions(variable, resolving)).filter(isUsable);
    if (options.length === 0)
      throw new MissingValue(`$${name} has no value; pass --var ${name}=VALUE`);
    return { texts: isAll ? options : options.slice(0, 1) };
  }

  async #listOptions(
    { type, options, query }: Variable,
    resolving: readonly string[],
  ): Promise<readonly string[]> {
    if (options?.length) return options.map(({ value }) => String(value));
    if (type === "query") {
      const { label, stream = "" } = parseLabelQuery(query ?? "");
      if (!label) return [];
      return await this.#sources.listLabelValues(
        await this.expand(label, resolving),
        await this.expand(stream, resolving),
      );
    }
    const text = typeof query === "string" ? query : "";
    if (type !== "custom" && type !== "interval") return [text];
    return text.split(",").map((option) => option.split(" : ").at(-1)!.trim());
  }
}

function parseLabelQuery(query: string | LabelQuery): LabelQuery {
  if (typeof query !== "string")
    return query.label ? query : parseLabelQuery(query.spec ?? query.query ?? "");
  const [, stream, label] = /^label_values\((?:(.+),)?\s*([\w$]+)\s*\)$/s.exec(query.trim()) ?? [];
  // The variable may come from a metric, whose labels the streams usually share.
  return { label, stream: stream?.replace(/^[^{]*/, "") };
}

/** `before` is the query up to the reference, which shows the kind of string that it is in. */
function formatValue(
  { texts, isPattern }: Value,
  variable: Variable,
  format: string | undefined,
  before: string,
): string {
  if (isPattern || format === "pipe") return texts.join("|");
  if (format === "raw" || format === "csv" || format === "text" || format === "value")
    return texts.join(",");
  if (format === "doublequote") return texts.map((text) => JSON.stringify(text)).join(",");
  if (format !== undefined && format !== "regex")
    throw new MissingValue(`the format "${format}" of $${variable.name} is not supported`);
  const [, tilde, quote] =
    /(~?)\s*(["`])/.exec(before.replace(/"(?:[^"\\]|\\.)*"|`[^`]*`/g, "_")) ?? [];
  const isList = texts.length > 1 || (tilde && (variable.multi || variable.includeAll));
  if (format === undefined && !isList) return texts[0]!;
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

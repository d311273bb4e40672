/**
 * A deliberately simple implementation of LogQL's pipeline stages, for tests: one line at a time,
 * with strings and maps, and no shortcuts or caches. The optimized pipeline must give the same
 * results.
 */

import { compileMatcher } from "../../../lib/labels/matcher.ts";
import { compileTemplate } from "../../../lib/template/template.ts";
import type { Labels } from "../../../model/labels.ts";
import type { LogExpr } from "../../syntax/ast.ts";
import type { LabelFilter, Stage } from "../../syntax/ast-stages.ts";
import { passesFilter, passesLineFilter } from "./reference-filters.ts";
import {
  type Parsed,
  parseJson,
  parseLogfmt,
  parsePattern,
  parseUnpack,
  sanitizeSegment,
} from "./reference-parsers.ts";
import { findPath, mapLogfmtKeysToLabels } from "./reference-paths.ts";

/** The labels that a metric query needs, or undefined if it needs all of them. */
export type NeededLabels = ReadonlySet<string> | undefined;

const ANSI_ESCAPES =
  /[\u001b\u009b][[\]()#;?]*(?:(?:(?:[a-zA-Z\d]*(?:;[a-zA-Z\d]*)*)?\u0007)|(?:(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PRZcf-ntqry=><~]))/g;

/**
 * Returns the processed row, or undefined if it is dropped. A metric query extracts only the
 * `neededLabels` names.
 */
export function evaluate(
  log: LogExpr,
  stream: Labels,
  entry: { line: string; time: bigint; metadata: Labels },
  neededLabels?: NeededLabels,
): Row | undefined {
  const stages = reorderStages(log.stages);
  const row = new Row(stream, entry, { stages, neededLabels });
  for (const [index, stage] of stages.entries()) if (!row.run(stage, index)) return undefined;
  return row;
}

/** Moves line filters ahead of stages that do not replace the line. */
function reorderStages(stages: readonly Stage[]): Stage[] {
  const done: Stage[] = [];
  let filters: Stage[] = [];
  let others: Stage[] = [];
  for (const stage of stages) {
    (stage.kind === "line-filter" ? filters : others).push(stage);
    if (stage.kind === "line-format" || stage.kind === "unpack") {
      done.push(...filters, ...others);
      filters = [];
      others = [];
    }
  }
  return [...done, ...filters, ...others];
}

const PARSERS: ReadonlySet<Stage["kind"]> = new Set([
  "json",
  "logfmt",
  "regexp",
  "pattern",
  "unpack",
]);

/** Returns the label that a filter tests, or undefined for `and` and `or`. */
function getLabelName(filter: LabelFilter): string | undefined {
  if (filter.kind === "string") return filter.matcher.name;
  return "left" in filter ? undefined : filter.name;
}

function mayChange(stage: Stage, name: string): boolean {
  switch (stage.kind) {
    case "label-format":
      return stage.formats.some(
        (item) => item.name === name || ("source" in item && item.source === name),
      );
    case "drop":
      return stage.names.some((item) => item.name === name);
    case "keep":
      return !stage.names.some((item) => item.name === name && item.matcher === undefined);
    case "json":
    case "logfmt":
      return stage.extractions.some((item) => [item.name, `${item.name}_extracted`].includes(name));
    default:
      return stage.kind === "unpack";
  }
}

/** One log entry on its way through the stages. `base` holds the stream's labels. */
class Row {
  readonly base: ReadonlyMap<string, string>;
  readonly metadata = new Map<string, string>();
  readonly parsed = new Map<string, string>();
  readonly deleted = new Set<string>();
  readonly stages: readonly Stage[];
  readonly neededLabels: NeededLabels;
  /** The number of wanted labels that parsers have found so far. */
  foundCount = 0;
  readonly time: bigint;
  line: string;
  error = "";
  details = "";

  constructor(
    stream: Labels,
    entry: { line: string; time: bigint; metadata: Labels },
    { stages, neededLabels }: { stages: readonly Stage[]; neededLabels: NeededLabels },
  ) {
    this.stages = stages;
    this.neededLabels = neededLabels;
    this.base = new Map(stream);
    this.line = entry.line;
    this.time = entry.time;
    for (const [name, value] of entry.metadata) {
      this.metadata.set(this.base.has(name) ? `${name}_extracted` : name, value);
    }
  }

  get(name: string): string | undefined {
    const added = this.parsed.get(name) ?? this.metadata.get(name);
    return added ?? (this.deleted.has(name) ? undefined : this.base.get(name));
  }

  set(name: string, value: string): void {
    this.metadata.delete(name);
    this.parsed.set(name, value);
  }

  delete(name: string): void {
    this.metadata.delete(name);
    this.parsed.delete(name);
    this.deleted.add(name);
  }

  labels(): Labels {
    // Error details alone do not count as a change, and are then left out.
    const isTouched =
      this.parsed.size > 0 || this.metadata.size > 0 || this.deleted.size > 0 || this.error !== "";
    const all = isTouched ? this.all() : this.base;
    return [...all].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  all(): Map<string, string> {
    const kept = [...this.base].filter(([name]) => !this.deleted.has(name));
    const all = new Map([...kept, ...this.metadata, ...this.parsed]);
    if (this.error !== "") all.set("__error__", this.error);
    if (this.details !== "") all.set("__error_details__", this.details);
    return all;
  }

  /** Applies the stage at position `index` of the pipeline. Returns false to drop the row. */
  run(stage: Stage, index: number): boolean {
    const isParser = PARSERS.has(stage.kind);
    if (isParser && this.neededLabels?.size === 0) return true;
    switch (stage.kind) {
      case "line-filter":
        return passesLineFilter(this.line, stage);
      case "json": {
        if (stage.extractions.length > 0) return this.extractJsonPaths(stage);
        const shouldEnter = (prefix: string) =>
          this.neededLabels === undefined ||
          [...this.neededLabels].some((name) => name.startsWith(prefix));
        return this.applyParsed(parseJson(this.line, shouldEnter), "JSONParserErr", index);
      }
      case "logfmt": {
        const parsed = parseLogfmt(this.line, stage);
        if (stage.extractions.length > 0) return this.extractLogfmtKeys(stage, parsed);
        const fields = parsed.fields.map(
          ([name, value]) => [name, value === "" && !stage.keepEmpty ? undefined : value] as const,
        );
        return this.applyParsed({ ...parsed, fields }, "LogfmtParserErr", index);
      }
      case "pattern":
        return this.applyParsed(parsePattern(this.line, stage.pattern), "", index);
      case "regexp": {
        const groups = new RegExp(stage.pattern.replaceAll("(?P<", "(?<"), "u").exec(this.line);
        const found = Object.entries(groups?.groups ?? {});
        const fields = found.map(([name, value]) => [name, value ?? ""] as const);
        return this.applyParsed({ fields }, "", index);
      }
      case "unpack":
        return this.unpack(index);
      case "label-filter":
        return passesFilter(this, stage.filter);
      case "line-format":
        this.line = this.renderTemplate("line", stage.template, this.all()) ?? this.line;
        return true;
      case "label-format":
        this.applyLabelFormat(stage);
        return true;
      case "decolorize":
        this.line = this.line.replace(ANSI_ESCAPES, "");
        return true;
      case "drop":
      case "keep":
        this.dropOrKeep(stage);
        return true;
      default:
        throw new Error(`no reference for ${stage.kind}`);
    }
  }

  /**
   * Sets the labels that the parser at position `index` found. Returns false if a later label
   * filter rejects one of them. `kind` is the value of `__error__` if parsing failed.
   */
  applyParsed({ fields, error }: Parsed, kind: string, index: number): boolean {
    const isUnpack = this.stages[index]!.kind === "unpack";
    for (const [field, value] of fields) {
      const isWanted = field !== "" && (this.neededLabels?.has(field) ?? true);
      if (isWanted && value !== undefined) {
        const name = this.resolveName(field);
        const isNew = !this.parsed.has(name);
        if (isNew || isUnpack) this.set(name, value);
        if (isNew && this.neededLabels?.has(name)) this.foundCount++;
        if ((isNew || isUnpack) && !this.passesEarlyFilter(name, index)) return false;
      }
      // Once all wanted labels are found, the rest of the line is ignored, including its errors.
      // `logfmt` checks this after every pair, and other parsers only after a wanted field.
      const checksCompletion = isWanted || kind === "LogfmtParserErr";
      if (
        checksCompletion &&
        this.foundCount > 0 &&
        this.foundCount === this.neededLabels?.size &&
        !isUnpack
      )
        return true;
    }
    if (error !== undefined) this.fail(kind, error);
    return true;
  }

  fail(kind: string, details: string): void {
    this.error = kind;
    this.details = details;
    if (this.neededLabels?.has("__error__")) this.set("__preserve_error__", "true");
  }

  /** Adds `_extracted` if the stream or metadata has the name. */
  resolveName(field: string): string {
    return this.base.has(field) || this.metadata.has(field) ? `${field}_extracted` : field;
  }

  /**
   * Mimics early filtering: as soon as the parser at `index` extracts a label, applies the first
   * later filter on it, unless a stage in between may change the label. This affects results only
   * in queries that extract all labels.
   */
  passesEarlyFilter(name: string, index: number): boolean {
    if (this.neededLabels !== undefined) return true;
    for (const stage of this.stages.slice(index + 1)) {
      if (stage.kind === "label-filter" && getLabelName(stage.filter) === name) {
        return passesFilter(this, stage.filter);
      }
      if (mayChange(stage, name)) return true;
    }
    return true;
  }

  unpack(index: number): boolean {
    if (this.line === "") return true;
    const { fields, error } = parseUnpack(this.line);
    if (error !== undefined) return this.applyParsed({ fields: [], error }, "JSONParserErr", index);
    const entry = fields.findLast(([name]) => name === "_entry");
    if (entry === undefined) return true;
    const others = fields
      .filter(([name]) => name !== "_entry")
      .map(([name, value]) => [sanitizeSegment(name, true), value] as const);
    if (!this.applyParsed({ fields: others }, "", index)) return false;
    this.line = entry[1]!;
    return true;
  }

  extractJsonPaths({ extractions }: Extract<Stage, { kind: "json" }>): boolean {
    if (this.line === "") return true;
    // The line must start like a JSON string, object or array.
    if (!/^["{[]/.test(this.line)) {
      this.fail("JSONParserErr", "");
      return true;
    }
    const results = extractions.map(({ path }) => findPath(this.line, path));
    const ends = results.map(({ offset }) => offset);
    // Once all are found, the rest of the line is not read.
    const end = ends.includes(undefined)
      ? Number.POSITIVE_INFINITY
      : Math.max(...(ends as number[]));
    const failures = results.flatMap(({ errors }) => errors).filter(({ offset }) => offset <= end);
    const last = failures.sort((a, b) => a.offset - b.offset).at(-1);
    if (last !== undefined) this.fail("JSONParserErr", last.details);
    for (const [index, { name }] of extractions.entries()) {
      const { value } = results[index]!;
      if (value !== undefined) this.set(this.resolveName(name), value);
      else if (this.get(name) === undefined) this.set(name, "");
    }
    return true;
  }

  extractLogfmtKeys(stage: Extract<Stage, { kind: "logfmt" }>, { fields, error }: Parsed): boolean {
    for (const { name } of stage.extractions)
      if (this.resolveName(name) === name) this.set(name, "");
    const names = mapLogfmtKeysToLabels(stage.extractions);
    for (const [field, value] of fields) {
      const name = names.get(field);
      if (name !== undefined) this.set(this.resolveName(name), value ?? "");
    }
    if (error !== undefined) this.fail("LogfmtParserErr", error);
    return true;
  }

  applyLabelFormat({ formats }: Extract<Stage, { kind: "label-format" }>): void {
    let snapshot: Map<string, string> | undefined;
    for (const format of formats) {
      if (format.kind === "rename") {
        const value = this.get(format.source);
        if (value === undefined) continue;
        this.set(format.name, value);
        this.delete(format.source);
      } else {
        snapshot ??= this.all();
        const text = this.renderTemplate("label", format.template, snapshot);
        if (text !== undefined) this.set(format.name, text);
      }
    }
  }

  renderTemplate(
    name: string,
    text: string,
    labels: ReadonlyMap<string, string>,
  ): string | undefined {
    const data = { get: (label: string) => labels.get(label), all: () => labels };
    try {
      return compileTemplate(name, text).execute(data, { line: this.line, timeNs: this.time });
    } catch (error) {
      this.error = "TemplateFormatErr";
      this.details = (error as Error).message;
      return undefined;
    }
  }

  dropOrKeep({ kind, names }: Extract<Stage, { kind: "drop" | "keep" }>): void {
    const matches = (name: string, value: string): boolean =>
      names.some(
        (item) =>
          item.name === name &&
          (item.matcher === undefined || compileMatcher(item.matcher).test(value)),
      );
    if (kind === "drop") {
      if (matches("__error__", this.error)) this.error = "";
      if (matches("__error_details__", this.details)) this.details = "";
    }
    for (const name of [...this.base.keys(), ...this.metadata.keys(), ...this.parsed.keys()]) {
      const value = this.get(name);
      // `drop` deletes the labels that match, and `keep` deletes the others.
      if (value !== undefined && matches(name, value) === (kind === "drop")) this.delete(name);
    }
  }
}

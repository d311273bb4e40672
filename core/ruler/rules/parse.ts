/** Parses rule groups from YAML: a rule file, a posted group or a server's listing. */
import type { YamlNode } from "../../config/yaml.ts";
import { quote } from "../../lib/go/quote.ts";
import type { SourcePosition } from "../../model/source-position.ts";
import { getRuleName, type Rule, type RuleGroup, type RuleProblem } from "./group.ts";
import { type RuleError, validateLabels, validateRule } from "./validate.ts";
import { YamlFields } from "./yaml-fields.ts";

export interface ParsedRules {
  /** Valid only if there are no problems. */
  readonly groups: readonly RuleGroup[];
  readonly problems: readonly RuleProblem[];
}

export interface RuleFile extends ParsedRules {
  /** The `namespace` field of lokitool's files, or "". */
  readonly namespace: string;
  /** The position in the file of each rule and group. */
  readonly positions: ReadonlyMap<Rule | RuleGroup, SourcePosition>;
  /** Where a second document begins, which is not read. */
  readonly secondDocument: SourcePosition | undefined;
}

const START: SourcePosition = { line: 1, column: 1 };

/**
 * Parses a rule file. A top-level `namespace` field is allowed only on request, because on a server
 * the file name is the namespace.
 */
export function readRuleFile(text: string, { mayNameNamespace = false } = {}): RuleFile {
  const yaml = new YamlFields(text, { isStrict: true });
  const { root, problems, secondDocument } = yaml;
  if (root === undefined && problems.length === 0) {
    problems.push({
      ...START,
      kind: "value",
      text: "EOF",
      advice: "a file without rules must contain `groups: []`",
    });
  }
  const file = yaml.fields(
    root,
    "rulefmt.RuleGroups",
    mayNameNamespace ? ["groups", "namespace"] : ["groups"],
  );
  const reader = new GroupReader(yaml, text);
  const groups = reader.readGroups(file.groups);
  return {
    groups,
    namespace: yaml.text(file.namespace),
    problems,
    positions: reader.positions,
    secondDocument,
  };
}

/** Parses a server's rule file, with the groups of all its YAML documents. */
export function readRuleDocuments(text: string): ParsedRules {
  const lines = text.split("\n");
  let { groups, problems, secondDocument } = readRuleFile(text);
  while (secondDocument !== undefined && problems.length === 0) {
    // Emptying the earlier lines keeps the numbers of the others.
    const file = readRuleFile(lines.fill("", 0, secondDocument.line - 1).join("\n"));
    const repeated = file.groups.filter(({ name }) => groups.some((group) => group.name === name));
    problems = [
      ...file.problems,
      ...repeated.map(
        (group): RuleProblem => ({
          ...file.positions.get(group)!,
          kind: "rule",
          text: describeRepeated(group),
        }),
      ),
    ];
    groups = [...groups, ...file.groups];
    if (file.secondDocument?.line === secondDocument.line) break;
    secondDocument = file.secondDocument;
  }
  return { groups, problems };
}

function describeRepeated({ name }: RuleGroup): string {
  return `groupname: ${quote(name)} is repeated in the same file`;
}

/** Enough for some 3,000 rules with labels and annotations. */
const POSTED_LIMITS = { maxTokens: 200_000, maxAliasedChars: 1 << 20 };

/**
 * Parses a group that was posted to the API. Unknown fields are ignored by default, because
 * Grafana sends fields meant for other rulers.
 */
export function readPostedGroup(text: string, { isStrict = false } = {}): ParsedRules {
  const yaml = new YamlFields(text, { isStrict, limits: POSTED_LIMITS });
  return { groups: [new GroupReader(yaml, text).readGroup(yaml.root, 0)], problems: yaml.problems };
}

/** Formats the error as Loki does, from the first parsing phase that failed. */
export function formatProblems(problems: readonly RuleProblem[], path: string): string {
  const byKind = (kind: RuleProblem["kind"]) => problems.filter((problem) => problem.kind === kind);
  const [syntax] = byKind("syntax");
  if (syntax !== undefined) return `${path}: yaml: line ${syntax.line}: ${syntax.text}`;
  const [value] = byKind("value");
  if (value !== undefined) return `${path}: ${value.text}`;
  const lines = byKind("shape").map(({ line, text }) => `\n  line ${line}: ${text}`);
  return `${path}: ${lines.length > 0 ? `yaml: unmarshal errors:${lines.join("")}` : problems[0]!.text}`;
}

/**
 * Builds and validates rule groups from YAML nodes, adding errors to the `problems` of its
 * `YamlFields`. Go type names such as `rulefmt.RuleGroup` only serve to reproduce Loki's error
 * messages.
 */
export class GroupReader {
  readonly positions = new Map<Rule | RuleGroup, SourcePosition>();
  readonly #yaml: YamlFields;
  readonly #source: string;

  constructor(yaml: YamlFields, source: string) {
    this.#yaml = yaml;
    this.#source = source;
  }

  readGroups(list: YamlNode | undefined): RuleGroup[] {
    const names = new Set<string>();
    return this.#yaml.list(list, "[]rulefmt.RuleGroup").map((node, index) => {
      const group = this.readGroup(node, index);
      if (names.has(group.name)) {
        this.#yaml.report(node, describeRepeated(group), "rule");
      }
      names.add(group.name);
      return group;
    });
  }

  readGroup(node: YamlNode | undefined, index: number): RuleGroup {
    const yaml = this.#yaml;
    const fields = yaml.fields(node, "rulefmt.RuleGroup", [
      "name",
      "interval",
      "query_offset",
      "limit",
      "labels",
      "rules",
    ]);
    const name = yaml.text(fields.name);
    if (name === "")
      yaml.report(node ?? START, `group ${index}: Groupname must not be empty`, "rule");
    const group = {
      name,
      intervalMs: yaml.durationMs(fields.interval),
      queryOffsetMs: yaml.durationMs(fields.query_offset),
      limit: yaml.integer(fields.limit),
      labels: yaml.labels(fields.labels),
      rules: yaml
        .list(fields.rules, "[]rulefmt.RuleNode")
        .map((ruleNode) => this.#readRule(ruleNode, name)),
    };
    const error = validateLabels(group.labels);
    if (error !== undefined) yaml.report(fields.labels!, error.text, "rule");
    this.positions.set(group, node ?? START);
    return group;
  }

  #readRule(node: YamlNode, group: string): Rule {
    const yaml = this.#yaml;
    const fields = yaml.fields(node, "rulefmt.RuleNode", [
      "alert",
      "record",
      "expr",
      "for",
      "keep_firing_for",
      "labels",
      "annotations",
    ]);
    const rule = {
      alert: yaml.text(fields.alert),
      record: yaml.text(fields.record),
      expr: yaml.text(fields.expr),
      forMs: yaml.durationMs(fields.for),
      keepFiringForMs: yaml.durationMs(fields.keep_firing_for),
      labels: yaml.labels(fields.labels),
      annotations: yaml.labels(fields.annotations),
    };
    const error = validateRule(rule, group);
    if (error !== undefined) {
      const { line, column } = this.#locateError(error, fields[error.field] ?? node);
      const { text, advice } = error;
      yaml.problems.push({
        kind: "rule",
        line,
        column,
        text,
        group,
        rule: getRuleName(rule),
        ...(advice && { advice }),
      });
    }
    this.positions.set(rule, node);
    return rule;
  }

  /**
   * Maps a position in an expression to the file, if that line of the expression appears there
   * verbatim.
   */
  #locateError({ key, expressionPosition }: RuleError, node: YamlNode): SourcePosition {
    if (node.kind === "map")
      return node.entries.find((entry) => entry.key === key)?.position ?? node;
    if (node.kind !== "scalar" || expressionPosition === undefined) return node;
    const expressionLine = node.text.split("\n")[expressionPosition.line - 1] ?? "";
    const lines = this.#source.split("\n", node.line + expressionPosition.line);
    // The text of a block scalar starts on the line after its `|` or `>`.
    const isBlock = /[|>]/.test(lines[node.line - 1]?.[node.column - 1] ?? "");
    const line = isBlock ? node.line + expressionPosition.line : node.line;
    if (expressionLine === "") return node;
    const searchFrom = isBlock ? 0 : node.column - 1;
    const offset = lines[line - 1]?.indexOf(expressionLine, searchFrom) ?? -1;
    return offset < 0 ? node : { line, column: offset + expressionPosition.column };
  }
}

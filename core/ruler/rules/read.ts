/** Rule groups from YAML: a file of several, the body of a request with one, or a server's list of all. */
import type { YamlNode } from "../../config/yaml.ts";
import { quote } from "../../golang/quote.ts";
import type { Place } from "../../model/place.ts";
import { labelFault, type RuleFault, ruleFault } from "./check.ts";
import { nameOf, type Rule, type RuleGroup, type RuleProblem } from "./group.ts";
import { YamlFields } from "./yaml-fields.ts";

export interface ReadRules {
  /** To be used only where there are no problems. */
  readonly groups: readonly RuleGroup[];
  readonly problems: readonly RuleProblem[];
}

export interface RuleFile extends ReadRules {
  /** As files for lokitool name it; "" when the file does not. */
  readonly namespace: string;
  readonly places: ReadonlyMap<Rule | RuleGroup, Place>;
  /** Where a second document begins, which is not read. */
  readonly rest: Place | undefined;
}

const START: Place = { line: 1, column: 1 };

/** In a server's folder the namespace is the name of the file, and no field. */
export function readRuleFile(text: string, { mayNameNamespace = false } = {}): RuleFile {
  const yaml = new YamlFields(text, { isStrict: true });
  const { root, problems, rest } = yaml;
  if (root === undefined && problems.length === 0) {
    problems.push({
      ...START,
      kind: "value",
      text: "EOF",
      advice: "a file without rules says `groups: []`",
    });
  }
  const file = yaml.fields(
    root,
    "rulefmt.RuleGroups",
    mayNameNamespace ? ["groups", "namespace"] : ["groups"],
  );
  const reader = new GroupReader(yaml, text);
  const groups = reader.groups(file.groups);
  return { groups, namespace: yaml.text(file.namespace), problems, places: reader.places, rest };
}

/** Enough for some 3,000 rules with labels and annotations. */
const POSTED_LIMITS = { tokensMax: 200_000, aliasedTextMax: 1 << 20 };

/** Fields that nobody knows are passed over, as Grafana sends those of other rulers. */
export function readPostedGroup(text: string): ReadRules {
  const yaml = new YamlFields(text, { isStrict: false, limits: POSTED_LIMITS });
  return { groups: [new GroupReader(yaml, text).group(yaml.root, 0)], problems: yaml.problems };
}

/** What Loki says of a file: of the first step of reading that fails, everything. */
export function problemsText(problems: readonly RuleProblem[], path: string): string {
  const of = (kind: RuleProblem["kind"]) => problems.filter((problem) => problem.kind === kind);
  const [syntax] = of("syntax");
  if (syntax !== undefined) return `${path}: yaml: line ${syntax.line}: ${syntax.text}`;
  const [value] = of("value");
  if (value !== undefined) return `${path}: ${value.text}`;
  const lines = of("shape").map(({ line, text }) => `\n  line ${line}: ${text}`);
  return `${path}: ${lines.length > 0 ? `yaml: unmarshal errors:${lines.join("")}` : problems[0]!.text}`;
}

export class GroupReader {
  readonly places = new Map<Rule | RuleGroup, Place>();
  readonly #yaml: YamlFields;
  readonly #source: string;

  constructor(yaml: YamlFields, source: string) {
    this.#yaml = yaml;
    this.#source = source;
  }

  groups(list: YamlNode | undefined): RuleGroup[] {
    const names = new Set<string>();
    return this.#yaml.list(list, "[]rulefmt.RuleGroup").map((node, index) => {
      const group = this.group(node, index);
      if (names.has(group.name)) {
        this.#yaml.note(
          node,
          `groupname: ${quote(group.name)} is repeated in the same file`,
          "rule",
        );
      }
      names.add(group.name);
      return group;
    });
  }

  group(node: YamlNode | undefined, index: number): RuleGroup {
    const yaml = this.#yaml;
    const given = yaml.fields(node, "rulefmt.RuleGroup", [
      "name",
      "interval",
      "query_offset",
      "limit",
      "labels",
      "rules",
    ]);
    const name = yaml.text(given.name);
    if (name === "")
      yaml.note(node ?? START, `group ${index}: Groupname must not be empty`, "rule");
    const group = {
      name,
      intervalMs: yaml.durationMs(given.interval),
      queryOffsetMs: yaml.durationMs(given.query_offset),
      limit: yaml.integer(given.limit),
      labels: yaml.labels(given.labels),
      rules: yaml.list(given.rules, "[]rulefmt.RuleNode").map((each) => this.#rule(each, name)),
    };
    const fault = labelFault(group.labels);
    if (fault !== undefined) yaml.note(given.labels!, fault.text, "rule");
    this.places.set(group, node ?? START);
    return group;
  }

  #rule(node: YamlNode, group: string): Rule {
    const yaml = this.#yaml;
    const given = yaml.fields(node, "rulefmt.RuleNode", [
      "alert",
      "record",
      "expr",
      "for",
      "keep_firing_for",
      "labels",
      "annotations",
    ]);
    const rule = {
      alert: yaml.text(given.alert),
      record: yaml.text(given.record),
      expr: yaml.text(given.expr),
      forMs: yaml.durationMs(given.for),
      keepFiringForMs: yaml.durationMs(given.keep_firing_for),
      labels: yaml.labels(given.labels),
      annotations: yaml.labels(given.annotations),
    };
    const fault = ruleFault(rule, group);
    if (fault !== undefined) {
      const { line, column } = this.#placeOf(fault, given[fault.field] ?? node);
      const { text, advice } = fault;
      yaml.problems.push({
        kind: "rule",
        line,
        column,
        text,
        group,
        rule: nameOf(rule),
        ...(advice && { advice }),
      });
    }
    this.places.set(rule, node);
    return rule;
  }

  /** A place within an expression is found in the file where its line stands there letter for letter. */
  #placeOf({ key, within }: RuleFault, node: YamlNode): Place {
    if (node.kind === "map") return node.entries.find((entry) => entry.key === key)?.place ?? node;
    if (node.kind !== "scalar" || within === undefined) return node;
    const wanted = node.text.split("\n")[within.line - 1] ?? "";
    const lines = this.#source.split("\n", node.line + within.line);
    const isBlock = /[|>]/.test(lines[node.line - 1]?.[node.column - 1] ?? "");
    const line = isBlock ? node.line + within.line : node.line;
    const at =
      wanted === "" ? -1 : (lines[line - 1]?.indexOf(wanted, isBlock ? 0 : node.column - 1) ?? -1);
    return at < 0 ? node : { line, column: at + within.column };
  }
}

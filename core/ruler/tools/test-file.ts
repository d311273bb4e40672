/** A file of unit tests for rules: promtool's, with lines in place of series (docs/rule-tools.md). */
import type { YamlNode } from "../../config/yaml.ts";
import { parseLabels } from "../../distributor/parse-labels.ts";
import { floatError, parseGoFloat } from "../../golang/float.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Place } from "../../model/place.ts";
import type { AlertState } from "../evaluation/alerts.ts";
import type { Sample } from "../evaluation/queries.ts";
import type { RuleGroup, RuleProblem } from "../rules/group.ts";
import { GroupReader } from "../rules/read.ts";
import { YamlFields } from "../rules/yaml-fields.ts";
import type { GivenLine } from "./given-lines.ts";
import { readLines } from "./test-lines.ts";

export interface TestFile {
  readonly ruleFiles: readonly string[];
  /** Those that stand in the file itself. */
  readonly groups: readonly RuleGroup[];
  readonly tests: readonly RuleTest[];
  readonly problems: readonly RuleProblem[];
}

/** Times are milliseconds from its start. */
export interface RuleTest {
  readonly name: string;
  readonly intervalMs: number;
  readonly lines: readonly GivenLine[];
  readonly externalLabels: Labels;
  readonly externalUrl: string;
  readonly restarts: readonly {
    readonly atMs: number;
    readonly downMs: number;
    readonly losesState: boolean;
  }[];
  readonly checks: readonly Check[];
}

export interface Check {
  readonly place: Place;
  readonly atMs: number;
  readonly kind: "alert" | "record" | "expr";
  /** Of the rule; or the query. */
  readonly name: string;
  /** A part of the error that is expected; "" for none. */
  readonly error: string;
  /** A state that is left out is not looked at. */
  readonly alerts: ReadonlyMap<AlertState, readonly ExpectedAlert[]>;
  readonly samples: readonly Sample[];
}

export interface ExpectedAlert {
  readonly labels: Labels;
  readonly annotations: Labels;
  readonly firedAtMs: number | undefined;
}

const LISTS = {
  alert_rule_test: "alert",
  recording_rule_test: "record",
  logql_expr_test: "expr",
} as const;
const STATES = { exp_alerts: "firing", exp_pending: "pending", exp_resolved: "resolved" } as const;

export function readTestFile(text: string): TestFile {
  const yaml = new YamlFields(text, { isStrict: true });
  const file = yaml.fields(yaml.root, "file of tests", [
    "rule_files",
    "groups",
    "evaluation_interval",
    "tests",
  ]);
  const intervalMs = yaml.durationMs(file.evaluation_interval) || 60_000;
  const tests = yaml.list(file.tests, "tests").map((node) => readTest(yaml, node, intervalMs));
  if (tests.length === 0 && yaml.problems.length === 0)
    yaml.note({ line: 1, column: 1 }, "the file has no tests");
  const ruleFiles = yaml.list(file.rule_files, "names of files").map((node) => yaml.text(node));
  return {
    ruleFiles,
    groups: new GroupReader(yaml, text).groups(file.groups),
    tests,
    problems: yaml.problems,
  };
}

function readTest(yaml: YamlFields, node: YamlNode, intervalMs: number): RuleTest {
  const lists = keysOf(LISTS);
  const given = yaml.fields(node, "test", [
    "name",
    "interval",
    "input_streams",
    "external_labels",
    "external_url",
    "restarts",
    ...lists,
  ]);
  const checks = lists.flatMap((list) =>
    yaml.list(given[list], "checks").map((each) => readCheck(yaml, each, LISTS[list])),
  );
  if (checks.length === 0) yaml.note(node, `a test needs one of ${lists.join(", ")}`);
  return {
    name: yaml.text(given.name) || `the test at line ${node.line}`,
    intervalMs,
    lines: readLines(yaml, given.input_streams, yaml.durationMs(given.interval) || intervalMs),
    externalLabels: yaml.labels(given.external_labels),
    externalUrl: yaml.text(given.external_url),
    restarts: yaml.list(given.restarts, "restarts").map((each) => {
      const { at, down, lose_state } = yaml.fields(each, "restart", ["at", "down", "lose_state"]);
      return {
        atMs: yaml.durationMs(at),
        downMs: yaml.durationMs(down),
        losesState: /^(true|yes)$/i.test(yaml.text(lose_state)),
      };
    }),
    checks,
  };
}

function readCheck(yaml: YamlFields, node: YamlNode, kind: Check["kind"]): Check {
  const named = kind === "alert" ? "alertname" : kind;
  const given = yaml.fields(node, "check", [
    "eval_time",
    "exp_error",
    named,
    ...(kind === "alert" ? keysOf(STATES) : (["exp_samples"] as const)),
  ]);
  const name = yaml.text(given[named]);
  if (name === "") yaml.note(node, `field '${named}' must be set`);
  const alert = (each: YamlNode): ExpectedAlert => {
    const { exp_labels, exp_annotations, exp_fired_at } = yaml.fields(each, "alert", [
      "exp_labels",
      "exp_annotations",
      "exp_fired_at",
    ]);
    return {
      labels: yaml.labels(exp_labels),
      annotations: yaml.labels(exp_annotations),
      firedAtMs: exp_fired_at && yaml.durationMs(exp_fired_at),
    };
  };
  const sample = (each: YamlNode): Sample => {
    const { labels, value } = yaml.fields(each, "sample", ["labels", "value"]);
    return {
      labels: yaml.parsed(labels, seriesLabels) ?? [],
      value: yaml.parsed(value, numberOf) ?? 0,
    };
  };
  const states = keysOf(STATES).filter((key) => key === "exp_alerts" || given[key] !== undefined);
  return {
    ...{ place: { line: node.line, column: node.column }, kind, name },
    atMs: yaml.durationMs(given.eval_time),
    error: yaml.text(given.exp_error),
    alerts: new Map(states.map((key) => [STATES[key], yaml.list(given[key], "alerts").map(alert)])),
    samples: yaml.list(given.exp_samples, "samples").map(sample),
  };
}

/** The name may stand before them, as for promtool. */
function seriesLabels(text: string): Labels {
  return parseLabels(text.replace(/^[\w:]*/, "") || "{}");
}

function numberOf(text: string): number {
  const value = parseGoFloat(text);
  if (value === undefined) throw new BadRequest(floatError(text));
  return value;
}

function keysOf<K extends string>(table: Readonly<Record<K, string>>): K[] {
  return Object.keys(table) as K[];
}

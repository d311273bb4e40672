/**
 * Parses a rule unit test file: promtool's format, with log lines in place of series
 * (docs/alert/rule-tools.md).
 */
import type { YamlNode } from "../../config/yaml.ts";
import { floatError, parseGoFloat } from "../../lib/go/float.ts";
import { quote } from "../../lib/go/quote.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { SourcePosition } from "../../model/source-position.ts";
import { msToNs } from "../../model/time.ts";
import type { AlertState } from "../evaluation/alert-state.ts";
import type { Sample } from "../evaluation/queries.ts";
import type { RuleGroup, RuleProblem } from "../rules/group.ts";
import { GroupReader } from "../rules/parse.ts";
import { YamlFields } from "../rules/yaml-fields.ts";
import type { InputLine } from "./memory-querier.ts";

export interface TestFile {
  readonly ruleFiles: readonly string[];
  /** The groups defined inline. */
  readonly groups: readonly RuleGroup[];
  readonly tests: readonly RuleTest[];
  readonly problems: readonly RuleProblem[];
}

/** Times are milliseconds from the start of the test. */
export interface RuleTest {
  readonly name: string;
  readonly intervalMs: number;
  readonly lines: readonly InputLine[];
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
  readonly position: SourcePosition;
  readonly atMs: number;
  readonly kind: "alert" | "record" | "expr";
  /** The rule's name, or the query text. */
  readonly name: string;
  /** A substring of the expected error, or "" for none. */
  readonly error: string;
  /** Omitted states are not checked. */
  readonly alerts: ReadonlyMap<AlertState, readonly ExpectedAlert[]>;
  readonly samples: readonly Sample[];
}

export interface ExpectedAlert {
  readonly labels: Labels;
  readonly annotations: Labels;
  readonly firedAtMs: number | undefined;
}

const CHECK_KIND_BY_FIELD = {
  alert_rule_test: "alert",
  recording_rule_test: "record",
  logql_expr_test: "expr",
} as const;
const ALERT_STATE_BY_FIELD = {
  exp_alerts: "firing",
  exp_pending: "pending",
  exp_resolved: "resolved",
} as const;

export function readTestFile(text: string): TestFile {
  const yaml = new YamlFields(text, { isStrict: true });
  const file = yaml.fields(yaml.root, "test file", [
    "rule_files",
    "groups",
    "evaluation_interval",
    "tests",
  ]);
  const intervalMs = yaml.durationMs(file.evaluation_interval) || 60_000;
  const tests = yaml.list(file.tests, "tests").map((node) => readTest(yaml, node, intervalMs));
  if (tests.length === 0 && yaml.problems.length === 0)
    yaml.report({ line: 1, column: 1 }, "the file has no tests");
  const ruleFiles = yaml.list(file.rule_files, "file names").map((node) => yaml.text(node));
  return {
    ruleFiles,
    groups: new GroupReader(yaml, text).readGroups(file.groups),
    tests,
    problems: yaml.problems,
  };
}

function readTest(yaml: YamlFields, node: YamlNode, intervalMs: number): RuleTest {
  const lists = typedKeys(CHECK_KIND_BY_FIELD);
  const fields = yaml.fields(node, "test", [
    "name",
    "interval",
    "input_streams",
    "external_labels",
    "external_url",
    "restarts",
    ...lists,
  ]);
  const checks = lists.flatMap((list) =>
    yaml
      .list(fields[list], "checks")
      .map((item) => readCheck(yaml, item, CHECK_KIND_BY_FIELD[list])),
  );
  if (checks.length === 0) yaml.report(node, `a test needs one of ${lists.join(", ")}`);
  return {
    name: yaml.text(fields.name) || `the test at line ${node.line}`,
    intervalMs,
    lines: readLines(yaml, fields.input_streams, yaml.durationMs(fields.interval) || intervalMs),
    externalLabels: yaml.labels(fields.external_labels),
    externalUrl: yaml.text(fields.external_url),
    restarts: yaml.list(fields.restarts, "restarts").map((item) => {
      const { at, down, lose_state } = yaml.fields(item, "restart", ["at", "down", "lose_state"]);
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
  const nameField = kind === "alert" ? "alertname" : kind;
  const fields = yaml.fields(node, "check", [
    "eval_time",
    "exp_error",
    nameField,
    ...(kind === "alert" ? typedKeys(ALERT_STATE_BY_FIELD) : (["exp_samples"] as const)),
  ]);
  const name = yaml.text(fields[nameField]);
  if (name === "") yaml.report(node, `field '${nameField}' must be set`);
  const alert = (item: YamlNode): ExpectedAlert => {
    const { exp_labels, exp_annotations, exp_fired_at } = yaml.fields(item, "alert", [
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
  const sample = (item: YamlNode): Sample => {
    const { labels, value } = yaml.fields(item, "sample", ["labels", "value"]);
    return {
      labels: yaml.parsed(labels, parseSeriesLabels) ?? [],
      value: yaml.parsed(value, parseNumber) ?? 0,
    };
  };
  // Firing alerts are always checked: omitting `exp_alerts` expects none.
  const states = typedKeys(ALERT_STATE_BY_FIELD).filter(
    (key) => key === "exp_alerts" || fields[key] !== undefined,
  );
  return {
    position: { line: node.line, column: node.column },
    kind,
    name,
    atMs: yaml.durationMs(fields.eval_time),
    error: yaml.text(fields.exp_error),
    alerts: new Map(
      states.map((key) => [ALERT_STATE_BY_FIELD[key], yaml.list(fields[key], "alerts").map(alert)]),
    ),
    samples: yaml.list(fields.exp_samples, "samples").map(sample),
  };
}

/** As in promtool, a metric name may precede the labels. */
function parseSeriesLabels(text: string): Labels {
  return parseLabels(text.replace(/^[\w:]*/, "") || "{}");
}

function parseNumber(text: string): number {
  const value = parseGoFloat(text);
  if (value === undefined) throw new BadRequest(floatError(text));
  return value;
}

function typedKeys<K extends string>(table: Readonly<Record<K, string>>): K[] {
  return Object.keys(table) as K[];
}

/**
 * The timestamp of a test's time 0. It is not the Unix epoch, because the ranges of the first
 * evaluations must not reach back before 1970.
 */
export const TEST_START_MS = Date.UTC(2000, 0, 1);

const MAX_LINES = 500_000;
const TOO_MANY_LINES_MESSAGE = `a test may have ${MAX_LINES} lines, and as many counts`;

/**
 * Parses a test's `input_streams`. A line's `counts` gives the number of copies to log at each
 * interval, starting from its `at` time.
 */
function readLines(
  yaml: YamlFields,
  streams: YamlNode | undefined,
  intervalMs: number,
): InputLine[] {
  const lines: InputLine[] = [];
  for (const stream of yaml.list(streams, "streams")) {
    const streamFields = yaml.fields(stream, "stream", ["labels", "lines"]);
    if (streamFields.labels === undefined)
      yaml.report(stream, `a stream needs labels: '{app="shop"}'`);
    const labels = yaml.parsed(streamFields.labels, parseLabels) ?? [];
    for (const node of yaml.list(streamFields.lines, "lines")) {
      const fields = yaml.fields(node, "line", ["line", "at", "counts", "metadata"]);
      const line = yaml.text(fields.line);
      const metadata = yaml.labels(fields.metadata);
      const atMs = yaml.durationMs(fields.at);
      const counts = yaml.parsed(fields.counts, parseCounts) ?? [1];
      if (counts.reduce((sum, count) => sum + count, lines.length) > MAX_LINES) {
        yaml.report(node, TOO_MANY_LINES_MESSAGE);
        return [];
      }
      counts.forEach((count, step) => {
        const time = msToNs(TEST_START_MS + atMs + step * intervalMs);
        // Space the copies one nanosecond apart, because identical lines with the same timestamp
        // would be deduplicated.
        for (let earlier = 0n; earlier < count; earlier++)
          lines.push({ labels, line, metadata, time: time - earlier });
      });
    }
  }
  return lines;
}

/**
 * Expands promtool's series notation: `1+2x3` is `1 3 5 7`, `4x2` is `4 4 4`, and `_x3` is `0 0 0`.
 */
function parseCounts(text: string): number[] {
  const counts: number[] = [];
  for (const word of text.trim().split(/\s+/)) {
    const [, first, change = "0", times] = /^(\d+|_)(?:([+-]\d+)?x(\d+))?$/.exec(word) ?? [];
    if (first === undefined)
      throw new BadRequest(
        `${quote(word)} is not a valid count: use a form such as 3, 3x5, 1+2x5 or _x5`,
      );
    const length = first === "_" ? Number(times ?? 1) : Number(times ?? 0) + 1;
    if (counts.length + length > MAX_LINES) throw new BadRequest(TOO_MANY_LINES_MESSAGE);
    for (let step = 0; step < length; step++)
      counts.push(first === "_" ? 0 : Math.max(0, Number(first) + step * Number(change)));
  }
  return counts;
}

/** Formats a plan for `explain` and tests: first the operator tree, then the scans. */
import { printGoDuration, printPromDuration } from "../../../lib/go/duration.ts";
import { quote } from "../../../lib/go/quote.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { printMatchers } from "../../../lib/labels/matcher.ts";
import type { VectorMatching } from "../../../logql/syntax/ast.ts";
import {
  printGrouping,
  printNumber,
  printStage,
  printUnwrap,
} from "../../../logql/syntax/print.ts";
import { printNanos } from "../../../model/time.ts";
import type { Node } from "./nodes.ts";
import type { LogPlan, MetricPlan, Plan } from "./plan.ts";
import type { Leaf, Scan, ScanPipeline } from "./scans.ts";
import { lastStep } from "./steps.ts";

/** Extra lines to print below each scan, in plan order. */
export type ScanNotes = readonly (readonly string[])[];

export function planToText(plan: Plan, notes: ScanNotes = []): string {
  return plan.kind === "log" ? printLogPlan(plan, notes) : printMetricPlan(plan, notes);
}

/** Converts a plan to JSON, with RFC 3339 timestamps and Go durations. */
export function planToJson(plan: Plan): unknown {
  const text = JSON.stringify(plan, (key, value: unknown) => {
    if (typeof value !== "bigint") return value;
    return TIMESTAMP_KEYS.has(key) ? printNanos(value) : printGoDuration(value);
  });
  return JSON.parse(text);
}

const TIMESTAMP_KEYS: ReadonlySet<string> = new Set(["from", "through", "first"]);

function printLogPlan(plan: LogPlan, [notes = []]: ScanNotes): string {
  const { log, direction, limit, interval } = plan;
  const intervalText = interval > 0n ? `, ${printGoDuration(interval)} apart` : "";
  return [
    `${Number.isFinite(limit) ? limit : "all"} lines ${direction}${intervalText}`,
    ...log.stages.toReversed().map((stage) => `  ${printStage(stage)}`),
    `  ${printScan(plan)}`,
    ...notes.map((note) => `    ${note}`),
  ].join("\n");
}

function printMetricPlan({ steps, instant, root, leaves, scans }: MetricPlan, notes: ScanNotes) {
  const head = instant
    ? `at ${printNanos(steps.first)}`
    : `${steps.count} steps of ${printGoDuration(steps.step)} from ${printNanos(steps.first)} to ${printNanos(lastStep(steps))}`;
  const inputs = scans.flatMap((scan, index) => [
    printScan(scan),
    ...[...scan.reads.map(printPipeline), ...(notes[index] ?? [])].map((line) => `  ${line}`),
  ]);
  return [head, ...printNode(root, leaves), ...inputs].join("\n");
}

function printPipeline({ aggregation, leaves }: ScanPipeline): string {
  const { range, grouping } = aggregation;
  const parts = [
    ...range.log.stages.map(printStage),
    ...(range.unwrap === undefined ? [] : printUnwrap(range.unwrap)),
  ];
  const pipelineText = parts.length === 0 ? "all lines" : parts.join(" ");
  return `${pipelineText}${printGrouping(grouping, ",")} for ${leaves.map((leaf) => `leaf ${leaf}`).join(", ")}`;
}

/** Formats a node, with its children indented below it. */
function printNode(node: Node, leaves: readonly Leaf[]): string[] {
  const [text, ...children] = describeNode(node, leaves);
  return [
    text,
    ...children.flatMap((child) => printNode(child, leaves)).map((line) => `  ${line}`),
  ];
}

function describeNode(node: Node, leaves: readonly Leaf[]): [text: string, ...below: Node[]] {
  switch (node.kind) {
    case "leaf":
      return [`leaf ${node.leaf}: ${printLeaf(leaves[node.leaf]!)}`];
    case "absent":
      return [`1 as ${printLabels(node.labels)} without`, { kind: "leaf", leaf: node.leaf }];
    case "aggregate": {
      const { op, parameter, grouping, inner } = node;
      const size = parameter === undefined ? "" : ` ${parameter}`;
      return [`${op}${size}${printGrouping(grouping, ",")}`, inner];
    }
    case "scalar": {
      const op = `${node.op}${node.bool ? " bool" : ""}`;
      const scalar = printNumber(node.scalar);
      return [node.side === "left" ? `${scalar} ${op} each` : `each ${op} ${scalar}`, node.inner];
    }
    case "match":
    case "set": {
      const bool = node.kind === "match" && node.bool ? " bool" : "";
      return [`${node.op}${bool}${printMatching(node.matching)}`, node.left, node.right];
    }
    case "label-replace": {
      const texts = [node.target, node.replacement, node.source, node.pattern].map(quote);
      return [`label_replace ${texts.join(" ")}`, node.inner];
    }
    case "vector":
      return [`vector ${printNumber(node.value)}`];
    case "constant":
      return [printNumber(node.value)];
    case "variants":
      return ["variants", ...node.variants];
  }
}

function printLeaf({ op, parameter, range, offset }: Leaf): string {
  const parameterText = parameter === undefined ? "" : ` ${parameter}`;
  const offsetText = offset === 0n ? "" : ` offset ${printGoDuration(offset)}`;
  return `${op}${parameterText} [${printPromDuration(range)}]${offsetText}`;
}

function printMatching({ on, names, card, include }: VectorMatching): string {
  if (!on && names.length === 0) return "";
  const matchingText = ` ${on ? "on" : "ignoring"} (${names.join(",")})`;
  if (card === "one-to-one") return matchingText;
  return `${matchingText} ${card === "many-to-one" ? "group_left" : "group_right"} (${include.join(",")})`;
}

function printScan({ matchers, from, through }: Scan | LogPlan): string {
  return `scan ${printMatchers(matchers)} from ${printNanos(from)} before ${printNanos(through)}`;
}

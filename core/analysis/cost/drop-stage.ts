/** Builds the agent's pipeline stage that drops a stream or a pattern. */
import { labelValue } from "../../lib/labels/labels.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { type Labels, SERVICE_NAME } from "../../model/labels.ts";
import type { Matcher } from "../../model/matcher.ts";

const SERVICE_LABELS = [SERVICE_NAME, "service", "app", "container", "job"];

/** Leaves out the labels that the server has added, which an agent's stage would not find. */
export function listSentLabels(stream: Labels): Labels {
  const service = labelValue(stream, SERVICE_NAME);
  const visible = stream.filter(([name]) => !name.startsWith("__"));
  const others = visible.filter(([name]) => name !== SERVICE_NAME);
  const isDerived = service === "unknown_service" || others.some(([, value]) => value === service);
  return isDerived && others.length > 0 ? others : visible;
}

/** Returns the labels that name a stream's service, and so outlast its pod. */
export function listServiceLabels(stream: Labels): Labels {
  const sent = listSentLabels(stream);
  const label =
    sent.find(([, value]) => value === labelValue(stream, SERVICE_NAME)) ??
    SERVICE_LABELS.flatMap((wanted) => sent.filter(([name]) => name === wanted))[0];
  return label === undefined ? sent : [label];
}

/**
 * Returns the query for the lines to drop. It keeps the matchers of the report, so that it reaches
 * no other streams. A pattern becomes a regular expression, because Promtail has no `|>`.
 */
export function buildDropQuery(
  labels: Labels,
  scope: readonly Matcher[],
  pattern?: string,
): LogExpr {
  const matchers = [
    ...labels.map(([name, value]): Matcher => ({ name, op: "=", value })),
    ...scope.filter(
      ({ name }) =>
        !name.startsWith("__") && name !== SERVICE_NAME && labelValue(labels, name) === "",
    ),
  ];
  if (pattern === undefined) return { kind: "log", matchers, stages: [] };
  // An inner wildcard is one token, so it ends at the separator that follows it.
  const pieces = pattern.split("<_>").map((literal, index) => {
    if (index === 0) return escapeRegex(literal);
    return literal === "" ? "" : `[^${escapeRegex([...literal][0]!)}]*${escapeRegex(literal)}`;
  });
  const match = `^${pieces.join("")}${pattern.endsWith("<_>") ? "" : "$"}`;
  return {
    kind: "log",
    matchers,
    stages: [{ kind: "line-filter", op: "|~", match, ip: false, or: [] }],
  };
}

export function formatDropStage(query: string): string {
  return `- match:\n    selector: '${query.replaceAll("'", "''")}'\n    action: drop`;
}

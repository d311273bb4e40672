/** `lokits alerts`: lists a server's firing and pending alerts, and the rules that fail. */

import type { ArgsDef } from "citty";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import { createLabels, printLabels } from "../../core/lib/labels/labels.ts";
import { pluralize } from "../../core/lib/text/pluralize.ts";
import { LINES_ANNOTATION } from "../../core/model/alert-annotations.ts";
import { msToNs } from "../../core/model/time.ts";
import { Client } from "../client/client.ts";
import { CLIENT_ARGS, GLOBAL_ARGS, parseClientOptions } from "../client/client-flags.ts";
import { getListField } from "../client/response.ts";
import type { Flags } from "../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../terminal/output.ts";
import { warn } from "../terminal/stderr-log.ts";
import { formatTextTable } from "../terminal/text-table.ts";
import { resolveTimezone } from "../terminal/timezone.ts";
import { defineApiCommand } from "./logcli/loki-api.ts";

const args: ArgsDef = {
  output: REPORT_OUTPUT_ARG,
  ...CLIENT_ARGS,
  timezone: GLOBAL_ARGS["timezone"]!,
  quiet: GLOBAL_ARGS["quiet"]!,
};

export const command = defineApiCommand({
  description: `List the firing and pending alerts of a server

The exit code is 1 if a rule cannot be evaluated, because its alerts may then be missing.

Examples:
  lokits alerts
  lokits alerts -o jsonl | jq -r .query`,
  args,
  run: listAlerts,
});

interface RuleJson {
  readonly name: string;
  readonly query: string;
  readonly lastError?: string;
  /** Absent for a recording rule. */
  readonly alerts?: readonly AlertJson[] | null;
}

interface AlertJson {
  readonly state: string;
  readonly activeAt: string;
  readonly value: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

async function listAlerts(flags: Flags): Promise<number> {
  const zone = resolveTimezone(flags);
  // Unlike the route for alerts, this one also has their queries and the failures of rules.
  const { data, warnings = [] } = (await new Client(parseClientOptions(flags)).get(
    "/prometheus/api/v1/rules",
    new URLSearchParams({ type: "alert" }),
  )) as { data: unknown; warnings?: string[] };
  const rules = getListField<{ rules: RuleJson[] }>(data, "groups").flatMap(({ rules }) => rules);
  const alerts = rules
    .flatMap(({ name, query, alerts }) =>
      (alerts ?? []).map((alert) => ({ name, ...alert, query })),
    )
    .sort(
      (a, b) => a.state.localeCompare(b.state) || Date.parse(a.activeAt) - Date.parse(b.activeAt),
    );
  if (flags.text("output") === "jsonl") await print(alerts.map((alert) => JSON.stringify(alert)));
  else if (alerts.length > 0) {
    const [titles, ...rows] = formatTextTable(
      ["State", "Since", "Alert", " Value", "Labels"],
      alerts.map(({ state, activeAt, name, value, labels: { alertname: _, ...labels } }) => [
        state,
        formatTime(msToNs(Date.parse(activeAt)), "2006-01-02 15:04:05", zone),
        name,
        Number.isFinite(Number(value)) ? `${Number(Number(value).toPrecision(6))}` : value,
        printLabels(createLabels(labels)),
      ]),
    );
    await print([titles!, ...rows.flatMap((row, index) => [row, ...listDetails(alerts[index]!)])]);
  }
  const failures = [
    ...warnings,
    ...rules.flatMap(({ name, lastError }) =>
      lastError ? `rule ${name} fails: ${lastError}` : [],
    ),
  ];
  failures.forEach(warn);
  if (alerts.length === 0 && !flags.isEnabled("quiet"))
    console.error(`No alerts from ${pluralize(rules.length, "rule")}.`);
  return failures.length > 0 ? 1 : 0;
}

function listDetails({ annotations = {}, query }: AlertJson & { query: string }): string[] {
  const texts = [annotations["summary"], query, annotations[LINES_ANNOTATION]];
  return texts.flatMap((text) => (text ? text.trim().split("\n") : [])).map((line) => `  ${line}`);
}

/**
 * The alerts screen: lists alerting and recording rules with their state, and links each alert to
 * the log lines that triggered it.
 */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { getJson } from "../state/api.ts";
import type { LabelMap } from "../state/line.ts";
import { formatSelector } from "../state/query-edit.ts";
import { buildSourceQuery } from "../state/series.ts";
import { hasMultipleTenants } from "../state/session.ts";
import { secondsToNs, toTimeRange } from "../state/time-range.ts";
import { searchUrl, viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import { displayTime } from "../text/time-zone.ts";
import { ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card } from "./components.tsx";

interface Alert {
  readonly labels: LabelMap;
  readonly annotations: LabelMap;
  readonly state: string;
  readonly activeAt: string;
  readonly value: string;
}

interface Rule {
  readonly name: string;
  readonly query: string;
  readonly labels: LabelMap;
  /** Absent from recording rules. */
  readonly state?: string;
  readonly alerts?: readonly Alert[];
  readonly lastError?: string;
  readonly lastEvaluation: string;
}

/** The rule states, in the order in which rules are listed. */
const STATES = ["firing", "error", "pending", "inactive", "recording"];
const BADGES: LabelMap = { firing: "error", error: "error", pending: "warn", recording: "debug" };
const REFRESH_MS = 5000;
const ALERTS_SHOWN = 100;

async function loadRules(signal: AbortSignal) {
  const { data, warnings = [] } = await getJson<{
    data: { groups: { name: string; file: string; rules: Rule[] }[] };
    warnings?: string[];
  }>("prometheus/api/v1/rules", signal);
  const rules = data.groups.flatMap(({ name, file, rules }) =>
    rules.map((rule) => ({
      ...rule,
      group: `${file} / ${name}`,
      state: rule.lastError && rule.state !== "firing" ? "error" : (rule.state ?? "recording"),
    })),
  );
  return {
    warnings,
    rules: rules.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state)),
  };
}

/** A banner on the overview screen that names the firing alerts. */
export function FiringAlerts({ refreshCount }: { refreshCount: number }) {
  const { value } = useAsync(
    async (signal) => (hasMultipleTenants() ? undefined : await loadRules(signal)),
    [refreshCount],
  );
  const names =
    value?.rules.filter(({ state }) => state === "firing").map(({ name }) => name) ?? [];
  if (names.length === 0) return null;
  return (
    <p class="error-message">
      <a href={viewUrl({ screen: "alerts" })}>{pluralize(names.length, "alert")} firing</a>:{" "}
      {abbreviate(names.join(", "))}
    </p>
  );
}

export function AlertsScreen() {
  const refreshCount = useSignal(0);
  const result = useAsync(loadRules, [refreshCount.value]);
  useEffect(() => {
    const timer = setTimeout(() => result.isFresh && refreshCount.value++, REFRESH_MS);
    return () => clearTimeout(timer);
  }, [result.isFresh]);
  return (
    <Card title="Alerts and rules">
      <AsyncContent result={result}>
        {({ rules, warnings }) => (
          <>
            <ErrorMessage text={warnings.join("\n")} />
            {rules.length === 0 && (
              <p class="muted">
                This process evaluates no rules for this tenant. Add some with{" "}
                <code>lokits rules sync</code>.
              </p>
            )}
            {rules.map((rule, index) => (
              <div class="item stack rule" key={index}>
                <div class="row">
                  <h3>{abbreviate(rule.name)}</h3>
                  <span class={`badge ${BADGES[rule.state] ?? ""}`}>{rule.state}</span>
                  <small>{abbreviate(rule.group)}</small>
                  <a class="end" href={searchUrl(rule.query)}>
                    Chart
                  </a>
                  {!rule.alerts?.length && <LinesLink rule={rule} labels={{}} />}
                </div>
                <code class="muted">{abbreviate(rule.query, 2000)}</code>
                <ErrorMessage text={rule.lastError} />
                {rule.alerts?.slice(0, ALERTS_SHOWN).map((alert, alertIndex) => (
                  <AlertRow key={alertIndex} rule={rule} alert={alert} />
                ))}
                {rule.alerts?.[ALERTS_SHOWN] && (
                  <small>and {pluralize(rule.alerts.length - ALERTS_SHOWN, "more alert")}</small>
                )}
              </div>
            ))}
          </>
        )}
      </AsyncContent>
    </Card>
  );
}

function AlertRow({ rule, alert }: { rule: Rule; alert: Alert }) {
  const { alertname: _, ...labels } = alert.labels;
  return (
    <div class="messages">
      <div class="row">
        <code>{abbreviate(formatSelector(labels))}</code>
        <small>
          {alert.state}, active since {displayTime(secondsToNs(Date.parse(alert.activeAt) / 1000))},
          value {Number(alert.value.replace("Inf", "Infinity"))}
        </small>
        <span class="end">
          <LinesLink rule={rule} labels={labels} />
        </span>
      </div>
      {Object.entries(alert.annotations).map(([name, text]) => (
        <p key={name}>
          <span class="muted">{abbreviate(name)}:</span> {abbreviate(text, 1000)}
        </p>
      ))}
    </div>
  );
}

/**
 * Links to the log lines that the rule's last evaluation read. Labels that the rule itself adds are
 * left out of the query, because log lines do not have them.
 */
function LinesLink({ rule, labels }: { rule: Rule; labels: LabelMap }) {
  const seriesLabels = Object.entries(labels).filter(([name]) => !Object.hasOwn(rule.labels, name));
  const evaluatedMs = Date.parse(rule.lastEvaluation);
  const source = buildSourceQuery(
    rule.query,
    Object.fromEntries(seriesLabels),
    (evaluatedMs > 0 ? evaluatedMs : Date.now()) / 1000,
  );
  return source ? <a href={searchUrl(source.query, toTimeRange(source))}>Show logs</a> : null;
}

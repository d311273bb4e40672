/** Alerting and recording rules, their state, and the lines behind each alert. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { getJson } from "../state/api.ts";
import type { Names } from "../state/line.ts";
import { selectorFor } from "../state/query-edit.ts";
import { linesBehind } from "../state/series.ts";
import { isSeveral } from "../state/session.ts";
import { nsOfSeconds, range } from "../state/time-range.ts";
import { addressOf, searchAddress } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf } from "../text/sizes.ts";
import { shownMoment } from "../text/zone.ts";
import { Problem } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Awaited, Card } from "./pieces.tsx";

interface Alert {
  readonly labels: Names;
  readonly annotations: Names;
  readonly state: string;
  readonly activeAt: string;
  readonly value: string;
}

interface Rule {
  readonly name: string;
  readonly query: string;
  readonly labels: Names;
  /** Absent from recording rules. */
  readonly state?: string;
  readonly alerts?: readonly Alert[];
  readonly lastError?: string;
  readonly lastEvaluation: string;
}

const STATES = ["firing", "error", "pending", "inactive", "recording"];
const BADGES: Names = { firing: "error", error: "error", pending: "warn", recording: "debug" };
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

/** A banner for the overview. */
export function FiringAlerts({ turn }: { turn: number }) {
  const { value } = useAnswer(
    async (signal) => (isSeveral() ? undefined : await loadRules(signal)),
    [turn],
  );
  const names =
    value?.rules.filter(({ state }) => state === "firing").map(({ name }) => name) ?? [];
  if (names.length === 0) return null;
  return (
    <p class="problem">
      <a href={addressOf({ screen: "alerts" })}>{countOf(names.length, "alert")} firing</a>:{" "}
      {shownShort(names.join(", "))}
    </p>
  );
}

export function AlertsScreen() {
  const turn = useSignal(0);
  const answer = useAnswer(loadRules, [turn.value]);
  useEffect(() => {
    const timer = setTimeout(() => answer.isFresh && turn.value++, REFRESH_MS);
    return () => clearTimeout(timer);
  }, [answer.isFresh]);
  return (
    <Card title="Alerts and rules">
      <Awaited answer={answer}>
        {({ rules, warnings }) => (
          <>
            <Problem text={warnings.join("\n")} />
            {rules.length === 0 && (
              <p class="soft">
                This process evaluates no rules for this tenant. Add some with{" "}
                <code>lokits rules sync</code>.
              </p>
            )}
            {rules.map((rule, index) => (
              <div class="item stack rule" key={index}>
                <div class="row">
                  <h3>{shownShort(rule.name)}</h3>
                  <span class={`badge ${BADGES[rule.state] ?? ""}`}>{rule.state}</span>
                  <small>{shownShort(rule.group)}</small>
                  <a class="end" href={searchAddress(rule.query)}>
                    Chart
                  </a>
                  {!rule.alerts?.length && <LinesLink rule={rule} labels={{}} />}
                </div>
                <code class="soft">{shownShort(rule.query, 2000)}</code>
                <Problem text={rule.lastError} />
                {rule.alerts?.slice(0, ALERTS_SHOWN).map((alert, at) => (
                  <AlertRow key={at} rule={rule} alert={alert} />
                ))}
                {rule.alerts?.[ALERTS_SHOWN] && (
                  <small>and {countOf(rule.alerts.length - ALERTS_SHOWN, "more alert")}</small>
                )}
              </div>
            ))}
          </>
        )}
      </Awaited>
    </Card>
  );
}

function AlertRow({ rule, alert }: { rule: Rule; alert: Alert }) {
  const { alertname: _, ...labels } = alert.labels;
  return (
    <div class="messages">
      <div class="row">
        <code>{shownShort(selectorFor(labels))}</code>
        <small>
          {alert.state}, active since {shownMoment(nsOfSeconds(Date.parse(alert.activeAt) / 1000))},
          value {Number(alert.value.replace("Inf", "Infinity"))}
        </small>
        <span class="end">
          <LinesLink rule={rule} labels={labels} />
        </span>
      </div>
      {Object.entries(alert.annotations).map(([name, text]) => (
        <p key={name}>
          <span class="soft">{shownShort(name)}:</span> {shownShort(text, 1000)}
        </p>
      ))}
    </div>
  );
}

/** The lines of the last evaluation. Labels that the rule adds are on no line. */
function LinesLink({ rule, labels }: { rule: Rule; labels: Names }) {
  const own = Object.entries(labels).filter(([name]) => !Object.hasOwn(rule.labels, name));
  const evaluatedMs = Date.parse(rule.lastEvaluation);
  const behind = linesBehind(
    rule.query,
    Object.fromEntries(own),
    (evaluatedMs > 0 ? evaluatedMs : Date.now()) / 1000,
  );
  return behind ? <a href={searchAddress(behind.query, range(behind))}>Lines behind</a> : null;
}

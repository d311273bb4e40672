/**
 * The alerts screen: lists alerting and recording rules with their state, and links each alert to
 * the log lines that triggered it. Users who may change rules can edit and delete their groups.
 */

import { type Signal, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { narrowSearch } from "../../../core/logql/search/narrow.ts";
import {
  fromLiteralTemplate,
  LINES_ANNOTATION,
  SEARCH_ANNOTATION,
  WEB_UI_ANNOTATION,
} from "../../../core/model/alert-annotations.ts";
import type { LabelMap } from "../state/line.ts";
import { formatSelector } from "../state/query-edit.ts";
import {
  type Alert,
  deleteGroup,
  explainReadOnlyRules,
  fetchGroup,
  type GroupId,
  loadRules,
  type Rule,
  updateGroup,
} from "../state/rules.ts";
import { showSeriesLines } from "../state/series-lines.ts";
import { hasMultipleTenants, session } from "../state/session.ts";
import { secondsToNs } from "../state/time-range.ts";
import { searchUrl, viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatNumber, pluralize } from "../text/format-number.ts";
import { displayTime } from "../text/time-zone.ts";
import { Button, ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, Form, reportOutcome, Snippet } from "./components.tsx";
import { Dialog } from "./dialog.tsx";
import { ReceiversCard } from "./receivers-card.tsx";

const BADGES: LabelMap = {
  firing: "error",
  error: "error",
  pending: "warn",
  "not evaluated yet": "debug",
  recording: "debug",
};
const REFRESH_MS = 5000;
/** The ruler applies a change in the background, so the first refresh after one comes sooner. */
const FIRST_REFRESH_MS = 500;
const ALERTS_SHOWN = 100;

export function AlertsScreen() {
  const refreshCount = useSignal(0);
  // A delivery error may quote an alert of any stream, so restricted users cannot read it.
  const seesReceivers = !session.value?.selectors && !hasMultipleTenants();
  return (
    <>
      {seesReceivers && <ReceiversCard refreshCount={refreshCount.value} />}
      <RulesCard refreshCount={refreshCount} />
    </>
  );
}

function RulesCard({ refreshCount }: { refreshCount: Signal<number> }) {
  const editedGroup = useSignal<GroupId | undefined>(undefined);
  const readOnlyReason = explainReadOnlyRules();
  const selectors = session.value?.selectors;
  const result = useAsync(loadRules, [refreshCount.value]);
  const delayMs = useSignal(FIRST_REFRESH_MS);
  // After each load, schedule the next refresh. The delay doubles until it reaches REFRESH_MS.
  useEffect(() => {
    if (!result.isFresh) return;
    const timer = setTimeout(() => {
      delayMs.value = Math.min(REFRESH_MS, 2 * delayMs.value);
      refreshCount.value++;
    }, delayMs.value);
    return () => clearTimeout(timer);
  }, [result.isFresh, delayMs.value]);
  const closeEditor = () => {
    editedGroup.value = undefined;
    delayMs.value = FIRST_REFRESH_MS;
  };
  return (
    <Card title="Alerts and rules">
      <AsyncContent result={result}>
        {({ rules, emptyGroups, warnings }) => (
          <>
            <ErrorMessage text={warnings.join("\n")} />
            {selectors && (
              <p class="muted">
                You see only the rules that select within{" "}
                <code>{abbreviate(selectors.join(" or "))}</code>. Others may watch your services
                too.
              </p>
            )}
            {rules.length === 0 && (
              <p class="muted">
                {selectors ? "You have" : "There are"} no rules yet. Run a{" "}
                <a href={viewUrl({ screen: "search" })}>search</a> and choose <i>Create alert</i>,
                or upload rule files with <code>lokits rules sync</code>.
              </p>
            )}
            {rules.map((rule, index) => (
              <div class="item stack rule" key={index}>
                <div class="row">
                  <h3>{abbreviate(rule.name)}</h3>
                  <span class={`badge ${BADGES[rule.state] ?? ""}`}>{rule.state}</span>
                  <small>{abbreviate(`${rule.group.namespace} / ${rule.group.name}`)}</small>
                  <div class="row end">
                    <a href={searchUrl(rule.query)}>Chart</a>
                    {!rule.alerts?.length && <LinesLink rule={rule} labels={{}} />}
                    {!explainReadOnlyRules(rule.group.namespace) && (
                      <Button
                        name={`Edit ${rule.name}`}
                        onClick={() => (editedGroup.value = rule.group)}
                      >
                        Edit
                      </Button>
                    )}
                  </div>
                </div>
                <RuleQuery rule={rule} />
                <ErrorMessage text={rule.lastError} />
                {rule.alerts?.slice(0, ALERTS_SHOWN).map((alert, alertIndex) => (
                  <AlertRow key={alertIndex} rule={rule} alert={alert} />
                ))}
                {rule.alerts?.[ALERTS_SHOWN] && (
                  <small>and {pluralize(rule.alerts.length - ALERTS_SHOWN, "more alert")}</small>
                )}
              </div>
            ))}
            {emptyGroups.map((group, index) => (
              <div class="item row" key={index}>
                <small class="grow">
                  {abbreviate(`${group.namespace} / ${group.name}`)} has no rules.
                </small>
                {!explainReadOnlyRules(group.namespace) && (
                  <Button name={`Edit ${group.name}`} onClick={() => (editedGroup.value = group)}>
                    Edit
                  </Button>
                )}
              </div>
            ))}
          </>
        )}
      </AsyncContent>
      {readOnlyReason && <small>{readOnlyReason}</small>}
      {editedGroup.value && <GroupEditor group={editedGroup.value} close={closeEditor} />}
    </Card>
  );
}

/** Shows the search that the rule was made from, if there is one, and its LogQL on request. */
function RuleQuery({ rule }: { rule: Rule }) {
  const search = getSearch(rule);
  const logql = <code class="muted">{abbreviate(rule.query, 2000)}</code>;
  if (search === "") return logql;
  const [, operator, threshold] = /([<>]) (-?[\d.e+-]+)\)?$/.exec(rule.query) ?? [];
  return (
    <details>
      <summary>
        <code>{abbreviate(search, 400)}</code>
        {operator && (
          <small>
            {" "}
            fires {operator === ">" ? "above" : "below"} {threshold}
          </small>
        )}
      </summary>
      {logql}
    </details>
  );
}

function getSearch({ annotations }: Rule): string {
  return fromLiteralTemplate(annotations?.[SEARCH_ANNOTATION] ?? "");
}

function GroupEditor({ group, close }: { group: GroupId; close: () => void }) {
  const stored = useAsync(() => fetchGroup(group), []);
  const errorText = useSignal("");
  const isDeleting = useSignal(false);
  const apply = async (change: Promise<void>, successMessage: string) => {
    if (await reportOutcome(change, successMessage, errorText)) close();
  };
  return (
    <Dialog title={`Edit ${abbreviate(group.name)}`} className="wide-dialog" close={close}>
      <AsyncContent result={stored}>
        {(yaml) => (
          <Form onSubmit={(field) => apply(updateGroup(group, yaml, field("yaml")), "rules saved")}>
            <textarea
              class="editor"
              name="yaml"
              aria-label="Rule group as YAML"
              rows={14}
              spellcheck={false}
              autocapitalize="off"
              defaultValue={yaml}
            />
            <ErrorMessage text={errorText.value} />
            <div class="row">
              <button type="submit" class="main">
                Save
              </button>
              <Button
                className="end"
                icon="trash2"
                pressed={isDeleting.value}
                onClick={() => (isDeleting.value = !isDeleting.value)}
              >
                Delete
              </Button>
            </div>
            {isDeleting.value && (
              <p class="warning row" role="alert">
                This deletes every rule above, and cannot be undone.
                <Button
                  className="main danger"
                  onClick={() => apply(deleteGroup(group), "rules deleted")}
                >
                  Delete the group
                </Button>
              </p>
            )}
          </Form>
        )}
      </AsyncContent>
    </Dialog>
  );
}

function AlertRow({ rule, alert }: { rule: Rule; alert: Alert }) {
  const { alertname: _, ...labels } = alert.labels;
  const {
    [LINES_ANNOTATION]: lines,
    [SEARCH_ANNOTATION]: _search,
    [WEB_UI_ANNOTATION]: _url,
    ...annotations
  } = alert.annotations;
  return (
    <div class="messages">
      <div class="row">
        <code>{abbreviate(formatSelector(labels))}</code>
        <small>
          {alert.state}, active since {displayTime(secondsToNs(Date.parse(alert.activeAt) / 1000))},
          value {formatNumber(Number(alert.value.replace("Inf", "Infinity")))}
        </small>
        <span class="end">
          <LinesLink rule={rule} labels={labels} />
        </span>
      </div>
      {Object.entries(annotations).map(([name, text]) => (
        <p key={name}>
          <span class="muted">{abbreviate(name)}:</span> {abbreviate(text, 1000)}
        </p>
      ))}
      {lines && <Snippet name="sample lines" text={lines} />}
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
  const point = {
    query: rule.query,
    labels: Object.fromEntries(seriesLabels.filter(([name]) => name !== "alertname")),
    // A rule that has never been evaluated has no usable time, so the current time is used.
    seconds: (evaluatedMs > 0 ? evaluatedMs : Date.now()) / 1000,
  };
  const search = getSearch(rule) && narrowSearch(getSearch(rule), seriesLabels);
  return (
    <Button className="link" onClick={() => showSeriesLines(point, search)}>
      Show logs
    </Button>
  );
}

/**
 * The dialog that creates an alert from the current search. The user chooses a metric and a
 * threshold, sees when the alert would have fired, and saves the rule or copies it as YAML.
 */

import { type Signal, useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { searchInput, toLogQl } from "../state/actions.ts";
import {
  type AlertCondition,
  type AlertMetric,
  type AlertRule,
  buildMetricQuery,
  EVALUATION_SECONDS,
  findFiringPeriods,
  formatRuleFile,
  formatRuleGroup,
  listFixedLabels,
  suggestThreshold,
} from "../state/alert-rule.ts";
import { copyToClipboard } from "../state/clipboard.ts";
import { type Cost, estimateCost, formatCost } from "../state/cost.ts";
import { closeDialog } from "../state/dialog.ts";
import { CHARTED_STATISTICS } from "../state/numeric-chart-data.ts";
import { formatNumericField, parseNumericField, splitValueRange } from "../state/numeric-field.ts";
import { listGlobalStages } from "../state/query-edit.ts";
import { isLogQuery } from "../state/query-syntax.ts";
import { maskVariables } from "../state/query-variables.ts";
import { chooseNamespace, createGroup, explainReadOnlyRules } from "../state/rules.ts";
import { activeSearch, fetchSeries } from "../state/search.ts";
import { joinInput } from "../state/search-terms.ts";
import { buildSeriesTable, type SeriesTable } from "../state/series-table.ts";
import { mayRunUnconfirmed, settingToEnable } from "../state/session.ts";
import { nowNs, resolveRange, secondsToNs, type TimeBounds } from "../state/time-range.ts";
import { updateView, view } from "../state/view.ts";
import { resolveField } from "../state/volume.ts";
import { abbreviate, escapeLines } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import { displayRange } from "../text/time-zone.ts";
import { Button, ErrorMessage, Select } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { Form, reportOutcome } from "./components.tsx";
import { Dialog } from "./dialog.tsx";
import { groupingFields, numericFields } from "./field-sidebar.tsx";
import { TimeChart } from "./time-chart.tsx";

/** Labels that name a service, in order of preference. */
const SERVICE_LABELS = ["service_name", "app", "job"];
const MINUTES = ["1", "2", "5", "10", "15", "30", "60"];
const UNIT_NAMES = { number: "", duration: " (seconds)", bytes: " (bytes)" };
const PREVIEW_PERIODS = {
  search: "the search's range",
  "24h": "last 24 hours",
  "7d": "last 7 days",
};
type PreviewPeriod = keyof typeof PREVIEW_PERIODS;
/** A longer preview would exceed the server's limit of 11,000 points per series. */
const MAX_PREVIEW_NS = secondsToNs(7 * 86_400);
const PERIODS_LISTED = 4;

export function AlertDialog() {
  // A global stage, such as `sort` or `first`, works on the whole result instead of on each line.
  const [globalStage] = listGlobalStages(searchInput.value.logql);
  return (
    <Dialog title="Create alert" className="wide-dialog">
      {globalStage ? (
        <p>
          An alert cannot use <code>| {globalStage}</code>. Remove it from the search.
        </p>
      ) : (
        <AlertForm />
      )}
    </Dialog>
  );
}

function AlertForm() {
  const metric = useSignal(createInitialMetric());
  const name = useSignal("");
  const severity = useSignal("warning");
  const pendingMinutes = useSignal("0");
  // Undefined until the user types a threshold; the suggested one is used until then.
  const typedThreshold = useSignal<string | undefined>(undefined);
  const errorText = useSignal("");

  // A range that was selected in the field's distribution would distort the field's statistic.
  const { field, direction } = metric.value;
  const { logql, words: allWords } = searchInput.value;
  const words = field ? splitValueRange(allWords, field).words : allWords;
  const translated = useAsync((signal) => toLogQl({ logql, words }, signal), [words]);
  const metricQuery =
    translated.isFresh && translated.value ? buildMetricQuery(translated.value, metric.value) : "";
  const history = useMetricHistory(metricQuery);
  const suggestion = useMemo(
    () => history.table && suggestThreshold(history.table, metric.value),
    [history.table, direction],
  );
  const threshold = typedThreshold.value ?? String(suggestion ?? "");

  const searchText = joinInput({ logql, words }) ?? view.value.query;
  const metricName = describeMetric(metric.value);
  const rule: AlertRule = {
    name: name.value.trim() || suggestName(metricName, direction, searchText),
    severity: severity.value,
    metricQuery,
    metricName,
    direction,
    threshold: Number(threshold),
    pendingMinutes: Number(pendingMinutes.value),
    search: isLogQuery(logql) ? searchText : "",
    labels: translated.value ? listFixedLabels(translated.value) : {},
    uiUrl: location.origin + location.pathname,
  };
  const isComplete = metricQuery !== "" && threshold !== "";
  const save = async () => {
    if (!isComplete) return;
    const saving = createGroup(
      { namespace: chooseNamespace(), name: rule.name },
      formatRuleGroup(rule),
    );
    if (!(await reportOutcome(saving, "alert saved", errorText))) return;
    closeDialog();
    updateView({ screen: "alerts" });
  };
  return (
    <Form onSubmit={save}>
      <code class="muted">{abbreviate(searchText, 400) || "All lines"}</code>
      <div class="form-fields">
        <MetricFields metric={metric} />
        <label>
          Threshold{UNIT_NAMES[field?.unit ?? "number"]}
          <input
            type="number"
            step="any"
            required
            value={threshold}
            onInput={({ currentTarget }) => (typedThreshold.value = currentTarget.value)}
          />
        </label>
        <Select
          name="Fire"
          value={pendingMinutes.value}
          options={["0", ...MINUTES]}
          format={(minutes) => (minutes === "0" ? "at once" : `after ${minutes} min`)}
          onChange={(minutes) => (pendingMinutes.value = minutes)}
        />
      </div>
      {direction === "below" && metric.value.by && (
        <p class="warning">A group that has no lines at all does not fire.</p>
      )}
      <Preview history={history} condition={rule} />
      <div class="form-fields">
        <label>
          Name
          <input
            placeholder={rule.name}
            value={name.value}
            autocomplete="off"
            onInput={({ currentTarget }) => (name.value = currentTarget.value)}
          />
        </label>
        <Select
          name="Severity"
          value={severity.value}
          options={["info", "warning", "critical"]}
          onChange={(value) => (severity.value = value)}
        />
      </div>
      <ErrorMessage text={translated.errorText ?? errorText.value} />
      <RuleActions yaml={isComplete ? formatRuleFile(rule) : ""} />
    </Form>
  );
}

/** Starts from the numeric chart, if one is open. */
function createInitialMetric(): AlertMetric {
  const { chart, chartBy } = view.value;
  const field = chart && isLogQuery(searchInput.value.logql) ? parseNumericField(chart) : undefined;
  return {
    field,
    statistic: "p95",
    windowMinutes: 5,
    by: toGrouping(field ? chartBy : chooseServiceLabel()),
    direction: "above",
  };
}

/** A search across services gets an alert for each, so that the notification can name it. */
function chooseServiceLabel(): string {
  const fixed = listFixedLabels(activeSearch.value?.query ?? "");
  if (!isLogQuery(searchInput.value.logql) || SERVICE_LABELS.some((name) => name in fixed))
    return "";
  return SERVICE_LABELS.find((name) => groupingFields.value.includes(name)) ?? "";
}

function toGrouping(name: string): AlertMetric["by"] {
  return name === "" ? undefined : resolveField(name);
}

function describeMetric({ field, statistic }: AlertMetric): string {
  if (field) return `${statistic} of ${field.name}`;
  return isLogQuery(searchInput.value.logql) ? "line count" : "value";
}

/** The name leaves out the threshold, which may be edited later. */
function suggestName(
  metricName: string,
  direction: AlertMetric["direction"],
  searchText: string,
): string {
  const subject = abbreviate(searchText.replace(/[{}"`]/g, ""), 50);
  return `${direction === "above" ? "High" : "Low"} ${metricName}${subject && ` in ${subject}`}`;
}

function MetricFields({ metric }: { metric: Signal<AlertMetric> }) {
  const { field, statistic, windowMinutes, by, direction } = metric.value;
  const update = (change: Partial<AlertMetric>) => (metric.value = { ...metric.value, ...change });
  const { logql } = searchInput.value;
  const hasLines = isLogQuery(logql);
  // A metric query uses the window only if it contains a variable such as `$__auto`.
  const usesWindow = hasLines || maskVariables(logql) !== logql;
  return (
    <>
      {hasLines && (
        <Select
          name="Measure"
          value={field ? formatNumericField(field) : ""}
          options={["", ...numericFields.value.map(formatNumericField)]}
          format={(text) => parseNumericField(text).name || "line count"}
          onChange={(text) => update({ field: text ? parseNumericField(text) : undefined })}
        />
      )}
      {field && (
        <Select
          name="Statistic"
          value={statistic}
          options={[...CHARTED_STATISTICS, "min", "max"]}
          onChange={(statistic) => update({ statistic })}
        />
      )}
      {usesWindow && (
        <Select
          name="Over"
          value={String(windowMinutes)}
          options={MINUTES}
          format={(minutes) => `${minutes} min`}
          onChange={(minutes) => update({ windowMinutes: Number(minutes) })}
        />
      )}
      {hasLines && (
        <Select
          name="Group by"
          value={by?.name ?? ""}
          options={["", ...groupingFields.value]}
          format={(name) => name || "nothing"}
          onChange={(name) => update({ by: toGrouping(name) })}
        />
      )}
      <Select
        name="Condition"
        value={direction}
        options={["above", "below"]}
        onChange={(direction) => {
          // A silent service has no series, so the suggested grouping would keep "below" from firing.
          const dropsGrouping =
            direction === "below" && !field && by?.name === chooseServiceLabel();
          update({ direction, by: dropsGrouping ? undefined : by });
        }}
      />
    </>
  );
}

interface MetricHistory {
  readonly period: Signal<PreviewPeriod>;
  readonly bounds?: TimeBounds;
  readonly table?: SeriesTable;
  /** Set instead of `table` while the query awaits confirmation. */
  readonly cost?: Cost;
  readonly errorText: string | undefined;
  readonly confirm: () => void;
}

/** Loads the metric's past values. If that is expensive, it waits until `confirm` is called. */
function useMetricHistory(query: string): MetricHistory {
  const period = useSignal<PreviewPeriod>("search");
  const confirmedPeriod = useSignal<PreviewPeriod | undefined>(undefined);
  const result = useAsync(
    async (signal) => {
      if (query === "") return undefined;
      const bounds = resolvePreviewPeriod(period.value);
      const cost = await estimateCost(query, bounds, signal);
      if (confirmedPeriod.value !== period.value && !mayRunUnconfirmed(cost))
        return { bounds, cost };
      const series = await fetchSeries(query, bounds, EVALUATION_SECONDS, signal);
      return { bounds, table: buildSeriesTable(series, bounds, EVALUATION_SECONDS) };
    },
    [query, period.value, confirmedPeriod.value],
  );
  // The values of the previous metric must not be mistaken for this one's.
  const current = result.isFresh ? result : undefined;
  return {
    ...current?.value,
    errorText: current?.errorText,
    period,
    confirm: () => (confirmedPeriod.value = period.value),
  };
}

function resolvePreviewPeriod(period: PreviewPeriod): TimeBounds {
  const now = nowNs();
  const bounds = resolveRange(
    period === "search" ? view.value.range : { from: `now-${period}`, to: "now" },
    now,
  );
  // The server would round up to the next step, whose window is not complete yet.
  const roundDown = (time: bigint) => time - (time % secondsToNs(EVALUATION_SECONDS));
  const end = roundDown(bounds.end);
  return {
    start: end - bounds.start > MAX_PREVIEW_NS ? end - MAX_PREVIEW_NS : roundDown(bounds.start),
    end,
  };
}

function Preview({ history, condition }: { history: MetricHistory; condition: AlertCondition }) {
  const { table, bounds, cost, errorText, period, confirm } = history;
  const { threshold, direction, pendingMinutes } = condition;
  const firings = useMemo(
    () => (table ? findFiringPeriods(table, condition) : []),
    [table, threshold, direction, pendingMinutes],
  );
  const listed = firings
    .slice(-PERIODS_LISTED)
    .map(
      ({ seriesName, start, end }) =>
        `${abbreviate(seriesName, 40)} ${displayRange({ start: secondsToNs(start), end: secondsToNs(end) })}`,
    );
  return (
    <section class="alert-preview" aria-label="Preview">
      <div class="row">
        <p class="grow" role="status">
          {!bounds && !errorText && <span class="muted pending">Loading…</span>}
          {table && bounds && firings.length === 0 && (
            <>
              <b>Would not have fired</b> in {displayRange(bounds)}
            </>
          )}
          {firings.length > 0 && (
            <>
              <b>
                Would have fired {firings.length === 1 ? "once" : pluralize(firings.length, "time")}
              </b>
              {firings.length > listed.length && ", most recently"}: {listed.join(", ")}
            </>
          )}
        </p>
        <Select
          name="Preview"
          value={period.value}
          options={["search", "24h", "7d"]}
          format={(name) => PREVIEW_PERIODS[name]}
          onChange={(name) => (period.value = name)}
        />
      </div>
      <ErrorMessage text={errorText} />
      {cost && <Button onClick={confirm}>Preview {formatCost(cost)}</Button>}
      {table && (
        <TimeChart
          label="The metric and the threshold over time"
          table={table}
          threshold={threshold}
          shaded={firings}
        />
      )}
    </section>
  );
}

/** `yaml` is "" while the rule is incomplete. */
function RuleActions({ yaml }: { yaml: string }) {
  const readOnlyReason = explainReadOnlyRules();
  return (
    <>
      {readOnlyReason && <p class="warning">{readOnlyReason}</p>}
      {!readOnlyReason && settingToEnable("notifications") && (
        <small>
          The alert will appear under Alerts and on the overview. To be notified, set{" "}
          <code>ruler.webhook_url</code> and <code>ruler.webhook_format</code> for a chat service,
          or <code>ruler.alertmanager_url</code>.
        </small>
      )}
      <details>
        <summary>YAML</summary>
        <div class="snippet">
          <pre>{escapeLines(yaml)}</pre>
        </div>
      </details>
      <div class="row">
        {!readOnlyReason && (
          <button type="submit" class="main">
            Save alert
          </button>
        )}
        {yaml && (
          <Button icon="copy" onClick={() => copyToClipboard(yaml, "YAML")}>
            Copy as YAML
          </Button>
        )}
      </div>
    </>
  );
}

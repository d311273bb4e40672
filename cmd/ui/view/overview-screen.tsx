/**
 * The overview screen, which is the landing page. It lists services with the least healthy first,
 * and shows when their errors began and which messages are most frequent.
 */
import { useSignal } from "@preact/signals";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { estimateCost, formatCost } from "../state/cost.ts";
import { incidentBounds, loadOverview, type Overview, type Service } from "../state/overview.ts";
import { warnings } from "../state/search.ts";
import { type Incident, sum } from "../state/service-health.ts";
import { mayRunUnconfirmed } from "../state/session.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { searchUrl, updateView, view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, formatPercent, pluralize } from "../text/format-number.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { AutoRefresh } from "./auto-refresh.tsx";
import { buildStackedPaths } from "./bar-geometry.ts";
import { Button, ErrorMessage, Select, Warnings } from "./controls.tsx";
import { LazyResult } from "./lazy.tsx";
import { QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
import { useAsync } from "./use-async.ts";

const PAGE_ROWS = 50;

export function OverviewScreen() {
  const { range, by } = view.value;
  const refreshCount = useSignal(0);
  // The range that the user has agreed to count although it exceeds the query budget.
  const confirmedRange = useSignal<typeof range | undefined>(undefined);
  const rows = useSignal(PAGE_ROWS);
  const { value, errorText, isFresh } = useAsync(
    async (signal) => {
      const bounds = resolveRange(range, nowNs());
      const cost = await estimateCost(ALL_STREAMS, bounds, signal);
      const mayRun = confirmedRange.value === range || mayRunUnconfirmed(cost);
      warnings.value = [];
      return { cost, overview: mayRun ? await loadOverview(bounds, by, signal) : undefined };
    },
    [range, by, refreshCount.value, confirmedRange.value],
  );
  // A refresh must not cancel a load that takes longer than the interval.
  const refresh = () => isFresh && refreshCount.value++;
  const overview = value?.overview;
  const services = overview?.services ?? [];
  const total = (key: "lines" | "errors") => sum(services.map((item) => sum(item[key])));
  return (
    <>
      <section class="query-bar compact" aria-label="Search">
        <QueryBox />
        <RangePicker />
      </section>
      <ErrorMessage text={errorText} />
      <Warnings />
      {overview && (
        <LazyResult component="FiringAlerts" props={{ refreshCount: refreshCount.value }} />
      )}
      {overview && services.length === 0 ? (
        <LazyResult component="NoLines" props={{ query: ALL_STREAMS, bounds: overview }} />
      ) : (
        <section class="card stack">
          <div class="row">
            <h2>Services</h2>
            <p class={isFresh ? "muted" : "muted pending"} role="status">
              {!isFresh
                ? "Counting…"
                : overview &&
                  `${pluralize(services.length, "service")}, by incidents and error rate · ${pluralize(total("lines"), "line")} · ${pluralize(total("errors"), "error")}`}
            </p>
            <div class="row end">
              <Select
                name="Group by"
                value={by}
                options={["", ...(overview?.labels ?? [])]}
                format={(item) => item || "service"}
                onChange={(by) => updateView({ by })}
              />
              <AutoRefresh refresh={refresh} />
            </div>
          </div>
          {value && !overview && (
            <Button onClick={() => (confirmedRange.value = range)}>
              Count {formatCost(value.cost)}
            </Button>
          )}
          {overview && (
            <div>
              <small class="service" aria-hidden="true">
                <span class="timeline">
                  <span>{displayTime(overview.start)}</span>
                  {displayTime(overview.end)}
                </span>
              </small>
              <ol>
                {services.slice(0, rows.value).map((service, index) => (
                  <ServiceRow
                    key={service.selector}
                    service={service}
                    overview={overview}
                    isWorst={index === 0}
                  />
                ))}
              </ol>
            </div>
          )}
          {services.length > rows.value && (
            <Button onClick={() => (rows.value *= 4)}>
              Show more ({formatCount(services.length - rows.value)} left)
            </Button>
          )}
          {overview && (
            <small>
              To find what is slow, open <a href={searchUrl("")}>all lines</a> and choose a duration
              field under <i>Chart</i>.
            </small>
          )}
        </section>
      )}
    </>
  );
}

function ServiceRow({
  service,
  overview,
  isWorst,
}: {
  service: Service;
  overview: Overview;
  isWorst: boolean;
}) {
  const { name, selector, lines, errors, warnings, incident, severity } = service;
  // Undefined until the user opens or closes the row.
  const toggled = useSignal<boolean | undefined>(undefined);
  const isOpen = toggled.value ?? (isWorst && severity > 0);
  const layers = lines.map((all, index) => [
    errors[index]!,
    warnings[index]!,
    all - errors[index]! - warnings[index]!,
  ]);
  return (
    <li class="service">
      <button
        type="button"
        class="bare fold"
        aria-label={`Messages of ${abbreviate(name)}`}
        aria-expanded={isOpen}
        onClick={() => (toggled.value = !isOpen)}
      />
      <div>
        <a href={searchUrl(selector)}>{abbreviate(name)}</a>
        {incident && (
          <small class={incident.kind === "errors" ? "ansi-red" : "ansi-yellow"}>
            {describeIncident(incident, overview)}
          </small>
        )}
      </div>
      <svg
        class="timeline"
        viewBox={`0 0 ${lines.length} 1`}
        preserveAspectRatio="none"
        aria-hidden="true"
      >
        {buildStackedPaths(layers).map((path, index) => (
          <path key={index} class={["error", "warn", "rest"][index]} d={path} />
        ))}
      </svg>
      <div class="number">
        {sum(errors) > 0 && (
          <b>
            {pluralize(sum(errors), "error")} · {formatPercent(sum(errors) / sum(lines))}
          </b>
        )}
        <small>{pluralize(sum(lines), "line")}</small>
      </div>
      {isOpen && <LazyResult component="ServiceMessages" props={{ service, overview }} />}
    </li>
  );
}

function describeIncident(incident: Incident, overview: Overview): string {
  const bounds = incidentBounds(overview, incident);
  const since = `since ${displayTime(bounds.start)}`;
  if (incident.kind === "silence") return `No lines ${since}`;
  return `More ${incident.kind} ${bounds.end === overview.end ? since : displayRange(bounds)}`;
}

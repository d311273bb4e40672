/** The first screen: which service is failing, since when, and with what message. */
import { useSignal } from "@preact/signals";
import { useCallback, useRef } from "preact/hooks";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { costOf, costText } from "../state/cost.ts";
import { sum } from "../state/health.ts";
import { incidentBounds, loadOverview, type Overview, type Service } from "../state/overview.ts";
import { warnings } from "../state/search.ts";
import { isWithinBudget } from "../state/session.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { searchAddress, show, view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText, percentText } from "../text/sizes.ts";
import { shownBounds, shownMoment } from "../text/zone.ts";
import { stacked } from "./bar-shapes.ts";
import { Button, Problem, Select, Warnings } from "./controls.tsx";
import { Later } from "./later.tsx";
import { QueryBox } from "./query-box.tsx";
import { RangePicker } from "./range-picker.tsx";
import { AutoRefresh } from "./refresh.tsx";
import { useAnswer } from "./use-answer.ts";

const PAGE_ROWS = 50;

export function OverviewScreen() {
  const { range, by } = view.value;
  const turn = useSignal(0);
  const approved = useSignal<typeof range | undefined>(undefined);
  const rows = useSignal(PAGE_ROWS);
  const { value, problem, isFresh } = useAnswer(
    async (signal) => {
      const bounds = boundsOf(range, nowNs());
      const cost = await costOf(ALL_STREAMS, bounds, signal);
      const mayRun = approved.value === range || isWithinBudget(cost);
      warnings.value = [];
      return { cost, overview: mayRun ? await loadOverview(bounds, by, signal) : undefined };
    },
    [range, by, turn.value, approved.value],
  );
  // A refresh must not cancel a load that takes longer than the interval.
  const isIdle = useRef(false);
  isIdle.current = isFresh;
  const refresh = useCallback(() => isIdle.current && turn.value++, []);
  const overview = value?.overview;
  const services = overview?.services ?? [];
  const total = (key: "lines" | "errors") => sum(services.map((each) => sum(each[key])));
  return (
    <>
      <section class="ask brief" aria-label="Search">
        <QueryBox />
        <RangePicker />
      </section>
      <Problem text={problem} />
      <Warnings />
      {overview && <Later part="FiringAlerts" props={{ turn: turn.value }} />}
      {overview && services.length === 0 ? (
        <Later part="NoLines" props={{ query: ALL_STREAMS, bounds: overview }} />
      ) : (
        <section class="card stack">
          <div class="row">
            <h2>Services</h2>
            <p class={isFresh ? "soft" : "soft pending"} role="status">
              {!isFresh
                ? "Counting …"
                : overview &&
                  `${countText(services.length)}, the worst first · ${countOf(total("lines"), "line")} · ${countOf(total("errors"), "error")}`}
            </p>
            <div class="row end">
              <Select
                name="Group by"
                value={by}
                among={["", ...(overview?.labels ?? [])]}
                text={(each) => each || "service"}
                set={(by) => show({ by })}
              />
              <AutoRefresh refresh={refresh} />
            </div>
          </div>
          {value && !overview && (
            <Button act={() => (approved.value = range)}>Count {costText(value.cost)}</Button>
          )}
          {overview && (
            <div>
              <small class="service" aria-hidden="true">
                <span class="timeline">
                  <span>{shownMoment(overview.start)}</span>
                  {shownMoment(overview.end)}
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
            <Button act={() => (rows.value *= 4)}>
              Show more ({countText(services.length - rows.value)} left)
            </Button>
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
  const toggled = useSignal<boolean | undefined>(undefined);
  const isOpen = toggled.value ?? (isWorst && severity > 0);
  const during = incident && incidentBounds(overview, incident);
  const layers = lines.map((all, at) => [
    errors[at]!,
    warnings[at]!,
    all - errors[at]! - warnings[at]!,
  ]);
  return (
    <li class="service">
      <button
        type="button"
        class="bare fold"
        aria-label={`Messages of ${shownShort(name)}`}
        aria-expanded={isOpen}
        onClick={() => (toggled.value = !isOpen)}
      />
      <div>
        <a href={searchAddress(selector)}>{shownShort(name)}</a>
        {during && (
          <small class={incident.kind === "errors" ? "a-red" : "a-yellow"}>
            {incident.kind === "silence"
              ? `No lines since ${shownMoment(during.start)}`
              : `More ${incident.kind} ${shownBounds(during)}`}
          </small>
        )}
      </div>
      <svg
        class="timeline"
        viewBox={`0 0 ${lines.length} 1`}
        preserveAspectRatio="none"
        aria-hidden="true"
      >
        {stacked(layers).map((path, index) => (
          <path key={index} class={["error", "warn", "rest"][index]} d={path} />
        ))}
      </svg>
      <div class="number">
        {sum(errors) > 0 && (
          <b>
            {countOf(sum(errors), "error")} · {percentText(sum(errors) / sum(lines))}
          </b>
        )}
        <small>{countOf(sum(lines), "line")}</small>
      </div>
      {isOpen && <Later part="ServiceMessages" props={{ service, overview }} />}
    </li>
  );
}

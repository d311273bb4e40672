/** The answer of a metric query: a chart, and a table of the same. */

import { signal, useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { theme } from "../state/choices.ts";
import { saveFile } from "../state/download.ts";
import { say } from "../state/notice.ts";
import { numbers, searched, tookMs } from "../state/search.ts";
import { isSummable, linesBehind, type SeriesColumn, tableOf } from "../state/series.ts";
import { run, setQuery, zoom } from "../state/steps.ts";
import { nsOfSeconds, range } from "../state/time-range.ts";
import { show } from "../state/view.ts";
import { csvRow } from "../text/file-formats.ts";
import { shownShort } from "../text/marks.ts";
import { countOf } from "../text/sizes.ts";
import { exactText, spanText } from "../text/times.ts";
import { shownMoment, zone } from "../text/zone.ts";
import { COLOURS } from "../view/bar-shapes.ts";
import { Button, Choice, Problem } from "../view/controls.tsx";
import { StepSelect } from "../view/step-select.tsx";
import { useAnswer } from "../view/use-answer.ts";
import type { Shape } from "./chart.ts";
import { Card, Table } from "./pieces.tsx";

const DRAWN = 24;
const LISTED = 500;
const TOOLTIP_SERIES = 8;
const SUMS = ["min", "max", "last", "sum"] as const;
const shape = signal<Shape>("Line");

export function Numbers() {
  const { series, step } = numbers.peek()!;
  const asked = searched.peek()!;
  const { times, columns } = useMemo(() => tableOf(series, asked, step), [series]);
  // The peak is what people came for.
  const point = useSignal(Math.max(0, columns[0]?.values.indexOf(columns[0].max) ?? 0));
  const order = useSignal<(typeof SUMS)[number]>("max");
  const sums = SUMS.filter((name) => name !== "sum" || isSummable(asked.query, step));
  const box = useRef<HTMLDivElement>(null);
  const chart = useAnswer(() => import("./chart.ts"), []);
  useEffect(() => {
    if (box.current === null) return;
    return chart.value?.drawChart(box.current, {
      ...{ times, shape: shape.value, zone: zone.value.name, colours: COLOURS, point },
      series: columns.slice(0, DRAWN).map(({ values }) => values),
      tooltip: (at) =>
        [
          shownMoment(nsOfSeconds(times[at]!)),
          ...columns
            .filter(({ values }) => values[at] !== null)
            .sort((a, b) => b.values[at]! - a.values[at]!)
            .slice(0, TOOLTIP_SERIES)
            .map(
              ({ labels, values }) =>
                `${numberText(values[at])}  ${shownShort(Object.values(labels).join(" "), 60)}`,
            ),
        ].join("\n"),
      zoom: (start, end) => zoom({ start: nsOfSeconds(start), end: nsOfSeconds(end) }),
    });
  }, [chart.value, columns, shape.value, theme.value, zone.value]);
  if (columns.length === 0)
    return (
      <section class="card empty">
        <h2>No series in this time</h2>
      </section>
    );

  const moment = shownMoment(nsOfSeconds(times[point.value]!));
  const showLines = ({ labels }: SeriesColumn) => {
    const behind = linesBehind(asked.query, labels, times[point.value]!);
    if (behind === undefined) return say("no lines lie behind this query");
    show({ range: range(behind), query: behind.query });
    setQuery(behind.query);
  };
  const saveCsv = () => {
    const rows = times.map((time, at) => [
      exactText(nsOfSeconds(time)),
      ...columns.map(({ values }) => String(values[at] ?? "")),
    ]);
    saveFile([["time", ...columns.map(({ name }) => name)], ...rows].map(csvRow).join(""), "csv");
  };
  const listed = [...columns.entries()]
    .sort(([, a], [, b]) => b[order.value] - a[order.value])
    .slice(0, LISTED);
  return (
    <Card
      title={countOf(columns.length, "series", "series")}
      tools={
        <>
          <small>
            {columns.length > DRAWN && `the ${DRAWN} highest are drawn · `}
            {spanText(tookMs.value)}
          </small>
          <StepSelect step={step} reload={() => run({ ofAddress: true, atAnyCost: true })} />
          <Choice name="Shape" of={shape} among={["Line", "Bars", "Stacked"]} />
          <Button icon="download" act={saveCsv}>
            CSV
          </Button>
        </>
      }
    >
      <Problem text={chart.problem} />
      <div
        class="chart"
        ref={box}
        role="img"
        aria-label="The series of the table below, over time"
      />
      <div class="row">
        <label class="row grow">
          Moment
          <input
            class="grow"
            type="range"
            max={times.length - 1}
            value={point.value}
            aria-valuetext={moment}
            onInput={({ currentTarget }) => (point.value = currentTarget.valueAsNumber)}
          />
        </label>
        <small>Order by</small>
        <Choice name="Order by" of={order} among={sums} />
      </div>
      <Table
        name="Series"
        kind="series"
        heads={["Series", ...sums.map((name) => `#${name}`), `#at ${moment}`, "_Lines"]}
      >
        {listed.map(([rank, column]) => (
          <tr key={rank}>
            <td>
              {rank < DRAWN && <i class={`dot a-${COLOURS[rank % COLOURS.length]}`} />}
              <code>{shownShort(column.name)}</code>
            </td>
            {sums.map((name) => (
              <td class="number" key={name} data-label={name}>
                {numberText(column[name])}
              </td>
            ))}
            <td class="number" data-label={`at ${moment}`}>
              <b>{numberText(column.values[point.value])}</b>
            </td>
            <td class="number">
              <Button kind="link" act={() => showLines(column)}>
                Lines behind
              </Button>
            </td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function numberText(value: number | null | undefined): string {
  return (
    value?.toLocaleString(
      "en-US",
      Math.abs(value) < 1000 ? { maximumSignificantDigits: 4 } : { maximumFractionDigits: 0 },
    ) ?? "–"
  );
}

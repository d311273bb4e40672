/** The storage screen's cost report, and its list of expensive queries. */
import { useSignal } from "@preact/signals";
import { projectDaily } from "../../../core/analysis/cost/projection.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import type { CostItem, CostReport, QueryCost } from "../../../core/ports/analysis.ts";
import { getJson, postJson } from "../state/api.ts";
import type { LabelMap } from "../state/line.ts";
import { formatSelector } from "../state/query-edit.ts";
import { searchUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount, formatPercent } from "../text/format-number.ts";
import { formatPattern } from "../text/format-pattern.ts";
import { formatDuration } from "../text/format-time.ts";
import { Button, SegmentedControl } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, Meter, Snippet, Stats, Table } from "./components.tsx";

const PERIOD_NAMES = { "1h": "Last hour", "24h": "Last day" };

/** `labels` narrow the report. It reads every line, so it waits for a click. */
export function CostCard({ labels }: { labels: LabelMap }) {
  const period = useSignal<keyof typeof PERIOD_NAMES>("1h");
  const isStarted = useSignal(false);
  const selector = Object.keys(labels).length > 0 ? formatSelector(labels) : "";
  return (
    <Card
      title={selector ? `Cost of ${abbreviate(selector, 40)}` : "Cost report"}
      actions={
        <SegmentedControl
          name="Analyzed time"
          state={period}
          options={["1h", "24h"]}
          format={(item) => PERIOD_NAMES[item]}
        />
      }
    >
      {isStarted.value ? (
        <Report
          key={selector + period.value}
          query={selector || ALL_STREAMS}
          since={period.value}
        />
      ) : (
        <p class="row">
          <Button className="main" onClick={() => (isStarted.value = true)}>
            Analyze
          </Button>
          <span class="muted">
            Find the largest patterns and streams, and what dropping each would save.
          </span>
        </p>
      )}
    </Card>
  );
}

function Report({ query, since }: { query: string; since: string }) {
  const result = useAsync(
    (signal) =>
      postJson<{ data: CostReport; warnings?: string[] }>(
        "loki/api/v1/cost",
        { query, since, strict: false },
        { signal },
      ),
    [],
  );
  return (
    <AsyncContent result={result}>
      {({ data: report, warnings = [] }) => {
        const daily = projectDaily(report.bytes, report.coveredMs);
        return (
          <>
            {warnings.map((warning) => (
              <p class="warning" key={warning}>
                {abbreviate(warning, 500)}
              </p>
            ))}
            <Stats
              values={{
                Size: formatBytes(report.bytes),
                Streams: formatCount(report.streamCount),
                "Time covered": formatDuration(report.coveredMs),
                "Per day": daily !== undefined && formatBytes(daily),
              }}
            />
            <Items title="Pattern" items={report.patterns} report={report} since={since} />
            <Items title="Stream" items={report.streams} report={report} since={since} />
            {report.labels.length > 0 && (
              <Table
                name="Labels that multiply streams"
                className="differences"
                headers={["Label that multiplies streams", "#Values", "#Streams without it"]}
                rows={report.labels.map(({ names, values, streamsWithout }) => [
                  <code>{abbreviate(names.join(", "))}</code>,
                  formatCount(values),
                  formatCount(streamsWithout),
                ])}
              />
            )}
            <small>
              Sizes are before compression. Those of patterns come from a uniform sample, and
              savings from all lines.
            </small>
          </>
        );
      }}
    </AsyncContent>
  );
}

interface ItemsProps {
  readonly title: string;
  readonly items: readonly (CostItem & { readonly pattern?: string })[];
  readonly report: CostReport;
  readonly since: string;
}

function Items({ title, items, report, since }: ItemsProps) {
  if (items.length === 0) return null;
  const otherBytes = report.bytes - items.reduce((sum, { bytes }) => sum + bytes, 0);
  const toSizeCells = (bytes: number) => [
    <Meter share={bytes / report.bytes} />,
    <b>{formatPercent(bytes / report.bytes)}</b>,
    formatBytes(bytes),
  ];
  const rows = items.map(({ selector, pattern, bytes, drop }) => {
    const daily = projectDaily(drop.bytes, report.coveredMs);
    return [
      <>
        <code>
          <a href={searchUrl(drop.query, { from: `now-${since}`, to: "now" })}>
            {abbreviate(selector, 300)}
          </a>{" "}
          {pattern && abbreviate(formatPattern(pattern), 300)}
        </code>
        <details>
          <summary>
            <small>
              Drop to save {formatBytes(daily ?? drop.bytes)}
              {daily !== undefined && " a day"}
              {drop.errorBytes > 0 && <b>, including errors</b>}
            </small>
          </summary>
          <small>
            Add this to the end of the agent's <code>pipeline_stages</code>:
          </small>
          <Snippet name="drop stage" text={drop.stage} />
        </details>
      </>,
      ...toSizeCells(bytes),
    ];
  });
  if (otherBytes > items.length)
    rows.push([<span class="muted">All others</span>, ...toSizeCells(otherBytes)]);
  return (
    <Table
      name={`Largest ${title.toLowerCase()}s`}
      className="differences costs"
      headers={[title, "%Bar", "#Share", "#Size"]}
      rows={rows}
    />
  );
}

export function TopQueriesCard() {
  const result = useAsync(
    (signal) => getJson<{ data: QueryCost[] }>("loki/api/v1/top_queries", signal),
    [],
  );
  return (
    <Card title="Most expensive queries">
      <AsyncContent result={result}>
        {({ data }) => (
          <Table
            name="Queries"
            className="differences"
            headers={["Query", "#Runs", "#Text read", "#Total time"]}
            rows={data.map(({ query, actor, runs, bytes, totalMs }) => [
              <>
                <code>{abbreviate(query, 400)}</code>
                {actor && <small> by {abbreviate(actor)}</small>}
              </>,
              formatCount(runs),
              bytes > 0 ? formatBytes(bytes) : "–",
              <b>{formatDuration(totalMs)}</b>,
            ])}
          />
        )}
      </AsyncContent>
      <small>Those that this server has received in the last 12 to 24 hours.</small>
    </Card>
  );
}

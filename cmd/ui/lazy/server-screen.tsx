/** The server status screen: ingestion rates, rejected lines, modules, and the ring. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { errorMessage } from "../state/api.ts";
import { fetchServerMetrics, type ServerMetrics } from "../state/server-metrics.ts";
import { hasMultipleTenants, session } from "../state/session.ts";
import { formatBytes, formatCount } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { Switch } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, Stats, Table } from "./components.tsx";
import { ShipperSnippets, TestLineButton } from "./onboarding.tsx";
import { fetchText, ModulesCard, OperationsCard } from "./server-cards.tsx";

const REFRESH_MS = 3000;

export function ServerScreen() {
  const refreshCount = useSignal(0);
  const autoRefresh = useSignal(true);
  const last = useRef<ServerMetrics>(undefined);
  const ready = useAsync(
    (signal) => fetchText("ready", signal).catch(errorMessage),
    [refreshCount.value],
  ).value;
  const metrics = useAsync(
    async (signal) => {
      const before = last.current;
      const now = await fetchServerMetrics(signal);
      last.current = now;
      const rate = (key: "lines" | "bytes") =>
        Math.round((1000 * Math.max(0, now[key] - before![key])) / (now.atMs - before!.atMs));
      return { ...now, rates: before && { lines: rate("lines"), bytes: rate("bytes") } };
    },
    [refreshCount.value],
  );
  useEffect(() => {
    if (!metrics.isFresh || !autoRefresh.value) return;
    const timer = setInterval(() => document.hidden || refreshCount.value++, REFRESH_MS);
    return () => clearInterval(timer);
  }, [metrics.isFresh, autoRefresh.value]);
  return (
    <>
      <Card
        title={session.value!.version}
        actions={
          <>
            <Switch state={autoRefresh}>Refresh</Switch>
            {ready && <span class={ready === "ready" ? "badge" : "badge error"}>{ready}</span>}
          </>
        }
      >
        <AsyncContent result={metrics}>
          {({ rates, lines, streams, memoryBytes, atMs, startedMs }) => (
            <Stats
              values={{
                "Lines a second": rates ? formatCount(rates.lines) : "…",
                "Bytes a second": rates ? formatBytes(rates.bytes) : "…",
                "Lines since the start": formatCount(lines),
                "Streams in memory": formatCount(streams),
                Memory: formatBytes(memoryBytes),
                "Up for": startedMs > 0 && formatDuration(atMs - startedMs),
              }}
            />
          )}
        </AsyncContent>
      </Card>
      <Card title="Refused lines" actions={<TestLineButton />}>
        {metrics.value && <RejectionTable metrics={metrics.value} />}
        <details>
          <summary>How to send lines here</summary>
          <div class="stack">
            <ShipperSnippets />
          </div>
        </details>
      </Card>
      <ModulesCard refreshCount={refreshCount.value} />
      <OperationsCard />
    </>
  );
}

function RejectionTable({ metrics: { rejected } }: { metrics: ServerMetrics }) {
  if (rejected.length === 0) return <p>None since this process started.</p>;
  return (
    <Table name="Refused lines by reason" headers={["Why", "#Lines", "Setting"]}>
      {rejected.map(({ why, lines, setting, tenant }) => (
        <tr key={tenant + why}>
          <td>
            {why} {hasMultipleTenants() && <small>{tenant}</small>}
          </td>
          <td class="number">
            <b>{formatCount(lines)}</b>
          </td>
          <td>
            <code>{setting}</code>
          </td>
        </tr>
      ))}
    </Table>
  );
}

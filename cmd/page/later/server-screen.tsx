/** How the process is: what comes in, what it refuses and why, its parts, its ring. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { problemOf } from "../state/api.ts";
import { type ServerMetrics, serverMetrics } from "../state/server-metrics.ts";
import { isSeveral, session } from "../state/session.ts";
import { countText, sizeText } from "../text/sizes.ts";
import { spanText } from "../text/times.ts";
import { Switch } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { TestLine, WaysToSend } from "./first-use.tsx";
import { Awaited, Card, Figures, Table } from "./pieces.tsx";
import { Operating, Parts, textOf } from "./server-cards.tsx";

const REFRESH_MS = 3000;

export function ServerScreen() {
  const turn = useSignal(0);
  const refreshes = useSignal(true);
  const last = useRef<ServerMetrics>(undefined);
  const ready = useAnswer((signal) => textOf("ready", signal).catch(problemOf), [turn.value]).value;
  const metrics = useAnswer(
    async (signal) => {
      const [before, now] = [last.current, await serverMetrics(signal)];
      last.current = now;
      const rate = (key: "lines" | "bytes") =>
        Math.round((1000 * Math.max(0, now[key] - before![key])) / (now.atMs - before!.atMs));
      return { ...now, rates: before && { lines: rate("lines"), bytes: rate("bytes") } };
    },
    [turn.value],
  );
  useEffect(() => {
    if (!metrics.isFresh || !refreshes.value) return;
    const timer = setInterval(() => document.hidden || turn.value++, REFRESH_MS);
    return () => clearInterval(timer);
  }, [metrics.isFresh, refreshes.value]);
  return (
    <>
      <Card
        title={session.value!.version}
        tools={
          <>
            <Switch of={refreshes}>Refresh</Switch>
            {ready && <span class={ready === "ready" ? "badge" : "badge error"}>{ready}</span>}
          </>
        }
      >
        <Awaited answer={metrics}>
          {({ rates, lines, streams, memoryBytes, atMs, startedMs }) => (
            <Figures
              of={{
                "Lines a second": rates ? countText(rates.lines) : "…",
                "Bytes a second": rates ? sizeText(rates.bytes) : "…",
                "Lines since the start": countText(lines),
                "Streams in memory": countText(streams),
                Memory: sizeText(memoryBytes),
                "Up for": startedMs > 0 && spanText(atMs - startedMs),
              }}
            />
          )}
        </Awaited>
      </Card>
      <Card title="Refused lines" tools={<TestLine />}>
        {metrics.value && <Refusals metrics={metrics.value} />}
        <details>
          <summary>How to send lines here</summary>
          <div class="stack">
            <WaysToSend />
          </div>
        </details>
      </Card>
      <Parts turn={turn.value} />
      <Operating />
    </>
  );
}

function Refusals({ metrics: { refused } }: { metrics: ServerMetrics }) {
  if (refused.length === 0) return <p>None since this process started.</p>;
  return (
    <Table name="Refused lines by reason" heads={["Why", "#Lines", "Setting"]}>
      {refused.map(({ why, lines, setting, tenant }) => (
        <tr key={tenant + why}>
          <td>
            {why} {isSeveral() && <small>{tenant}</small>}
          </td>
          <td class="number">
            <b>{countText(lines)}</b>
          </td>
          <td>
            <code>{setting}</code>
          </td>
        </tr>
      ))}
    </Table>
  );
}

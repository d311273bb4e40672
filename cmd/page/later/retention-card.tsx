/** What the store weighs, how long lines stay, and what would go next. */
import { useState } from "preact/hooks";
import { getJson } from "../state/api.ts";
import { settingFor } from "../state/session.ts";
import { bytesIn, type Loss, type Retention } from "../state/storage.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText, sizeText } from "../text/sizes.ts";
import { spanText } from "../text/times.ts";
import { Button } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Awaited, Card, Figures, Table } from "./pieces.tsx";

const useRetention = (query: string) =>
  useAnswer((signal) => getJson<Retention>(`loki/api/v1/retention?${query}`, signal), []);
const periodText = (seconds: number) => (seconds > 0 ? spanText(1000 * seconds) : "for ever");
const size = (bytes: number | undefined) => bytes !== undefined && sizeText(bytes);

export function RetentionCard() {
  const rules = useRetention("");
  // Listing a large store takes long, and the rules need not wait for it.
  const { sizes } = useRetention("sizes=true").value ?? {};
  const daily = useAnswer(
    async (signal) =>
      settingFor("volume")
        ? 0
        : await bytesIn(boundsOf({ from: "now-24h", to: "now" }, nowNs()), signal),
    [],
  ).value;
  const [looks, setLooks] = useState(0);
  const takesAny = rules.value?.enabled || Boolean(rules.value?.retention_size);
  return (
    <Card
      title="Retention"
      tools={
        takesAny && <Button act={() => setLooks(looks + 1)}>What would go within a day?</Button>
      }
    >
      <Awaited answer={rules}>
        {({ enabled, period_seconds, streams, retention_size, waiting }) => (
          <>
            <Figures
              of={{
                "Lines are kept": periodText(enabled ? period_seconds : 0),
                "Stored of this tenant": view.value.tenant !== "" && size(sizes?.tenant_bytes),
                "In the store": size(sizes?.store_bytes),
                "Limit of the store": size(retention_size || undefined),
                "Free on its disk": size(sizes?.free_bytes),
              }}
            />
            {!takesAny && (
              <p class="soft">
                Nothing is removed until <code>compactor.retention_enabled</code> and{" "}
                <code>limits_config.retention_period</code> are set, as by{" "}
                <code>lokits serve --retention 30d</code>.
              </p>
            )}
            {enabled && period_seconds > 0 && Boolean(daily) && (
              <p>
                At the last day's {size(daily)} a day, {periodText(period_seconds)} settle at{" "}
                <b>{sizeText((daily! * period_seconds) / 86_400)}</b> before compression.
              </p>
            )}
            {enabled &&
              streams.map((rule, index) => (
                <p key={index}>
                  <code>{shownShort(rule.selector)}</code> is kept {periodText(rule.period_seconds)}
                  .
                </p>
              ))}
            {waiting.map((change) => (
              <p class="warning" key={change}>
                Not in force until <code>compactor.retention_confirm</code> is set:{" "}
                {shownShort(change, 1000)}
              </p>
            ))}
          </>
        )}
      </Awaited>
      {looks > 0 && <Preview key={looks} />}
    </Card>
  );
}

function Preview() {
  return (
    <Awaited answer={useRetention("preview=24h")}>
      {({ would_go, if_confirmed }) => (
        <>
          <Losses loss={would_go!} when="within a day" />
          {if_confirmed!.chunks > 0 && (
            <Losses loss={if_confirmed!} when="once the new rules are confirmed" />
          )}
        </>
      )}
    </Awaited>
  );
}

function Losses({ loss: { chunks, lines, streams }, when }: { loss: Loss; when: string }) {
  return (
    <>
      <h3 aria-live="polite">
        {chunks === 0 ? "Nothing" : `${countOf(lines, "line")} in ${countOf(chunks, "chunk")}`}{" "}
        would go {when}
      </h3>
      {chunks > 0 && (
        <Table name={`Would go ${when}`} heads={["Stream", "#Lines", "#Size"]}>
          {streams.map(({ stream, lines, bytes }) => (
            <tr key={stream}>
              <td>
                <code>{shownShort(stream)}</code>
              </td>
              <td class="number">{countText(lines)}</td>
              <td class="number">{sizeText(bytes)}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

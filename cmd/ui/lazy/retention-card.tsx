/** Shows the size of the store, the retention policy, and a preview of what would expire next. */
import { useState } from "preact/hooks";
import { getJson } from "../state/api.ts";
import { settingToEnable } from "../state/session.ts";
import { fetchTotalBytes, type RemovalStats, type Retention } from "../state/storage.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount, pluralize } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, Stats, Table } from "./components.tsx";

const useRetention = (query: string) =>
  useAsync((signal) => getJson<Retention>(`loki/api/v1/retention?${query}`, signal), []);
const formatPeriod = (seconds: number) =>
  seconds > 0 ? formatDuration(1000 * seconds) : "for ever";
const size = (bytes: number | undefined) => bytes !== undefined && formatBytes(bytes);

export function RetentionCard() {
  const policy = useRetention("");
  // Listing a large store is slow, so sizes are fetched separately from the policy.
  const { sizes } = useRetention("sizes=true").value ?? {};
  const dailyBytes = useAsync(
    async (signal) =>
      settingToEnable("volume")
        ? 0
        : await fetchTotalBytes(resolveRange({ from: "now-24h", to: "now" }, nowNs()), signal),
    [],
  ).value;
  const [previewCount, setPreviewCount] = useState(0);
  const hasRetention = policy.value?.enabled || Boolean(policy.value?.retention_size);
  return (
    <Card
      title="Retention"
      actions={
        hasRetention && (
          <Button onClick={() => setPreviewCount(previewCount + 1)}>
            What would go within a day?
          </Button>
        )
      }
    >
      <AsyncContent result={policy}>
        {({ enabled, period_seconds, streams, retention_size, waiting }) => (
          <>
            <Stats
              values={{
                "Lines are kept": formatPeriod(enabled ? period_seconds : 0),
                "Stored of this tenant": view.value.tenant !== "" && size(sizes?.tenant_bytes),
                "In the store": size(sizes?.store_bytes),
                "Limit of the store": size(retention_size || undefined),
                "Free on its disk": size(sizes?.free_bytes),
              }}
            />
            {!hasRetention && (
              <p class="soft">
                Nothing is removed until <code>compactor.retention_enabled</code> and{" "}
                <code>limits_config.retention_period</code> are set, as by{" "}
                <code>lokits serve --retention 30d</code>.
              </p>
            )}
            {enabled && period_seconds > 0 && Boolean(dailyBytes) && (
              <p>
                At the last day's {size(dailyBytes)} a day, {formatPeriod(period_seconds)} settle at{" "}
                <b>{formatBytes((dailyBytes! * period_seconds) / 86_400)}</b> before compression.
              </p>
            )}
            {enabled &&
              streams.map((rule, index) => (
                <p key={index}>
                  <code>{abbreviate(rule.selector)}</code> is kept{" "}
                  {formatPeriod(rule.period_seconds)}.
                </p>
              ))}
            {waiting.map((change) => (
              <p class="warning" key={change}>
                Not in force until <code>compactor.retention_confirm</code> is set:{" "}
                {abbreviate(change, 1000)}
              </p>
            ))}
          </>
        )}
      </AsyncContent>
      {previewCount > 0 && <Preview key={previewCount} />}
    </Card>
  );
}

function Preview() {
  return (
    <AsyncContent result={useRetention("preview=24h")}>
      {({ would_go, if_confirmed }) => (
        <>
          <RemovalTable removal={would_go!} when="within a day" />
          {if_confirmed!.chunks > 0 && (
            <RemovalTable removal={if_confirmed!} when="once the new rules are confirmed" />
          )}
        </>
      )}
    </AsyncContent>
  );
}

function RemovalTable({
  removal: { chunks, lines, streams },
  when,
}: {
  removal: RemovalStats;
  when: string;
}) {
  return (
    <>
      <h3 aria-live="polite">
        {chunks === 0 ? "Nothing" : `${pluralize(lines, "line")} in ${pluralize(chunks, "chunk")}`}{" "}
        would go {when}
      </h3>
      {chunks > 0 && (
        <Table name={`Would go ${when}`} headers={["Stream", "#Lines", "#Size"]}>
          {streams.map(({ stream, lines, bytes }) => (
            <tr key={stream}>
              <td>
                <code>{abbreviate(stream)}</code>
              </td>
              <td class="number">{formatCount(lines)}</td>
              <td class="number">{formatBytes(bytes)}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

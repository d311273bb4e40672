/** Shows the size of the store, the retention policy, and a preview of what would expire next. */
import { useState } from "preact/hooks";
import { printBinarySize } from "../../../core/lib/go/byte-size.ts";
import { getJson } from "../state/api.ts";
import { settingToEnable } from "../state/session.ts";
import { fetchDailyBytes, type RemovalStats, type Retention } from "../state/storage.ts";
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
  seconds > 0 ? formatDuration(1000 * seconds) : "forever";
/** `retention_size: 10GB` means 10 GiB, so the sizes that are compared with it are binary too. */
const formatOptionalBytes = (bytes: number | undefined) =>
  bytes !== undefined && printBinarySize(bytes);
const PREVIEW_PERIODS = { "24h": "24 hours", "7d": "7 days", "30d": "30 days" };
type PreviewPeriod = keyof typeof PREVIEW_PERIODS;

export function RetentionCard() {
  const policy = useRetention("");
  // Listing a large store is slow, so sizes are fetched separately from the policy.
  const { sizes } = useRetention("sizes=true").value ?? {};
  const dailyBytes = useAsync(
    async (signal) =>
      settingToEnable("volume")
        ? 0
        : await fetchDailyBytes(resolveRange({ from: "now-24h", to: "now" }, nowNs()), signal),
    [],
  ).value;
  // Each click changes the preview's key, which remounts and reloads it.
  const [preview, setPreview] = useState<{ period: PreviewPeriod; key: number }>();
  const hasRetention = policy.value?.enabled || Boolean(policy.value?.retention_size);
  return (
    <Card
      title="Retention"
      actions={
        hasRetention && (
          <>
            <small>Expiring in</small>
            {(["24h", "7d", "30d"] as const).map((period) => (
              <Button
                key={period}
                name={`Expiring in ${PREVIEW_PERIODS[period]}`}
                pressed={period === preview?.period}
                onClick={() => setPreview({ period, key: (preview?.key ?? 0) + 1 })}
              >
                {PREVIEW_PERIODS[period]}
              </Button>
            ))}
          </>
        )
      }
    >
      <AsyncContent result={policy}>
        {({ enabled, period_seconds, streams, retention_size, waiting: pendingChanges }) => (
          <>
            <Stats
              values={{
                "Retention period": formatPeriod(enabled ? period_seconds : 0),
                "Tenant size": view.value.tenant !== "" && formatOptionalBytes(sizes?.tenant_bytes),
                "Total size": formatOptionalBytes(sizes?.store_bytes),
                "Size limit": formatOptionalBytes(retention_size || undefined),
                "Free disk space": formatOptionalBytes(sizes?.free_bytes),
              }}
            />
            {!hasRetention && (
              <p class="muted">
                Nothing is removed until <code>compactor.retention_enabled</code> and{" "}
                <code>limits_config.retention_period</code> are set, for example with{" "}
                <code>lokits serve --retention 30d</code>.
              </p>
            )}
            {enabled && period_seconds > 0 && Boolean(dailyBytes) && (
              <p>
                At {formatBytes(dailyBytes!)} per day, the projected size after{" "}
                {formatPeriod(period_seconds)} is{" "}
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
            {pendingChanges.map((change) => (
              <p class="warning" key={change}>
                Pending until <code>compactor.retention_confirm</code> is set:{" "}
                {abbreviate(change, 1000)}
              </p>
            ))}
          </>
        )}
      </AsyncContent>
      {preview && <Preview key={preview.key} period={preview.period} />}
    </Card>
  );
}

function Preview({ period }: { period: PreviewPeriod }) {
  return (
    <AsyncContent result={useRetention(`preview=${period}`)}>
      {({ would_go: expiring, if_confirmed: expiringIfConfirmed, unflushed_lines: unflushed }) => (
        <>
          <RemovalTable removal={expiring!} when={`within ${PREVIEW_PERIODS[period]}`} />
          {unflushed !== 0 && (
            <p>
              {unflushed === undefined
                ? "Lines that the ingesters have not stored yet are not counted."
                : `About ${pluralize(unflushed, "line")} in the server's memory will expire too.`}
            </p>
          )}
          {expiringIfConfirmed!.chunks > 0 && (
            <RemovalTable removal={expiringIfConfirmed!} when="once the new rules are confirmed" />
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
        {chunks === 0
          ? "No stored line"
          : `${pluralize(lines, "line")} in ${pluralize(chunks, "chunk")}`}{" "}
        will expire {when}
      </h3>
      {chunks > 0 && (
        <Table
          name={`Expiring ${when}`}
          headers={["Stream", "#Lines", "#Size"]}
          rows={streams.map(({ stream, lines, bytes }) => [
            <code>{abbreviate(stream)}</code>,
            formatCount(lines),
            formatBytes(bytes),
          ])}
        />
      )}
    </>
  );
}

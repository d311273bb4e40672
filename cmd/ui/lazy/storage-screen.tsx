/**
 * The storage screen. It shows the bytes ingested for each value of a chosen label, and the
 * retention policy. The user can drill down into one value, which splits that value's streams by
 * another label.
 */

import { type Signal, useSignal } from "@preact/signals";
import { postJson } from "../state/api.ts";
import { fetchLabelNames } from "../state/label-names.ts";
import type { LabelMap } from "../state/line.ts";
import { formatSelector } from "../state/query-edit.ts";
import { hasMultipleTenants, session, settingToEnable } from "../state/session.ts";
import { fetchUsageByLabel, type Usage, VALUES_SHOWN } from "../state/storage.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { viewUrl } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount } from "../text/format-number.ts";
import { Button, SegmentedControl } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, Meter, Sparkline, Table } from "./components.tsx";
import { CostCard, TopQueriesCard } from "./cost-cards.tsx";
import { RetentionCard } from "./retention-card.tsx";

const PERIOD_NAMES = { "24h": "24 hours", "7d": "7 days", "30d": "30 days" };
const HIGH_CARDINALITY = 1000;

export function StorageScreen() {
  const drilldownLabels = useSignal<LabelMap>({});
  const setting = settingToEnable("volume");
  const unavailableReason = hasMultipleTenants()
    ? "Choose one tenant to see its retention."
    : session.value?.selectors
      ? "Retention covers the whole tenant, and you can read only some of its streams."
      : settingToEnable("retention") && "Retention details are available only on the compactor.";
  return (
    <>
      {setting ? (
        <Card title="Bytes by label">
          <p>
            Set <code>{setting}: true</code> to see them.
          </p>
        </Card>
      ) : (
        <UsageCard drilldownLabels={drilldownLabels} />
      )}
      <CostCard labels={drilldownLabels.value} />
      {unavailableReason ? (
        <Card title="Retention">
          <p>{unavailableReason}</p>
        </Card>
      ) : (
        <RetentionCard />
      )}
      <TopQueriesCard />
    </>
  );
}

function UsageCard({ drilldownLabels }: { drilldownLabels: Signal<LabelMap> }) {
  const period = useSignal<keyof typeof PERIOD_NAMES>("7d");
  const selectedLabel = useSignal("");
  const range = { from: `now-${period.value}`, to: "now" };
  const result = useAsync(
    async (signal) => {
      const bounds = resolveRange(range, nowNs());
      const query =
        Object.keys(drilldownLabels.value).length > 0 ? formatSelector(drilldownLabels.value) : "";
      const labels = (await fetchLabelNames({ ...bounds, query }, signal)).filter(
        (name) => !Object.hasOwn(drilldownLabels.value, name),
      );
      const label = labels.includes(selectedLabel.value) ? selectedLabel.value : (labels[0] ?? "");
      return {
        labels,
        label,
        usages: label ? await fetchUsageByLabel(label, drilldownLabels.value, bounds, signal) : [],
      };
    },
    [period.value, selectedLabel.value, drilldownLabels.value],
  );
  const detected = useAsync(
    (signal) =>
      postJson<{ detectedLabels?: { label: string; cardinality: number }[] }>(
        "loki/api/v1/detected_labels",
        { since: period.value },
        { signal },
      ),
    [period.value],
  );
  const highCardinality =
    detected.value?.detectedLabels?.filter(({ cardinality }) => cardinality > HIGH_CARDINALITY) ??
    [];
  return (
    <Card
      title="Bytes by label"
      actions={
        <>
          {Object.keys(drilldownLabels.value).length > 0 && (
            <Button icon="x" onClick={() => (drilldownLabels.value = {})}>
              Within {abbreviate(formatSelector(drilldownLabels.value), 30)}
            </Button>
          )}
          <select
            aria-label="Label"
            value={result.value?.label}
            onChange={({ currentTarget }) => (selectedLabel.value = currentTarget.value)}
          >
            {result.value?.labels.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
          <SegmentedControl
            name="Time"
            state={period}
            options={["24h", "7d", "30d"]}
            format={(item) => PERIOD_NAMES[item]}
          />
        </>
      }
    >
      <AsyncContent result={result}>
        {({ labels, label, usages }) =>
          usages.length === 0 ? (
            <p>No stream has this label in this time range.</p>
          ) : (
            <Table
              name="Bytes by value"
              headers={[` ${label}`, "%Share", "#Size", "Over time", "#Growth", "_Split"]}
              rows={usages.map((usage) => {
                const rowLabels = { ...drilldownLabels.value, [label]: usage.value };
                const url = viewUrl({ screen: "search", query: formatSelector(rowLabels), range });
                return [
                  <a href={url}>{abbreviate(usage.value, 80)}</a>,
                  <Meter share={usage.bytes / usages[0]!.bytes} />,
                  <b>{formatBytes(usage.bytes)}</b>,
                  <Sparkline counts={usage.steps} />,
                  formatGrowth(usage),
                  labels.length > 1 && (
                    <Button
                      icon="listTree"
                      name={`Split ${abbreviate(usage.value, 40)} by the next label`}
                      onClick={() => (drilldownLabels.value = rowLabels)}
                    />
                  ),
                ];
              })}
            />
          )
        }
      </AsyncContent>
      {highCardinality.map(({ label, cardinality }) => (
        <p class="warning" key={label}>
          <code>{label}</code> has {formatCount(cardinality)} values, and each creates a stream. As
          structured metadata it would cost less.
        </p>
      ))}
      <small>
        The largest {VALUES_SHOWN} at most. Sizes are the index's estimates, before compression.
        Growth compares with the {PERIOD_NAMES[period.value]} before.
      </small>
    </Card>
  );
}

function formatGrowth({ bytes, previousBytes }: Usage): string {
  if (previousBytes === undefined || bytes === 0) return "–";
  return previousBytes === 0
    ? "new"
    : (bytes / previousBytes - 1).toLocaleString("en-US", {
        style: "percent",
        signDisplay: "exceptZero",
      });
}

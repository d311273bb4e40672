/** Which streams take the room. */
import { useSignal } from "@preact/signals";
import { postJson } from "../state/api.ts";
import { labelNames } from "../state/label-names.ts";
import type { Names } from "../state/line.ts";
import { selectorFor } from "../state/query-edit.ts";
import { isSeveral, settingFor } from "../state/session.ts";
import { type Usage, usageBy, VALUES_SHOWN } from "../state/storage.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { addressOf } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countText, sizeText } from "../text/sizes.ts";
import { Button, Choice } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Awaited, Card, Meter, Sparkline, Table } from "./pieces.tsx";
import { RetentionCard } from "./retention-card.tsx";

const SPANS = { "24h": "24 hours", "7d": "7 days", "30d": "30 days" };
const MANY_VALUES = 1000;

export function StorageScreen() {
  const setting = settingFor("volume");
  const lacks = isSeveral()
    ? "Choose one tenant to see its retention."
    : settingFor("retention") && "The compactor knows it, and this process is none.";
  return (
    <>
      {setting ? (
        <Card title="Bytes by label">
          <p>
            Set <code>{setting}: true</code> to see them.
          </p>
        </Card>
      ) : (
        <UsageCard />
      )}
      {lacks ? (
        <Card title="Retention">
          <p>{lacks}</p>
        </Card>
      ) : (
        <RetentionCard />
      )}
    </>
  );
}

function UsageCard() {
  const span = useSignal<keyof typeof SPANS>("7d");
  const wanted = useSignal("");
  const within = useSignal<Names>({});
  const range = { from: `now-${span.value}`, to: "now" };
  const answer = useAnswer(
    async (signal) => {
      const bounds = boundsOf(range, nowNs());
      const query = Object.keys(within.value).length > 0 ? selectorFor(within.value) : "";
      const labels = (await labelNames({ ...bounds, query }, signal)).filter(
        (name) => !Object.hasOwn(within.value, name),
      );
      const label = labels.includes(wanted.value) ? wanted.value : (labels[0] ?? "");
      return {
        labels,
        label,
        usages: label ? await usageBy(label, within.value, bounds, signal) : [],
      };
    },
    [span.value, wanted.value, within.value],
  );
  const counted = useAnswer(
    (signal) =>
      postJson<{ detectedLabels?: { label: string; cardinality: number }[] }>(
        "loki/api/v1/detected_labels",
        { since: span.value },
        { signal },
      ),
    [span.value],
  );
  const crowded =
    counted.value?.detectedLabels?.filter(({ cardinality }) => cardinality > MANY_VALUES) ?? [];
  return (
    <Card
      title="Bytes by label"
      tools={
        <>
          {Object.keys(within.value).length > 0 && (
            <Button icon="x" act={() => (within.value = {})}>
              Within {shownShort(selectorFor(within.value), 30)}
            </Button>
          )}
          <select
            aria-label="Label"
            value={answer.value?.label}
            onChange={({ currentTarget }) => (wanted.value = currentTarget.value)}
          >
            {answer.value?.labels.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
          <Choice name="Time" of={span} among={["24h", "7d", "30d"]} text={(each) => SPANS[each]} />
        </>
      }
    >
      <Awaited answer={answer}>
        {({ labels, label, usages }) =>
          usages.length === 0 ? (
            <p>No stream has this label in this time.</p>
          ) : (
            <Table
              name="Bytes by value"
              heads={[` ${label}`, "_Share", "#Size", "Over time", "#Growth", "_Split"]}
            >
              {usages.map((usage) => {
                const own = { ...within.value, [label]: usage.value };
                return (
                  <tr key={usage.value}>
                    <td>
                      <a href={addressOf({ screen: "search", query: selectorFor(own), range })}>
                        {shownShort(usage.value, 80)}
                      </a>
                    </td>
                    <td class="share">
                      <Meter share={usage.bytes / usages[0]!.bytes} />
                    </td>
                    <td class="number">
                      <b>{sizeText(usage.bytes)}</b>
                    </td>
                    <td>
                      <Sparkline counts={usage.steps} />
                    </td>
                    <td class="number">{growthText(usage)}</td>
                    <td class="number">
                      {labels.length > 1 && (
                        <Button
                          icon="listTree"
                          name={`Split ${shownShort(usage.value, 40)} by the next label`}
                          act={() => (within.value = own)}
                        />
                      )}
                    </td>
                  </tr>
                );
              })}
            </Table>
          )
        }
      </Awaited>
      {crowded.map(({ label, cardinality }) => (
        <p class="warning" key={label}>
          <code>{label}</code> has {countText(cardinality)} values, and each makes a stream. As
          structured metadata it would cost less.
        </p>
      ))}
      <small>
        The largest {VALUES_SHOWN} at most. Sizes are the index's estimates, before compression.
        Growth compares with the {SPANS[span.value]} before.
      </small>
    </Card>
  );
}

function growthText({ bytes, before }: Usage): string {
  if (before === undefined || bytes === 0) return "–";
  return before === 0
    ? "new"
    : (bytes / before - 1).toLocaleString("en-US", { style: "percent", signDisplay: "exceptZero" });
}

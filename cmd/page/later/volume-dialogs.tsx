/** Behind the chart: what is different in a selection, and the bars as a table. */

import type { ComponentChildren } from "preact";
import { quote } from "../../../core/golang/quote.ts";
import { compareWindow } from "../state/comparison.ts";
import { differences } from "../state/difference.ts";
import { searched } from "../state/search.ts";
import { addStage, zoom } from "../state/steps.ts";
import { selectedBounds, volume } from "../state/volume.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText, percentText, sizeText } from "../text/sizes.ts";
import { shownBounds, shownMoment } from "../text/zone.ts";
import { chartLayers } from "../view/bar-shapes.ts";
import { Button, FilterButton } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Dialog } from "./dialog.tsx";
import { Awaited, Meter, Table } from "./pieces.tsx";

const SHOWN = 20;
const PATTERNS_SHOWN = 8;

interface Row {
  readonly kind: string;
  readonly text: string;
  readonly here: number;
  readonly elsewhere: number;
  readonly filters: ComponentChildren;
}

export function DifferenceDialog() {
  const answer = useAnswer(compare, []);
  return (
    <Dialog title="What is different here?" kind="broad">
      <Awaited answer={answer}>
        {({ chosen, here, elsewhere, patterns, fields }) => (
          <>
            <p class="soft">
              A sample of {countOf(here, "line")} of {shownBounds(chosen)}, compared with{" "}
              {countOf(elsewhere, "line")} of the rest.
            </p>
            {here && elsewhere ? (
              <>
                <Differences title="Pattern" rows={patterns} />
                <Differences title="Field value" rows={fields} />
              </>
            ) : (
              <p>A comparison needs lines inside the selection and outside.</p>
            )}
          </>
        )}
      </Awaited>
    </Dialog>
  );
}

function Differences({ title, rows }: { title: string; rows: readonly Row[] }) {
  if (rows.length === 0) return <p>No {title.toLowerCase()} differs by more than chance.</p>;
  const largest = Math.max(...rows.flatMap(({ here, elsewhere }) => [here, elsewhere]));
  return (
    <Table
      name={`${title}s`}
      kind="differences"
      heads={[title, "_Shares", "#Here", "#Elsewhere", "_Filters"]}
    >
      {rows.map(({ kind, text, here, elsewhere, filters }, index) => (
        <tr key={index}>
          <td>
            <code>
              <span class="soft">{kind}</span> {shownShort(text, 300)}
            </code>
          </td>
          <td class="share">
            <Meter share={here / largest} />
            <Meter share={elsewhere / largest} kind="other" />
          </td>
          <td class="number" data-label="here">
            <b>{percentText(here)}</b>
          </td>
          <td class="number soft" data-label="elsewhere">
            {percentText(elsewhere)}
          </td>
          <td class="number">{filters}</td>
        </tr>
      ))}
    </Table>
  );
}

async function compare(signal: AbortSignal) {
  const asked = searched.value!;
  const chosen = selectedBounds.value!;
  const { here, elsewhere, patterns } = await compareWindow(asked.query, asked, chosen, signal);
  const scale = here.length / elsewhere.length;
  const changes = patterns
    .changes(scale)
    // A rare line that is in one sample only is chance, but a new error or warning is worth a look.
    .filter(
      ({ count, baselineCount, level }) =>
        count >= 5 ||
        baselineCount * scale >= 10 ||
        (count > 0 && ["error", "warn"].includes(level)),
    )
    .map(
      ({ change, pattern, count, baselineCount }): Row => ({
        kind: change,
        text: pattern,
        here: count / here.length,
        elsewhere: baselineCount / elsewhere.length,
        filters: (
          <>
            <Button
              icon="equal"
              name="Only this pattern"
              act={() => addStage(`|> ${quote(pattern)}`)}
            />
            <Button
              icon="equalNot"
              name="Without this pattern"
              act={() => addStage(`!> ${quote(pattern)}`)}
            />
          </>
        ),
      }),
    );
  return {
    chosen,
    here: here.length,
    elsewhere: elsewhere.length,
    patterns: changes
      .sort((a, b) => b.here - b.elsewhere - (a.here - a.elsewhere))
      .slice(0, PATTERNS_SHOWN),
    fields: differences(here, elsewhere)
      .slice(0, SHOWN)
      .map(
        (field): Row => ({
          ...field,
          kind: field.name,
          text: field.value,
          filters: (
            <>
              <FilterButton field={field} />
              <FilterButton field={field} without />
            </>
          ),
        }),
      ),
  };
}

export function CountsDialog() {
  const { bars = [], state } = volume.value ?? {};
  const layers = volume.value ? chartLayers(volume.value) : [];
  const heads = state === "bytes" ? ["bytes"] : layers.map(({ name }) => shownShort(name, 24));
  return (
    <Dialog title="Lines over time">
      <Table name="Bars" heads={["From", ...heads.map((head) => `#${head}`)]}>
        {bars.map((bar, index) => (
          <tr key={index}>
            <td>
              <Button kind="link" act={() => zoom(bar)}>
                {shownMoment(bar.start)}
              </Button>
            </td>
            {(state === "bytes"
              ? [sizeText(bar.bytes)]
              : layers.map(({ counts }) => countText(counts[index]!))
            ).map((text, column) => (
              <td class="number" key={column}>
                {text}
              </td>
            ))}
          </tr>
        ))}
      </Table>
    </Dialog>
  );
}

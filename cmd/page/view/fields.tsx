/** What the loaded lines are made of: each field with its most frequent values, a click away from a filter. */
import { computed, signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { type FieldSummary, summarize } from "../state/loaded-fields.ts";
import { countedBy } from "../state/query-edit.ts";
import { numbersStep, sample, searched } from "../state/search.ts";
import { filterFor, setQuery, switchColumn } from "../state/steps.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText, percentText } from "../text/sizes.ts";
import { Button, Choice, FilterButton } from "./controls.tsx";

const FIELDS_SHOWN = 25;
const VALUES_SHOWN = 8;

export const fields = computed(() => summarize(sample.value));
const side = signal<"Fields" | "Patterns">("Fields");
/** What the reader has opened or closed; it lasts over searches. */
const unfolded = signal<ReadonlyMap<string, boolean>>(new Map());

export function Fields({ patterns }: { patterns: ComponentChildren }) {
  return (
    <section class={`side ${side.value}`} aria-label="Fields and patterns">
      <Choice name="Beside the lines" of={side} among={["Fields", "Patterns"]} />
      {side.value === "Fields" ? <FieldList /> : patterns}
    </section>
  );
}

function FieldList() {
  const wanted = useSignal("");
  const most = useSignal(FIELDS_SHOWN);
  const shown = fields.value.filter(({ name }) => name.toLowerCase().includes(wanted.value));
  return (
    <>
      <input
        type="search"
        placeholder="Filter fields"
        aria-label="Filter fields"
        onInput={({ currentTarget }) => (wanted.value = currentTarget.value.trim().toLowerCase())}
      />
      {shown.slice(0, most.value).map((field, index) => (
        <FieldItem key={field.name} field={field} isFirst={index === 0} />
      ))}
      {shown.length > most.value && (
        <Button kind="link" act={() => (most.value += 100)}>
          {countOf(shown.length - most.value, "more field")}
        </Button>
      )}
      {shown.length > 0 && (
        <small>Shares are of {countOf(sample.value.length, "loaded line")}.</small>
      )}
    </>
  );
}

function FieldItem({ field, isFirst }: { field: FieldSummary; isFirst: boolean }) {
  const { name, values, type, origin } = field;
  const isSame = values.length === 1;
  const isOpen = unfolded.value.get(name) ?? (!isSame && (isFirst || name === "level"));
  const countAll = () =>
    setQuery(countedBy(searched.value!.query, field, `${numbersStep(searched.value!)}s`));
  return (
    <>
      <button
        type="button"
        class="fold"
        aria-expanded={isOpen}
        data-about={
          isSame
            ? shownShort(values[0]![0], 14)
            : `${type === "string" ? "" : `${type} · `}${countText(values.length)}`
        }
        onClick={() => (unfolded.value = new Map(unfolded.value).set(name, !isOpen))}
      >
        <span>{shownShort(name)}</span>
      </button>
      {isOpen && (
        <ul>
          {values.slice(0, VALUES_SHOWN).map(([value, count]) => (
            <li key={value}>
              <button
                type="button"
                class="value"
                title={`Only lines with ${name} ${shownShort(value)}`}
                data-about={percentText(count / sample.value.length)}
                style={{ "--share": `${(100 * count) / sample.value.length}%` }}
                onClick={() => filterFor({ name, value, origin })}
              >
                <span>{shownShort(value) || "(empty)"}</span>
              </button>
              <FilterButton field={{ name, value, origin }} without />
            </li>
          ))}
          <li>
            <Button kind="link" name={`Count all by ${name}`} act={countAll}>
              Count all
            </Button>
            <Button kind="link" name={`Column ${name}`} act={() => switchColumn(name)}>
              Column
            </Button>
          </li>
        </ul>
      )}
    </>
  );
}

/** The sidebar: labels and fields of all matching lines, each with its top values as filters. */
import { computed, signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { fetchCounts, type TopValues } from "../state/counts.ts";
import type { Field } from "../state/line-fields.ts";
import { summarize } from "../state/loaded-fields.ts";
import { say } from "../state/notice.ts";
import { countedBy, withAnyValue, withParser } from "../state/query-edit.ts";
import { cursor, isLive, lines, sample, searched } from "../state/search.ts";
import { isWithinBudget } from "../state/session.ts";
import { filterFor, setQuery, switchColumn } from "../state/steps.ts";
import { COUNTED_BYTES, streamLabels } from "../state/volume.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText, sizeText } from "../text/sizes.ts";
import { Button, Choice, FilterButton, Problem } from "./controls.tsx";
import { useAnswer } from "./use-answer.ts";

const FIELDS_SHOWN = 25;
const VALUES_SHOWN = 8;
const VALUES_MAX = 1000;
const CHARTED_MAX = 100;
/** Listing field names parses every line, so above this size it waits to be asked. */
const LISTED_BYTES = 5e6;

interface ListedField extends Omit<Field, "value"> {
  /** Lines that have it; undefined until all lines are counted. */
  readonly count?: number;
}

export const fields = computed(() => summarize(sample.value));
/** The sample has every line, or it is a tail, which has no time range to count. */
const isLocal = computed(
  () => isLive.value || (cursor.value === undefined && lines.value.length === sample.value.length),
);
const side = signal<"Fields" | "Patterns">("Fields");
/** What the reader has opened or closed; it lasts over searches. */
const unfolded = signal<ReadonlyMap<string, boolean>>(new Map());

export function Fields({ patterns }: { patterns: ComponentChildren }) {
  return (
    <section class={`side ${side.value}`} aria-label="Fields and patterns">
      <Choice name="Beside the lines" of={side} among={["Fields", "Patterns"]} />
      {side.value === "Fields" ? sample.value.length > 0 && <FieldList /> : patterns}
    </section>
  );
}

/** Mounted anew for each search. */
function FieldList() {
  const asked = searched.peek()!;
  const wanted = useSignal("");
  const most = useSignal(FIELDS_SHOWN);
  const listsAll = useSignal(!isLocal.value && isWithinBudget(asked.cost, LISTED_BYTES));
  const { value: counted, problem } = useAnswer(
    async (signal) => {
      const { query } = withParser(asked.query, { name: "", origin: "both" });
      return listsAll.value
        ? await fetchCounts("field_counts", asked, { query }, signal)
        : undefined;
    },
    [listsAll.value],
  );
  // Later sources know more; the order of first appearance stays, so that the list does not jump.
  const all = new Map<string, ListedField>();
  for (const name of isLocal.value ? [] : streamLabels.value)
    all.set(name, { name, origin: "stream" });
  for (const { name, origin, count } of fields.value)
    all.set(name, { name, origin, ...(isLocal.value && { count }) });
  for (const { name, sources, lines } of counted?.fields ?? [])
    all.set(name, { name, count: lines, origin: String(sources) === "stream" ? "stream" : "both" });
  const shown = [...all.values()].filter(({ name }) => name.toLowerCase().includes(wanted.value));
  const opens = isLocal.value || isWithinBudget(asked.cost, COUNTED_BYTES);
  return (
    <>
      <input
        type="search"
        placeholder="Filter fields"
        aria-label="Filter fields"
        onInput={({ currentTarget }) => (wanted.value = currentTarget.value.trim().toLowerCase())}
      />
      {shown.slice(0, most.value).map((field, index) => (
        <FieldItem
          key={field.name}
          field={field}
          opens={index === 0 ? opens : field.name === "level" && (isLocal.value || listsAll.value)}
        />
      ))}
      {shown.length > most.value && (
        <Button kind="link" act={() => (most.value += 100)}>
          {countOf(shown.length - most.value, "more field")}
        </Button>
      )}
      <Problem text={problem} />
      <small>
        {isLocal.value || counted
          ? `Counted in ${isLive.value ? "the newest" : "all"} ${countOf(counted?.lines ?? sample.value.length, "line")}.`
          : "Values are counted in all lines. Lines that are not loaded may have more fields."}
        {counted?.truncated && ` Only ${countText(counted.fields.length)} fields are listed.`}
      </small>
      {!isLocal.value && !listsAll.value && (
        <Button kind="link" act={() => (listsAll.value = true)}>
          List all fields ({sizeText(asked.cost.bytes)})
        </Button>
      )}
    </>
  );
}

function FieldItem({ field, opens }: { field: ListedField; opens: boolean }) {
  const { name, count } = field;
  const isOpen = unfolded.value.get(name) ?? opens;
  return (
    <>
      <button
        type="button"
        class="fold"
        aria-expanded={isOpen}
        data-about={count && countText(count)}
        onClick={() => (unfolded.value = new Map(unfolded.value).set(name, !isOpen))}
      >
        <span>{shownShort(name)}</span>
      </button>
      {isOpen && <Values field={field} />}
    </>
  );
}

async function topValues(
  field: ListedField,
  limit: number,
  signal: AbortSignal,
): Promise<TopValues> {
  if (isLocal.value) {
    const { count = 0, values = [] } = fields.value.find(({ name }) => name === field.name) ?? {};
    return {
      lines: count,
      distinct: values.length,
      values: values.slice(0, limit).map(([value, lines]) => ({ value, lines })),
    };
  }
  const { query, label } = withParser(searched.value!.query, field);
  return await fetchCounts("top_values", searched.value!, { query, field: label, limit }, signal);
}

function Values({ field }: { field: ListedField }) {
  const { name, origin } = field;
  const limit = useSignal(VALUES_SHOWN);
  const checked = useSignal<readonly string[]>([]);
  const { value: top, problem } = useAnswer(
    (signal) => topValues(field, limit.value, signal),
    [limit.value, origin === "stream", sample.value],
  );
  if (top === undefined)
    return problem ? <Problem text={problem} /> : <small class="pending">Counting …</small>;
  const hidden = top.distinct - top.values.length;
  const chart = () => {
    const { query } = searched.value!;
    const values = top.values.slice(0, CHARTED_MAX).map(({ value }) => value);
    const isPart = values.length < top.distinct;
    setQuery(countedBy(isPart ? withAnyValue(query, field, values) : query, field, "$__auto"));
    if (isPart) say(`the top ${values.length} of ${countText(top.distinct)} values`);
  };
  return (
    <ul>
      {top.values.map(({ value, lines }) => (
        <li key={value}>
          <input
            type="checkbox"
            aria-label={`Select ${name} ${shownShort(value, 40)}`}
            checked={checked.value.includes(value)}
            onChange={({ currentTarget }) =>
              (checked.value = currentTarget.checked
                ? [...checked.value, value]
                : checked.value.filter((each) => each !== value))
            }
          />
          <button
            type="button"
            class="value"
            title={`Only lines with ${name} ${shownShort(value)}`}
            data-about={countText(lines)}
            style={{ "--share": `${(100 * lines) / top.lines}%` }}
            onClick={() => filterFor({ name, value, origin })}
          >
            <span>{shownShort(value) || "(empty)"}</span>
          </button>
          <FilterButton field={{ name, value, origin }} without />
        </li>
      ))}
      <li class="row">
        {checked.value.length > 0 && (
          <Button
            kind="main"
            act={() => setQuery(withAnyValue(searched.value!.query, field, checked.value))}
          >
            Only the {checked.value.length} selected
          </Button>
        )}
        {hidden > 0 &&
          (limit.value < VALUES_MAX ? (
            <Button kind="link" act={() => (limit.value *= 5)}>
              {countText(hidden)} more
            </Button>
          ) : (
            <small>{countText(hidden)} more</small>
          ))}
        <Button kind="link" name={`Chart by ${name}`} act={chart}>
          Chart
        </Button>
        <Button kind="link" name={`Column ${name}`} act={() => switchColumn(name)}>
          Column
        </Button>
      </li>
    </ul>
  );
}

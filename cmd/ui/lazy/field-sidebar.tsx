/**
 * The search screen's sidebar. It lists the labels and fields of the matching lines, and each
 * expands to its most frequent values, which act as filters. A small result is counted in the
 * browser, and a larger one by the server.
 */

import { computed, signal, useSignal } from "@preact/signals";
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { addFilter, setQuery, toggleColumn } from "../state/actions.ts";
import { fetchCounts, type TopValues } from "../state/counts.ts";
import { closeDialog } from "../state/dialog.ts";
import { type Field, MAX_PARSED_LENGTH } from "../state/line-fields.ts";
import { summarizeFields } from "../state/loaded-fields.ts";
import { notify } from "../state/notice.ts";
import {
  detectNumericField,
  formatNumericField,
  type NumericField,
} from "../state/numeric-field.ts";
import { findProseFields } from "../state/prose-fields.ts";
import { buildCountQuery, withAnyValue, withParser } from "../state/query-edit.ts";
import { activeSearch, isLive, isTruncated, lineSample, lines } from "../state/search.ts";
import { mayRunUnconfirmed } from "../state/session.ts";
import { updateView, view } from "../state/view.ts";
import { MAX_AUTO_COUNT_BYTES, streamLabels } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount, pluralize } from "../text/format-number.ts";
import { Button, ErrorMessage, FilterButton, SegmentedControl } from "../view/controls.tsx";
import { Icon } from "../view/icon.tsx";
import { useAsync } from "../view/use-async.ts";
import { Patterns } from "./patterns.tsx";

const FIELDS_SHOWN = 25;
const VALUES_SHOWN = 8;
const MAX_VALUES = 1000;
const MAX_GROUPS = 30;
const MAX_CHARTED_VALUES = 100;
/** Listing field names parses every line, so above this size it runs only on request. */
const MAX_AUTO_LIST_BYTES = 5e6;

interface ListedField extends Omit<Field, "value"> {
  /** The number of lines that have this field; undefined until all lines are counted. */
  readonly count?: number;
}

export const fields = computed(() => summarizeFields(lineSample.value));
/** The fields of the sample whose values are quantities. */
export const numericFields = computed(() =>
  fields.value.flatMap(({ name, values }) => {
    const frequentValues = values.slice(0, VALUES_SHOWN).map(([value]) => value);
    return detectNumericField(name, frequentValues) ?? [];
  }),
);
/** The labels and fields by which a metric query can be grouped without yielding many series. */
export const groupingFields = computed(() => {
  const names = fields.value
    .filter(({ values }) => values.length <= MAX_GROUPS)
    .slice(0, FIELDS_SHOWN)
    .map(({ name }) => name);
  return [...new Set([...streamLabels.value, ...names])].filter(
    (name) => !RESERVED.has(name.toLowerCase()),
  );
});
/**
 * Whether fields are counted in the browser instead of on the server. That is the case if the
 * sample has every matching line and can be parsed, and during live tail.
 */
const countsLocally = computed(
  () =>
    isLive.value ||
    (!isTruncated.value &&
      lines.value.length === lineSample.value.length &&
      lineSample.value.every(({ text }) => text.length <= MAX_PARSED_LENGTH)),
);
const activeTab = signal<"Fields" | "Patterns">("Fields");
/** The fields that the user has expanded or collapsed. This persists across searches. */
const expanded = signal<ReadonlyMap<string, boolean>>(new Map());

const nameFilter = signal("");
/** The ticked values of each field. They outlast a refresh, but not a change of the query. */
const checkedValues = signal<ReadonlyMap<string, readonly string[]>>(new Map());
computed(() => view.value.query).subscribe(() => (checkedValues.value = new Map()));

export function FieldSidebar() {
  return (
    <section class={`side ${activeTab.value}`} aria-label="Fields and patterns">
      <SegmentedControl name="Sidebar tabs" state={activeTab} options={["Fields", "Patterns"]} />
      {activeTab.value === "Fields" ? lineSample.value.length > 0 && <FieldList /> : <Patterns />}
    </section>
  );
}

/** The searchable list of fields. It is remounted for each search. */
function FieldList() {
  const request = activeSearch.peek()!;
  const limit = useSignal(FIELDS_SHOWN);
  const listsAll = useSignal(
    !countsLocally.value && mayRunUnconfirmed(request.cost, MAX_AUTO_LIST_BYTES),
  );
  const { value: counted, errorText } = useAsync(
    async (signal) => {
      // The unnamed field only serves to add the JSON and logfmt parsers to the query.
      const { query } = withParser(request.query, { name: "", origin: "text" });
      if (!listsAll.value) return undefined;
      const counts = await fetchCounts("field_counts", request, { query }, signal);
      const loaded = new Set(fields.peek().map(({ name }) => name));
      const unseen = counts.fields
        .filter(({ name, sources }) => !loaded.has(name) && String(sources) === "parsed")
        .map(({ name }) => name);
      const prose = await findProseFields(unseen, { ...request, query }, signal);
      return { ...counts, fields: counts.fields.filter(({ name }) => !prose.has(name)) };
    },
    [listsAll.value],
  );
  // Merge three sources, each more complete than the previous one. The Map keeps the first
  // insertion order, so entries do not move as results arrive.
  const fieldsByName = new Map<string, ListedField>();
  for (const name of countsLocally.value ? [] : streamLabels.value)
    fieldsByName.set(name, { name, origin: "stream" });
  for (const { name, origin, count } of fields.value)
    fieldsByName.set(name, { name, origin, ...(countsLocally.value && { count }) });
  const isParsedByQuery = (name: string) => fieldsByName.get(name)?.origin === "parsed";
  for (const { name, sources, lines } of counted?.fields ?? [])
    fieldsByName.set(name, {
      name,
      count: lines,
      // A field counts as a stream label only if "stream" is its sole source.
      origin: String(sources) === "stream" ? "stream" : isParsedByQuery(name) ? "parsed" : "text",
    });
  const shown = [...fieldsByName.values()].filter(({ name }) =>
    name.toLowerCase().includes(nameFilter.value.trim().toLowerCase()),
  );
  const defaultOpen = countsLocally.value || mayRunUnconfirmed(request.cost, MAX_AUTO_COUNT_BYTES);
  return (
    <>
      <input
        type="search"
        placeholder="Filter fields"
        aria-label="Filter fields"
        value={nameFilter.value}
        onInput={({ currentTarget }) => (nameFilter.value = currentTarget.value)}
      />
      {shown.slice(0, limit.value).map((field, index) => (
        <FieldItem key={field.name} field={field} defaultOpen={index === 0 && defaultOpen} />
      ))}
      {shown.length > limit.value && (
        <Button className="link" onClick={() => (limit.value += 100)}>
          {pluralize(shown.length - limit.value, "more field")}
        </Button>
      )}
      <ErrorMessage text={errorText} />
      <small>
        {countsLocally.value || counted
          ? `Counted in ${isLive.value ? "the newest" : "all"} ${pluralize(counted?.lines ?? lineSample.value.length, "line")}.`
          : "Values are counted in all lines. Lines that are not loaded may have more fields."}
        {counted?.truncated && ` Only ${formatCount(counted.fields.length)} fields are listed.`}
      </small>
      {!countsLocally.value && !listsAll.value && (
        <Button className="link" onClick={() => (listsAll.value = true)}>
          List all fields ({formatBytes(request.cost.bytes)})
        </Button>
      )}
    </>
  );
}

function FieldItem({ field, defaultOpen }: { field: ListedField; defaultOpen: boolean }) {
  const { name, count } = field;
  const isOpen = expanded.value.get(name) ?? defaultOpen;
  return (
    <>
      <button
        type="button"
        class="fold"
        aria-expanded={isOpen}
        data-about={count && formatCount(count)}
        onClick={() => (expanded.value = new Map(expanded.value).set(name, !isOpen))}
      >
        <span>{abbreviate(name)}</span>
        {numericFields.value.some((numeric) => numeric.name === name) && <Icon name="chartLine" />}
      </button>
      {isOpen && <FieldValues field={field} />}
    </>
  );
}

async function fetchTopValues(
  field: ListedField,
  limit: number,
  signal: AbortSignal,
): Promise<TopValues> {
  if (countsLocally.value) {
    const { count = 0, values = [] } = fields.value.find(({ name }) => name === field.name) ?? {};
    return {
      lines: count,
      distinct: values.length,
      values: values.slice(0, limit).map(([value, lines]) => ({ value, lines })),
    };
  }
  const { query, label } = withParser(activeSearch.value!.query, field);
  return await fetchCounts(
    "top_values",
    activeSearch.value!,
    { query, field: label, limit },
    signal,
  );
}

function chartStatistics(field: NumericField): void {
  updateView({ chart: formatNumericField(field), chartBy: "" });
  // On a phone, the sidebar is a dialog that would cover the chart.
  closeDialog();
}

function FieldValues({ field }: { field: ListedField }) {
  const { name, origin } = field;
  const limit = useSignal(VALUES_SHOWN);
  const checked = checkedValues.value.get(name) ?? [];
  const setChecked = (values: readonly string[]) =>
    (checkedValues.value = new Map(checkedValues.value).set(name, values));
  const { value: topValues, errorText } = useAsync(
    (signal) => fetchTopValues(field, limit.value, signal),
    [limit.value, origin === "stream", lineSample.value],
  );
  if (topValues === undefined)
    return errorText ? <ErrorMessage text={errorText} /> : <small class="pending">Counting…</small>;
  const hiddenCount = topValues.distinct - topValues.values.length;
  const formatEstimate = (count: number) => (topValues.approximate ? "~" : "") + formatCount(count);
  const numericField = isLive.value
    ? undefined
    : detectNumericField(
        name,
        topValues.values.map(({ value }) => value),
      );
  const chartCounts = () => {
    const { query } = activeSearch.value!;
    const values = topValues.values.slice(0, MAX_CHARTED_VALUES).map(({ value }) => value);
    const isPartial = values.length < topValues.distinct;
    setQuery(
      buildCountQuery(isPartial ? withAnyValue(query, field, values) : query, field, "$__auto"),
    );
    if (isPartial)
      notify(`the top ${values.length} of ${formatEstimate(topValues.distinct)} values`);
  };
  return (
    <ul>
      {numericField && (
        <li>
          <Button
            className="link"
            icon="chartLine"
            name={`Chart average and percentiles of ${name}`}
            onClick={() => chartStatistics(numericField)}
          >
            Chart average and percentiles
          </Button>
        </li>
      )}
      {topValues.values.map(({ value, lines }) => (
        <li key={value}>
          <input
            type="checkbox"
            aria-label={`Select ${name} ${abbreviate(value, 40)}`}
            checked={checked.includes(value)}
            onChange={({ currentTarget }) =>
              setChecked(
                currentTarget.checked
                  ? [...checked, value]
                  : checked.filter((item) => item !== value),
              )
            }
          />
          <button
            type="button"
            class="value"
            title={`Only lines with ${name} ${abbreviate(value)}`}
            data-about={formatEstimate(lines)}
            style={{ "--share": `${(100 * lines) / topValues.lines}%` }}
            onClick={() => addFilter({ kind: "field", field: { name, value, origin } })}
          >
            <span>{abbreviate(value) || "(empty)"}</span>
          </button>
          <FilterButton field={{ name, value, origin }} exclude />
        </li>
      ))}
      <li class="row">
        {checked.length > 0 && (
          <Button
            className="main"
            onClick={() => addFilter({ kind: "values", field, values: checked })}
          >
            Apply filter ({checked.length})
          </Button>
        )}
        {hiddenCount > 0 &&
          (limit.value < MAX_VALUES ? (
            <Button className="link" onClick={() => (limit.value *= 5)}>
              {formatEstimate(hiddenCount)} more
            </Button>
          ) : (
            <small>{formatEstimate(hiddenCount)} more</small>
          ))}
        <Button
          className="link"
          name={`${numericField ? "Counts" : "Chart"} by ${name}`}
          onClick={chartCounts}
        >
          {numericField ? "Counts" : "Chart"}
        </Button>
        <Button className="link" name={`Column ${name}`} onClick={() => toggleColumn(name)}>
          Column
        </Button>
      </li>
    </ul>
  );
}

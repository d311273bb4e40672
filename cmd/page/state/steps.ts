/** Steps from one search to the next: what buttons and keys do. */

import { signal } from "@preact/signals";
import { COLUMN_WIDTH } from "./address.ts";
import { problemOf } from "./api.ts";
import { costOf, highCost } from "./cost.ts";
import { closeDialog, openDialog } from "./dialog.ts";
import { addToHistory } from "./history.ts";
import { labelNames } from "./label-names.ts";
import type { Field } from "./line-fields.ts";
import { say } from "./notice.ts";
import { splitInput, translate } from "./plain-search.ts";
import { givesLines } from "./query-colours.ts";
import { selectorOf, withFilter, withStage } from "./query-edit.ts";
import { fail, forget, isLive, phase, resolveQuery, search } from "./search.ts";
import { isSeveral, isWithinBudget } from "./session.ts";
import { type Bounds, boundsOf, LAST_HOUR, nowNs, range, type TimeRange } from "./time-range.ts";
import { show, view } from "./view.ts";
import { loadStreamLabels, loadVolume } from "./volume.ts";

/** The text as it is being written; the address has it once it has run. */
export const draft = signal(view.value.query);
/** Ranges from which the reader has zoomed in. */
export const zoomedFrom = signal<readonly TimeRange[]>([]);

interface RunOptions {
  /** The address says it already: no step for Back, and its line stays marked. */
  readonly ofAddress?: boolean;
  readonly atAnyCost?: boolean;
  readonly live?: boolean;
}

/** Without a query it is every line. */
export async function run({
  ofAddress = false,
  atAnyCost = false,
  live = isLive.value,
}: RunOptions = {}): Promise<void> {
  const signal = forget();
  closeDialog();
  try {
    const typed = ofAddress ? view.value.query : draft.value;
    const written = await logQlOf(typed, signal);
    signal.throwIfAborted();
    // The reader may be writing the next one by now.
    if (draft.value === typed) draft.value = written;
    show(
      { screen: "search", query: written, ...(!ofAddress && { line: "" }) },
      { replace: ofAddress },
    );
    const kind = !givesLines(written) ? "numbers" : live ? "live" : "lines";
    const bounds = boundsOf(kind === "live" ? LAST_HOUR : view.value.range, nowNs());
    const query = resolveQuery(written, bounds);
    const cost = await costOf(query, bounds, signal);
    addToHistory(written);
    // Without filters the first page is there at once, however much lies behind it.
    const isCheap = kind === "live" || query === selectorOf(query);
    if (!atAnyCost && !isCheap && !isWithinBudget(cost)) {
      highCost.value = cost;
      phase.value = "idle";
      return openDialog("CostDialog");
    }
    await search({ ...bounds, kind, query, cost, oldestFirst: view.value.oldestFirst });
    if (kind === "lines") void Promise.all([loadVolume(), loadStreamLabels()]);
  } catch (error) {
    if (!signal.aborted) fail(problemOf(error));
  }
}

export async function logQlOf(text: string, signal?: AbortSignal): Promise<string> {
  const input = splitInput(text, view.value.query);
  const bounds = boundsOf(view.value.range, nowNs());
  return await translate(input, async (name) => {
    const query = selectorOf(input.logql)!;
    if (!(await labelNames({ ...bounds, query }, signal)).includes(name)) return false;
    const lacking = `{${name}="", ${query.slice(1)}`;
    return (await labelNames({ ...bounds, query: lacking }, signal)).length === 0;
  });
}

export function switchLive(): void {
  if (isSeveral()) say("Live follows one tenant: choose one");
  else if (!givesLines(splitInput(draft.value).logql))
    say("Live needs a log query, not a metric query");
  else void run({ live: !isLive.value });
}

export function filterFor(field: Field, options: { without?: boolean } = {}): void {
  setQuery(withFilter(view.value.query, field, options));
}

/** Through the field itself, so that the browser's own undo takes it back. On a phone that would open the keyboard. */
export function setQuery(text: string): void {
  const field = document.querySelector<HTMLTextAreaElement>("#query");
  const focused = document.activeElement as HTMLElement | null;
  if (field !== null && text !== field.value && !matchMedia("(pointer: coarse)").matches) {
    field.focus({ preventScroll: true });
    field.select();
    if (document.activeElement === field) document.execCommand("insertText", false, text);
    field.blur();
    focused?.focus({ preventScroll: true });
  }
  draft.value = text;
  void run();
}

export function addStage(stage: string): void {
  setQuery(withStage(view.value.query, stage));
}

export function switchColumn(name: string): void {
  const { columns } = view.value;
  const others = columns.filter((each) => each.name !== name);
  const isNew = others.length === columns.length;
  show(
    { columns: isNew ? [...columns, { name, width: COLUMN_WIDTH }] : others },
    { replace: true },
  );
  say(`column ${name} ${isNew ? "added" : "removed"}`);
}

export function setRange(range: TimeRange, zooms: readonly TimeRange[] = []): void {
  zoomedFrom.value = zooms;
  show({ range });
  if (view.value.screen === "search") void run({ live: false });
}

export function zoom(bounds: Bounds): void {
  setRange(range(bounds), [...zoomedFrom.value, view.value.range]);
}

export function zoomBack(): void {
  const before = zoomedFrom.value.at(-1);
  if (before !== undefined) setRange(before, zoomedFrom.value.slice(0, -1));
}

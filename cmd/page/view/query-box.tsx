/** Where a query is written: a text field of the browser's, behind it the same text in colours, below it what could come next. */
import { computed, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import type { Offers } from "../state/offers.ts";
import { isPlain, splitInput } from "../state/plain-search.ts";
import { checkQuery } from "../state/query-colours.ts";
import { draft, run } from "../state/steps.ts";
import { view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { loadRest } from "./later.tsx";

/** Undefined unless the input starts with LogQL. Words after that are not coloured. */
export const checked = computed(() => {
  const { value: text } = draft;
  const { logql, words } = splitInput(text, view.value.query);
  if (!text.trimStart().startsWith(logql)) return undefined;
  const end = words ? text.lastIndexOf(words) : text.length;
  const { pieces, problem } = checkQuery(text.slice(0, end));
  return { problem, words, pieces: [...pieces, { text: text.slice(end), kind: "plain" }] };
});

export function QueryBox() {
  const field = useRef<HTMLTextAreaElement>(null);
  const offers = useSignal<Offers | undefined>(undefined);
  const chosen = useSignal(-1);
  /** Counted up by whatever makes offers that are on their way too late. */
  const turn = useRef(0);
  const items = offers.value?.items ?? [];

  const close = () => {
    turn.current++;
    offers.value = undefined;
    chosen.value = -1;
  };
  const offer = async () => {
    close();
    const own = turn.current;
    const { value, selectionStart } = field.current!;
    const found = await (await loadRest())?.offersAt(value, selectionStart);
    if (own === turn.current) offers.value = found;
  };
  const take = (index: number) => {
    const { from, to } = offers.value!;
    field.current!.setSelectionRange(from, to);
    document.execCommand("insertText", false, items[index]!.text);
    close();
  };
  /** False leaves the key to the browser. */
  const onKey = ({ key, shiftKey, ctrlKey }: KeyboardEvent): boolean => {
    const step = key === "ArrowDown" ? 1 : key === "ArrowUp" ? -1 : 0;
    const isTab = key === "Tab" && !shiftKey && items.length > 0;
    if (chosen.value >= 0 && (isTab || key === "Enter")) take(chosen.value);
    else if (isTab && offers.value?.begun) take(0);
    else if (step !== 0 && items.length > 0) {
      chosen.value = (Math.max(chosen.value + step, -1) + items.length) % items.length;
      document.getElementById(`offer-${chosen.value}`)?.scrollIntoView({ block: "nearest" });
    } else if (step < 0 && draft.value === "") draft.value = view.value.query;
    else if (key === " " && ctrlKey) void offer();
    else if (key === "Escape" && items.length > 0) close();
    else if (key === "Enter" && !shiftKey) {
      close();
      void run();
    } else {
      if (/^(Arrow|Home|End)/.test(key)) close();
      return false;
    }
    return true;
  };
  return (
    <div class="query">
      <pre aria-hidden="true">
        {checked.value?.pieces.map(({ text, kind }, index) => (
          <span key={index} class={`q-${kind}`}>
            {text}
          </span>
        )) ?? draft.value}{" "}
      </pre>
      <textarea
        ref={field}
        id="query"
        rows={1}
        spellcheck={false}
        autocapitalize="off"
        autocomplete="off"
        enterkeyhint="search"
        {...({ role: "combobox", "aria-expanded": items.length > 0 } as object)}
        aria-label="Query"
        aria-autocomplete="list"
        aria-controls="offers"
        aria-describedby={view.value.screen === "search" ? "query-hint" : undefined}
        aria-invalid={Boolean(checked.value?.problem)}
        aria-activedescendant={chosen.value < 0 ? undefined : `offer-${chosen.value}`}
        placeholder="Search: words, status>=500, LogQL"
        value={draft.value}
        onInput={({ currentTarget: { value }, data }) => {
          draft.value = value;
          if (
            isPlain(value) ||
            (data?.length ?? 0) > 1 ||
            (/["}\])]$/.test(data ?? "") && !checked.value?.problem)
          )
            close();
          else void offer();
        }}
        onKeyDown={(event) => !event.isComposing && onKey(event) && event.preventDefault()}
        onBlur={close}
        onClick={close}
      />
      <div
        id="offers"
        class="panel"
        role="listbox"
        aria-label="Could come next"
        tabIndex={-1}
        hidden={items.length === 0}
        onMouseDown={(event) => event.preventDefault()}
      >
        {items.map(({ text, kind }, index) => (
          <div
            key={index}
            id={`offer-${index}`}
            role="option"
            aria-selected={index === chosen.value}
            onClick={() => take(index)}
          >
            <code>{shownShort(text, 80)}</code> <small>{kind}</small>
          </div>
        ))}
      </div>
    </div>
  );
}

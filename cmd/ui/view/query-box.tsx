/**
 * The query editor: a native textarea over a highlighted copy of its text, with a suggestion list.
 */
import { computed, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { draft, runSearch } from "../state/actions.ts";
import { isPlainSearch, splitInput } from "../state/plain-search.ts";
import { checkQuery } from "../state/query-syntax.ts";
import type { Suggestions } from "../state/suggestions.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { loadLazyChunk } from "./lazy.tsx";

/**
 * The syntax highlighting and error of the text being typed, or undefined if it does not start with
 * LogQL. Plain search terms after the LogQL are not highlighted.
 */
export const draftCheck = computed(() => {
  const { value: text } = draft;
  const { logql, words } = splitInput(text, view.value.query);
  if (!text.trimStart().startsWith(logql)) return undefined;
  const end = words ? text.lastIndexOf(words) : text.length;
  const { pieces, problem } = checkQuery(text.slice(0, end));
  return { problem, words, pieces: [...pieces, { text: text.slice(end), kind: "plain" }] };
});

export function QueryBox() {
  const field = useRef<HTMLTextAreaElement>(null);
  const suggestions = useSignal<Suggestions | undefined>(undefined);
  const selected = useSignal(-1);
  /** Incremented to invalidate suggestions that are still loading. */
  const generation = useRef(0);
  const items = suggestions.value?.items ?? [];

  const close = () => {
    generation.current++;
    suggestions.value = undefined;
    selected.value = -1;
  };
  const suggest = async () => {
    close();
    const startedGeneration = generation.current;
    const { value, selectionStart } = field.current!;
    const found = await (await loadLazyChunk())?.getSuggestions(value, selectionStart);
    if (startedGeneration === generation.current) suggestions.value = found;
  };
  const accept = (index: number) => {
    const { from, to } = suggestions.value!;
    field.current!.setSelectionRange(from, to);
    document.execCommand("insertText", false, items[index]!.text);
    close();
  };
  /** Returns false to leave the key to the browser. */
  const onKey = ({ key, shiftKey, ctrlKey }: KeyboardEvent): boolean => {
    const step = key === "ArrowDown" ? 1 : key === "ArrowUp" ? -1 : 0;
    const isTab = key === "Tab" && !shiftKey && items.length > 0;
    if (selected.value >= 0 && (isTab || key === "Enter")) accept(selected.value);
    else if (isTab && suggestions.value?.typedPrefix) accept(0);
    else if (step !== 0 && items.length > 0) {
      selected.value = (Math.max(selected.value + step, -1) + items.length) % items.length;
      document.getElementById(`suggestion-${selected.value}`)?.scrollIntoView({ block: "nearest" });
    } else if (step < 0 && draft.value === "") draft.value = view.value.query;
    else if (key === " " && ctrlKey) void suggest();
    else if (key === "Escape" && items.length > 0) close();
    else if (key === "Enter" && !shiftKey) {
      close();
      void runSearch();
    } else {
      if (/^(Arrow|Home|End)/.test(key)) close();
      return false;
    }
    return true;
  };
  return (
    <div class="query">
      <pre aria-hidden="true">
        {draftCheck.value?.pieces.map(({ text, kind }, index) => (
          <span key={index} class={`syntax-${kind}`}>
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
        aria-controls="suggestions"
        aria-describedby={view.value.screen === "search" ? "query-hint" : undefined}
        aria-invalid={Boolean(draftCheck.value?.problem)}
        aria-activedescendant={selected.value < 0 ? undefined : `suggestion-${selected.value}`}
        placeholder="Search: words, status>=500, LogQL"
        value={draft.value}
        onInput={({ currentTarget: { value }, data }) => {
          draft.value = value;
          if (
            isPlainSearch(value) ||
            (data?.length ?? 0) > 1 ||
            (/["}\])]$/.test(data ?? "") && !draftCheck.value?.problem)
          )
            close();
          else void suggest();
        }}
        onKeyDown={(event) => !event.isComposing && onKey(event) && event.preventDefault()}
        onBlur={close}
        onClick={close}
      />
      <div
        id="suggestions"
        class="panel"
        role="listbox"
        aria-label="Suggestions"
        tabIndex={-1}
        hidden={items.length === 0}
        onMouseDown={(event) => event.preventDefault()}
      >
        {items.map(({ text, kind }, index) => (
          <div
            key={index}
            id={`suggestion-${index}`}
            role="option"
            aria-selected={index === selected.value}
            onClick={() => accept(index)}
          >
            <code>{abbreviate(text, 80)}</code> <small>{kind}</small>
          </div>
        ))}
      </div>
    </div>
  );
}

/**
 * The query editor: a native textarea over a highlighted copy of its text, with a suggestion list.
 */

import { computed, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { splitInput } from "../../../core/logql/search/input.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { draftQuery, runSearch } from "../state/actions.ts";
import { reportLoadFailure } from "../state/notice.ts";
import { checkQuery, type HighlightSpan } from "../state/query-syntax.ts";
import { findTermsError } from "../state/search-terms.ts";
import type { Suggestions } from "../state/suggestions.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";

const ARROW_STEPS: Readonly<Record<string, number>> = { ArrowDown: 1, ArrowUp: -1 };

/**
 * Captures the syntax among search terms: a quoted phrase, OR, AND, NOT, or a comparison operator
 * after a field name.
 */
const TERM_SYNTAX =
  /("(?:[^"\\]|\\.)*"|(?<![^\s(])(?:OR|AND|NOT)(?=[\s(])|(?<=\w)(?:[!<>=]=|[=!]~|=|[<>](?=\d)))/;

/** The syntax highlighting and the error of the text being typed. */
export const parsedDraft = computed(() => {
  const { value: text } = draftQuery;
  const { logql, words } = splitInput(text, view.value.query);
  const wordsStart = text.lastIndexOf(words);
  const typedLogql = text.slice(0, wordsStart);
  // Stages can only be checked after a selector, which the user may have left out.
  const implied = typedLogql.trim() === logql.trim() ? "" : ALL_STREAMS;
  const { pieces, errorText } = checkQuery(implied + typedLogql);
  return {
    words,
    logql,
    errorText: errorText || findTermsError(words),
    pieces: [
      // The implied selector is not in the text box, so its pieces are skipped.
      ...pieces.slice(checkQuery(implied).pieces.length),
      ...highlightTerms(text.slice(wordsStart)),
    ],
  };
});

function highlightTerms(words: string): HighlightSpan[] {
  return words.split(TERM_SYNTAX).map((text, index) => {
    // split() alternates between plain text and the captured syntax.
    if (index % 2 === 0) return { text, kind: "plain" };
    return { text, kind: text.startsWith('"') ? "string" : "word" };
  });
}

export function QueryBox() {
  const field = useRef<HTMLTextAreaElement>(null);
  const suggestions = useSignal<Suggestions | undefined>(undefined);
  // The index of the highlighted suggestion, or -1 for none.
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
    const completion = await import("../state/suggestions.ts").catch(reportLoadFailure);
    const found = await completion?.getSuggestions(value, selectionStart);
    if (startedGeneration === generation.current) suggestions.value = found;
  };
  const accept = (index: number) => {
    const { from, to } = suggestions.value!;
    field.current!.setSelectionRange(from, to);
    // Unlike setting the value, this keeps the browser's undo history.
    document.execCommand("insertText", false, items[index]!.text);
    close();
  };
  /** Returns false to leave the key to the browser. */
  const onKey = ({ key, shiftKey, ctrlKey }: KeyboardEvent): boolean => {
    const step = ARROW_STEPS[key] ?? 0;
    const isTab = key === "Tab" && !shiftKey && items.length > 0;
    if (selected.value >= 0 && (isTab || key === "Enter")) accept(selected.value);
    else if (isTab && suggestions.value?.typedPrefix) accept(0);
    else if (step !== 0 && items.length > 0) {
      // The selection wraps around. With nothing selected, ArrowUp goes to the last item.
      selected.value = (Math.max(selected.value + step, -1) + items.length) % items.length;
      document.getElementById(`suggestion-${selected.value}`)?.scrollIntoView({ block: "nearest" });
    } else if (step < 0 && draftQuery.value === "") draftQuery.value = view.value.query;
    else if (key === " " && ctrlKey) void suggest();
    else if (key === "Escape" && items.length > 0) close();
    else if (key === "Enter" && !shiftKey) {
      close();
      void runSearch();
    } else {
      // These keys move the caret away from the word being completed.
      if (/^(Arrow|Home|End)/.test(key)) close();
      return false;
    }
    return true;
  };
  return (
    <div class="query">
      <div class="query-text">
        <pre aria-hidden="true">
          {parsedDraft.value.pieces.map(({ text, kind }, index) => (
            <span key={index} class={`syntax-${kind}`}>
              {text}
            </span>
          ))}{" "}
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
          aria-invalid={Boolean(parsedDraft.value.errorText)}
          aria-activedescendant={selected.value < 0 ? undefined : `suggestion-${selected.value}`}
          placeholder="Words, field=value or LogQL"
          value={draftQuery.value}
          onInput={({ currentTarget: { value }, data }) => {
            draftQuery.value = value;
            const isPasted = (data?.length ?? 0) > 1;
            const completesQuery = /["}\])]$/.test(data ?? "") && !parsedDraft.value.errorText;
            if (value === "" || isPasted || completesQuery) close();
            else void suggest();
          }}
          onKeyDown={(event) => {
            if (!event.isComposing && onKey(event)) event.preventDefault();
          }}
          onBlur={close}
          onClick={close}
        />
      </div>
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

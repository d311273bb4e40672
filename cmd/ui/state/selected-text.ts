/** The text that the user has selected within one log line. */
import { signal } from "@preact/signals";
import { rows } from "./rows.ts";
import { activeSearch } from "./search.ts";

export const selectedText = signal("");

activeSearch.subscribe(() => (selectedText.value = ""));

document.addEventListener("selectionchange", () => {
  const selection = getSelection();
  const text = String(selection).trim();
  const row = selection?.anchorNode?.parentElement?.closest("#lines .line");
  const line = row && rows.value[Number(row.ariaRowIndex) - 1];
  // The displayed text can differ from the stored line, for example through escaping. Ignore such a
  // selection, because a filter on it would match nothing.
  selectedText.value = line?.text.includes(text) ? text : "";
});

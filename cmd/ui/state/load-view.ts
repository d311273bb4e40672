/**
 * Makes the web UI show what its URL describes: the screen, the search, and any linked log line.
 * This runs at startup, after the browser's Back and Forward buttons, and after signing in.
 */

import {
  draftQuery,
  draftRange,
  hasTypedText,
  moveDraftToHistory,
  runSearch,
  zoomHistory,
} from "./actions.ts";
import { errorMessage } from "./api.ts";
import { needsSignIn } from "./credentials.ts";
import { closeDialog, showContextAt } from "./dialog.ts";
import { parseLineRef } from "./line-ref.ts";
import { extractSelector } from "./query-edit.ts";
import { goToRow, linkedLine, rows } from "./rows.ts";
import { activeSearch, failSearch, resetSearch, searchPhase } from "./search.ts";
import { loadSession } from "./session.ts";
import type { View } from "./url-fragment.ts";
import { view } from "./view.ts";

/** `previous` is the view that the user has just left, if any. */
export async function loadView(previous?: View): Promise<void> {
  const { line } = view.value;
  closeDialog();
  const signal = resetSearch();
  updateDrafts(previous);
  // After Back, only the ranges from which the user had zoomed to this one are wider.
  const { from, to } = view.value.range;
  const depth = zoomHistory.value.findIndex((range) => range.from === from && range.to === to);
  zoomHistory.value = zoomHistory.value.slice(0, Math.max(0, depth));
  try {
    await loadSession();
  } catch (error) {
    return failSearch(errorMessage(error));
  }
  needsSignIn.value = "";
  if (signal.aborted || view.value.screen !== "search") return;
  await runSearch({ fromUrl: true });
  // Reveal the line that the URL links to, unless the link changed or the search did not finish.
  const ref = parseLineRef(view.value.line);
  if (ref === undefined || line !== view.value.line || searchPhase.value !== "ready") return;
  const row = linkedLine.value === undefined ? -1 : rows.value.indexOf(linkedLine.value);
  if (row >= 0) goToRow(row);
  // The results no longer include the line, so show it in the context dialog.
  else showContextAt(ref, extractSelector(activeSearch.value!.query) ?? "");
}

/** Text that was typed and not run stays in its box, unless the address brings another value. */
function updateDrafts(previous: View | undefined): void {
  const { screen, query, range } = view.value;
  if (previous?.range.from !== range.from || previous.range.to !== range.to)
    draftRange.value = undefined;
  if (previous && hasTypedText(previous)) {
    if (previous.query === query) return;
    moveDraftToHistory();
  }
  draftQuery.value = screen === "overview" ? "" : query;
}

/** Shows what the address says: at first, after Back, after sign-in. */
import { problemOf } from "./api.ts";
import { needsSignIn } from "./credentials.ts";
import { closeDialog, showPlace } from "./dialog.ts";
import { readPlace } from "./line-place.ts";
import { selectorOf } from "./query-edit.ts";
import { go, markedLine, rows } from "./rows.ts";
import { fail, forget, phase } from "./search.ts";
import { loadSession } from "./session.ts";
import { draft, run } from "./steps.ts";
import { view } from "./view.ts";

export async function start(): Promise<void> {
  const { query, line } = view.value;
  closeDialog();
  const signal = forget();
  draft.value = view.value.screen === "overview" ? "" : query;
  try {
    await loadSession();
  } catch (error) {
    return fail(problemOf(error));
  }
  needsSignIn.value = "";
  if (signal.aborted || view.value.screen !== "search") return;
  await run({ ofAddress: true });
  const place = readPlace(view.value.line);
  if (place === undefined || line !== view.value.line || phase.value !== "ready") return;
  const row = markedLine.value === undefined ? -1 : rows.value.indexOf(markedLine.value);
  if (row >= 0) go(row);
  // The query may have other lines now; the line itself is still there.
  else showPlace(place, selectorOf(query) ?? "");
}

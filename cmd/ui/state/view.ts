/**
 * Holds what the web UI currently shows (the screen, query, time range and display options) and
 * keeps it in sync with the URL, so that links and the browser's Back button work.
 */
import { computed, signal } from "@preact/signals";
import { formatFragment, parseFragment, type View } from "./url-fragment.ts";

export const view = signal<View>(parseFragment(location.hash));
export const screen = computed(() => view.value.screen);
export const windowWidth = signal(innerWidth);
addEventListener("resize", () => (windowWidth.value = innerWidth));

/**
 * Applies a change to the view and the URL. With `replace`, no entry is added to the browser
 * history.
 */
export function updateView(change: Partial<View>, { replace = false } = {}): void {
  view.value = { ...view.value, ...change };
  const hash = formatFragment(view.value);
  if (hash === location.hash) return;
  if (replace) history.replaceState(history.state, "", hash);
  else history.pushState({ followsView: true }, "", hash);
}

/** Goes back to the previous view, but never to another site. */
export function undoViewChange(): void {
  if (history.state?.followsView) history.back();
}

/** Whether a dialog has a longer text that leaving the view would discard. */
export const hasUnsavedText = signal(false);
addEventListener("beforeunload", (event) => hasUnsavedText.value && event.preventDefault());

/** Returns whether the view may be left, after asking the user if that would discard text. */
export function mayDiscardText(): boolean {
  return !hasUnsavedText.value || confirm("Discard your changes?");
}

/** Calls back when the user navigates the history or edits the URL. */
export function onUrlChange(listener: (previous: View) => void): void {
  const sync = () => {
    const previous = view.value;
    if (formatFragment(previous) === location.hash) return;
    if (!mayDiscardText()) return updateView({});
    view.value = parseFragment(location.hash);
    // One navigation can fire both `popstate` and `hashchange`. Normalize the URL, so that the
    // second event sees no change.
    updateView({}, { replace: true });
    listener(previous);
  };
  addEventListener("popstate", sync);
  addEventListener("hashchange", sync);
}

/** Returns a link to the current view with the given changes. */
export function viewUrl(change: Partial<View>): string {
  const { origin, pathname } = location;
  return `${origin}${pathname}${formatFragment({ ...view.value, ...change })}`;
}

export function searchUrl(query: string, range = view.value.range): string {
  return viewUrl({ screen: "search", query, range, line: "", by: "", chart: "" });
}

/** Returns the base URL of the API as this browser reaches it. */
export function serverUrl(): string {
  return new URL(".", location.origin + location.pathname).href.slice(0, -1);
}

/** What is shown now. The address follows it, and it follows the address. */
import { computed, signal } from "@preact/signals";
import { printAddress, readAddress, type View } from "./address.ts";

export const view = signal<View>(readAddress(location.hash));
export const screen = computed(() => view.value.screen);
export const windowWidth = signal(innerWidth);
addEventListener("resize", () => (windowWidth.value = innerWidth));

/** Changes what is shown. `replace` leaves no step for the browser's Back. */
export function show(change: Partial<View>, { replace = false } = {}): void {
  view.value = { ...view.value, ...change };
  const hash = printAddress(view.value);
  if (hash === location.hash) return;
  if (replace) history.replaceState(null, "", hash);
  else history.pushState(null, "", hash);
}

/** Calls when somebody went back, forth, or typed an address. */
export function onAddress(changed: () => void): void {
  const follow = () => {
    if (printAddress(view.value) === location.hash) return;
    view.value = readAddress(location.hash);
    // Written our way, so that the second of the two events finds nothing new.
    show({}, { replace: true });
    changed();
  };
  addEventListener("popstate", follow);
  addEventListener("hashchange", follow);
}

/** A link to the page as it is, with changes. */
export function addressOf(change: Partial<View>): string {
  const { origin, pathname } = location;
  return `${origin}${pathname}${printAddress({ ...view.value, ...change })}`;
}

export function searchAddress(query: string, range = view.value.range): string {
  return addressOf({ screen: "search", query, range, line: "", by: "" });
}

/** Where the API begins, as this browser reaches it. */
export function serverUrl(): string {
  return new URL(".", location.origin + location.pathname).href.slice(0, -1);
}

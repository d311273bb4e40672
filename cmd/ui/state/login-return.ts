/**
 * Carries the current view through single sign-on in the tab's storage. In the login's URL, the
 * search would reach the access logs of proxies.
 */
import { parseFragment } from "./url-fragment.ts";
import { updateView } from "./view.ts";

const KEY = "lokits.return";

export function saveViewForLogin(): void {
  try {
    sessionStorage.setItem(KEY, location.hash);
  } catch {
    // Without storage, the login ends on the first screen.
  }
}

export function restoreViewAfterLogin(): void {
  try {
    const fragment = sessionStorage.getItem(KEY);
    sessionStorage.removeItem(KEY);
    if (fragment && location.hash === "") updateView(parseFragment(fragment), { replace: true });
  } catch {
    // Without storage, nothing was saved.
  }
}

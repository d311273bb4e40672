/**
 * Carries the current view through single sign-on in the tab's storage. In the login's URL, the
 * search would reach the access logs of proxies.
 */
import { readStored, writeStored } from "./browser-storage.ts";
import { parseFragment } from "./url-fragment.ts";
import { updateView } from "./view.ts";

const KEY = "lokits.return";

export function saveViewForLogin(): void {
  writeStored("sessionStorage", KEY, location.hash);
}

export function restoreViewAfterLogin(): void {
  const fragment = readStored("sessionStorage", KEY);
  writeStored("sessionStorage", KEY, "");
  if (fragment && location.hash === "") updateView(parseFragment(fragment), { replace: true });
}

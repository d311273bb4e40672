/**
 * The user's credentials. They are kept in this tab's memory. If the user stays signed in, they are
 * also kept in its sessionStorage and passed to new tabs, so they last until every tab is closed.
 */
import { signal } from "@preact/signals";
import { readStored, writeStored } from "./browser-storage.ts";

const KEY = "lokits.authorization";
/** The key from the link that `serve --collect` prints. Unlike a cookie, it stays with this port. */
const LINK_KEY = "lokits.link";

/** The value of the `Authorization` header, or "" if the user is not signed in. */
export const credentials = signal(readStored("sessionStorage", KEY) || loadLinkKey());
/** What the server requires before it serves requests: credentials, a tenant, or nothing (""). */
export const needsSignIn = signal<"" | "credentials" | "tenant">("");
/** Whether the last 401 response said that the server has an OpenID Connect provider. */
export const offersSingleSignOn = signal(false);
/** Whether the last 401 response offered passwords, and not only tokens. */
export const acceptsPasswords = signal(true);
/** The `Retry-After` of the last 429 response. */
export const retryAfterSeconds = signal(0);

type TabMessage = { kind: "request" | "sign-out" } | { kind: "credentials"; header: string };

/** The name includes the path, because one origin may have several servers under path prefixes. */
const otherTabs = new BroadcastChannel(`${KEY} ${location.pathname}`);

export function sendToOtherTabs(message: TabMessage): void {
  otherTabs.postMessage(message);
}

/**
 * Shares sign-in and sign-out with the other tabs. `onSignIn` is called when one of them has
 * answered this tab's request for credentials.
 */
export function listenToOtherTabs(onSignIn: () => void): void {
  otherTabs.onmessage = ({ data: message }: MessageEvent<TabMessage>) => {
    if (message.kind === "request") {
      const header = readStored("sessionStorage", KEY);
      if (header !== "") sendToOtherTabs({ kind: "credentials", header });
    } else if (message.kind === "credentials") {
      if (credentials.value !== "" || needsSignIn.value !== "credentials") return;
      storeCredentials(message.header, { staysSignedIn: true });
      onSignIn();
    } else {
      // Another tab has signed out.
      storeCredentials("", { staysSignedIn: false });
      location.replace(location.pathname);
    }
  };
}

export function basicAuthHeader(name: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`;
}

export function storeCredentials(
  header: string,
  { staysSignedIn }: { staysSignedIn: boolean },
): void {
  credentials.value = header;
  forgetLinkKey();
  writeStored("sessionStorage", KEY, staysSignedIn ? header : "");
}

function loadLinkKey(): string {
  const linked = /^#key=(\w+)$/.exec(location.hash)?.[1];
  if (linked) {
    history.replaceState(null, "", location.pathname);
    writeStored("localStorage", LINK_KEY, linked);
  }
  const key = linked ?? readStored("localStorage", LINK_KEY);
  return key && `Bearer ${key}`;
}

export function forgetLinkKey(): void {
  writeStored("localStorage", LINK_KEY, "");
}

/** Signals that persist in localStorage, and follow what other tabs store there. */
import { computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { readStored, writeStored } from "./browser-storage.ts";
import { session } from "./session.ts";

/** Counts the writes of all tabs, so that signals derived from the storage are computed again. */
const revision = signal(0);
addEventListener("storage", () => revision.value++);

export interface UserEntries {
  readonly entries: ReadonlySignal<URLSearchParams>;
  /** `change` gets the entries as they are stored now, because another tab may have changed them. */
  update(change: (entries: URLSearchParams) => void): void;
}

/**
 * Returns a list that belongs to the user who is signed in. It is form-encoded because, unlike JSON,
 * parsing that never throws.
 */
export function userEntries(name: string): UserEntries {
  const key = computed(() => {
    if (session.value === undefined) return undefined;
    const { kind, name: user } = session.value;
    // One origin may have several servers under path prefixes, each with its own users.
    return kind === undefined ? name : `${name} ${JSON.stringify([location.pathname, kind, user])}`;
  });
  const load = () => new URLSearchParams(key.value === undefined ? "" : read(key.value));
  return {
    entries: computed(load),
    update(change) {
      const entries = load();
      change(entries);
      if (key.value !== undefined) write(key.value, String(entries));
    },
  };
}

/** Returns a preference of this browser. Open tabs keep their own value. */
export function persistedString(name: string, initial: string): Signal<string> {
  const stored = signal(read(name) || initial);
  effect(() => write(name, stored.value === initial ? "" : stored.value));
  return stored;
}

export function persistedBoolean(name: string, initial: boolean): Signal<boolean> {
  const stored = persistedString(name, String(initial));
  const isOn = signal(stored.value === "true");
  effect(() => {
    stored.value = String(isOn.value);
  });
  return isOn;
}

function read(name: string): string {
  void revision.value;
  return readStored("localStorage", `lokits.${name}`);
}

function write(name: string, value: string): void {
  writeStored("localStorage", `lokits.${name}`, value);
  revision.value = revision.peek() + 1;
}

/** Signals that persist in localStorage. */
import { effect, type Signal, signal } from "@preact/signals";

/**
 * Returns a persisted string. If storage is unavailable, the value lasts until the page is closed.
 */
export function persistedString(name: string, initial: string): Signal<string> {
  const key = `lokits.${name}`;
  const stored = signal(read(key) ?? initial);
  effect(() => {
    const { value } = stored;
    try {
      if (value === initial) localStorage.removeItem(key);
      else localStorage.setItem(key, value);
    } catch {
      // Storage can fail in a private window or on a full disk.
    }
  });
  return stored;
}

function read(key: string): string | undefined {
  try {
    return localStorage.getItem(key) ?? undefined;
  } catch {
    return undefined;
  }
}

export function persistedBoolean(name: string, initial: boolean): Signal<boolean> {
  const stored = persistedString(name, String(initial));
  const isOn = signal(stored.value === "true");
  effect(() => {
    stored.value = String(isOn.value);
  });
  return isOn;
}

/** Reads and writes the browser's storage, which throws if it is full or disabled. */
type Area = "localStorage" | "sessionStorage";

/** Values that could not be stored, as in a private window. They last until the page is closed. */
const unstored = new Map<string, string>();

/** Returns "" for a missing key. */
export function readStored(area: Area, key: string): string {
  try {
    return unstored.get(key) ?? window[area].getItem(key) ?? "";
  } catch {
    return "";
  }
}

/** An empty value removes the key. */
export function writeStored(area: Area, key: string, value: string): void {
  try {
    if (value === "") window[area].removeItem(key);
    else window[area].setItem(key, value);
    unstored.delete(key);
  } catch {
    unstored.set(key, value);
  }
}

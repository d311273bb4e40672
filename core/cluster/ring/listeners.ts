/** A registry of change listeners by key. */
export class Listeners {
  readonly #byKey = new Map<string, Set<{ readonly changed: () => void }>>();

  /** Returns an unsubscribe function. The same function may be added twice. */
  add(key: string, changed: () => void): () => void {
    const listener = { changed };
    const listeners = this.#byKey.get(key) ?? new Set();
    this.#byKey.set(key, listeners.add(listener));
    return () => {
      listeners.delete(listener);
    };
  }

  notify(key: string): void {
    for (const { changed } of [...(this.#byKey.get(key) ?? [])]) changed();
  }
}

/**
 * Remembers which lines have been emitted, so that the next read can skip them when it resumes at
 * the same timestamp. Occurrences are counted because a log may contain identical lines: a line
 * that was emitted twice is skipped twice.
 */
export class EmittedLines {
  readonly #counts = new Map<string, number>();

  add(key: string): void {
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
  }

  /** Removes one occurrence of the key, and returns whether there was one. */
  consume(key: string): boolean {
    const count = this.#counts.get(key);
    if (count === undefined) return false;
    if (count === 1) this.#counts.delete(key);
    else this.#counts.set(key, count - 1);
    return true;
  }

  clear(): void {
    this.#counts.clear();
  }
}

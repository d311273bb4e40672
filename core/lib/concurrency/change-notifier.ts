/** A condition variable: waiters recheck their condition after each notification. */
export class ChangeNotifier {
  readonly #waiters = new Set<() => void>();

  /** Resolves at the next change, or when the signal is aborted. */
  next(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        this.#waiters.delete(done);
        signal?.removeEventListener("abort", done);
        resolve();
      };
      this.#waiters.add(done);
      signal?.addEventListener("abort", done);
      if (signal?.aborted) done();
    });
  }

  notify(): void {
    for (const wake of this.#waiters) wake();
  }
}

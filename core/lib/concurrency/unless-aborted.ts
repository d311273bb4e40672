/**
 * Resolves to the promise's value, or to undefined if the signal aborts first.
 *
 * `Promise.race` against a long-lived abort promise would leak, because that promise retains the
 * result of every race. A stream that stays open for weeks would keep all its messages.
 */
export function unlessAborted<T>(signal: AbortSignal, promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const onAbort = () => resolve(undefined);
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort);
    const withCleanup =
      <V>(settle: (value: V) => void) =>
      (value: V) => {
        signal.removeEventListener("abort", onAbort);
        settle(value);
      };
    promise.then(withCleanup(resolve), withCleanup(reject));
  });
}

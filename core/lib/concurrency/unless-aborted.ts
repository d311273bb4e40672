/**
 * Resolves to the promise's value, or to undefined if the signal aborts first. `Promise.race` with
 * a long-lived promise would retain every value, such as all messages of a stream that stays open
 * for weeks.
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

/**
 * The value of a promise, or undefined when the signal comes first. `Promise.race` with one that stays open would keep every
 * value until that ends: on a stream that lives for weeks, every message.
 */
export function unlessAborted<T>(signal: AbortSignal, promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const stop = () => resolve(undefined);
    if (signal.aborted) stop();
    else signal.addEventListener("abort", stop);
    const over =
      <V>(settle: (value: V) => void) =>
      (value: V) => {
        signal.removeEventListener("abort", stop);
        settle(value);
      };
    promise.then(over(resolve), over(reject));
  });
}

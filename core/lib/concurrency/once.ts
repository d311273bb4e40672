/** Returns a function that loads on its first call. All calls share that result, even a failure. */
export function once<T>(load: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= load());
}

/** Like `once`, but after a failure the next call loads again. */
export function onceSuccessful<T>(load: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () =>
    (result ??= load().catch((error) => {
      result = undefined;
      throw error;
    }));
}

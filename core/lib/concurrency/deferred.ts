/**
 * Creates a promise together with its resolve and reject functions. It replaces
 * `Promise.withResolvers`, which Node 20 lacks.
 */
export function deferred<T>() {
  let resolve!: (value: T) => void;
  let reject!: (reason: unknown) => void;
  const promise = new Promise<T>((onValue, onError) => {
    resolve = onValue;
    reject = onError;
  });
  return { promise, resolve, reject };
}

/**
 * Runs an async function over a list and yields the results in order, starting up to `lookahead`
 * later items early. A failure is thrown when its item is reached.
 */
export async function* mapWithLookahead<T, R>(
  items: readonly T[],
  lookahead: number,
  start: (item: T) => Promise<R>,
): AsyncGenerator<readonly [T, R]> {
  const started: Promise<R>[] = [];
  let next = 0;
  for (const item of items) {
    for (; next < items.length && started.length <= lookahead; next++) {
      const work = start(items[next]!);
      // Prevent an unhandled rejection before the item is reached.
      work.catch(() => {});
      started.push(work);
    }
    yield [item, await started.shift()!];
  }
}

/** Runs an async function over a stream of items, limiting the items and bytes in flight. */

export interface ForEachOptions<T> {
  /** The maximum number of items in flight. */
  readonly concurrency: number;
  /** The limit on the total size of the items in flight. A single item may exceed it. */
  readonly maxBytes?: number;
  sizeOf?(item: T): number;
  /** After an abort no more items start, and running ones are awaited. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called for each item in order, once it and all earlier items are done, so it can record a
   * checkpoint.
   */
  onCompleted?(item: T): void;
}

/**
 * Returns whether all items were processed. After a failure no more items start; running ones are
 * awaited, and then the first failure is thrown.
 */
export async function forEachConcurrent<T>(
  items: AsyncIterable<T> | Iterable<T>,
  work: (item: T) => Promise<void>,
  { concurrency, maxBytes = Infinity, sizeOf = () => 0, signal, onCompleted }: ForEachOptions<T>,
): Promise<boolean> {
  const failures: unknown[] = [];
  /** The started items that have not been reported as done, in order. */
  const queue: { readonly item: T; done: boolean }[] = [];
  let activeCount = 0;
  let bytes = 0;
  let wake = () => {};

  const start = async (entry: { readonly item: T; done: boolean }): Promise<void> => {
    const size = sizeOf(entry.item);
    activeCount++;
    bytes += size;
    try {
      await work(entry.item);
      entry.done = true;
      while (queue[0]?.done) {
        const { item } = queue.shift()!;
        onCompleted?.(item);
      }
    } catch (error) {
      failures.push(error);
    }
    activeCount--;
    bytes -= size;
    wake();
  };
  const waitForAnyItem = () =>
    new Promise<void>((done) => {
      wake = done;
    });
  const isFullFor = (item: T) =>
    activeCount > 0 && (activeCount >= concurrency || bytes + sizeOf(item) > maxBytes);
  const shouldStop = () => failures.length > 0 || signal?.aborted === true;

  let isComplete = true;
  try {
    for await (const item of items) {
      while (isFullFor(item) && !shouldStop()) await waitForAnyItem();
      if (shouldStop()) {
        isComplete = false;
        break;
      }
      const entry = { item, done: false };
      queue.push(entry);
      void start(entry);
    }
  } catch (error) {
    failures.push(error);
  }
  while (activeCount > 0) await waitForAnyItem();
  if (failures.length > 0) throw failures[0];
  return isComplete;
}

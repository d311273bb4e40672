/**
 * Assigns small integers to log streams, so that queries can merge and group them with arrays
 * instead of maps. Given one list of streams per source, the functions number the distinct streams
 * in order of first appearance:
 *
 *     numbersByLabels([[web, db], [db, cache]])  returns  [[0, 1], [1, 2]]
 *
 * Building a map key for each of a hundred thousand label sets would dominate a query, so streams
 * are looked up in a process-wide table by their fingerprint, a hash of the labels. After a hash
 * collision, a source assigns a "mapped" fingerprint, which cannot be compared across sources.
 */
import type { StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { growArray } from "../bytes/copy.ts";
import { labelsKey } from "./labels.ts";
import { hasMappedFingerprint, StreamInterner } from "./stream-interner.ts";

/** There is one instance, because a stream object caches only one number. */
const INTERNER = new StreamInterner();

/** The number of most recently used label names whose values are cached. */
const MAX_NAMES = 4;
const valueCaches = new Map<string, LabelValueCache>();
let valuesGeneration = INTERNER.generation;

type StreamLists = readonly (readonly StreamId[])[];

/** Call periodically, so that the labels of ended streams do not accumulate. */
export function resetStreamNumbers(): void {
  INTERNER.reset();
  valueCaches.clear();
}

/**
 * Empties the table if it is larger than `maxBytes`, and returns its size. A running query may need
 * more, but has reserved those labels itself.
 */
export function trimStreamNumbers(maxBytes: number): number {
  if (INTERNER.bytes > maxBytes) resetStreamNumbers();
  return INTERNER.bytes;
}

/** Returns the table's copy of a stream's labels, so that sources and queries can share it. */
export function getSharedLabels(stream: StreamId): Labels {
  INTERNER.prepare(1);
  return INTERNER.labelsOf(INTERNER.intern(stream));
}

/** Numbers streams by labels alone, for independent sources whose fingerprints may differ. */
export function numbersByLabels(lists: StreamLists): Uint32Array[] {
  return numbersFromTable(lists, { allowsMapped: false }) ?? numbersByText(lists);
}

/**
 * Numbers streams by labels and fingerprint, for sources whose chunk keys include the fingerprint.
 */
export function numbersByFingerprint(lists: StreamLists): Uint32Array[] {
  return numbersFromTable(lists, { allowsMapped: true })!;
}

/** Returns the distinct streams in order of first appearance. */
export function distinctStreams(lists: StreamLists, numbering = numbersByLabels): StreamId[] {
  const streams: StreamId[] = [];
  numbering(lists).forEach((numbers, listIndex) => {
    const list = lists[listIndex]!;
    for (let index = 0; index < list.length; index++) {
      // Numbers follow the order of first appearance, so this condition means that the stream is
      // new.
      if (numbers[index] === streams.length) streams.push(list[index]!);
    }
  });
  return streams;
}

/** Returns each stream's value of a label as an index into `sets`, or -1 if the label is absent. */
export function numbersByValue(
  list: readonly { readonly stream: StreamId }[],
  name: string,
): { numbers: Int32Array; sets: readonly Labels[] } {
  INTERNER.prepare(list.length);
  const cache = getValueCache(name);
  cache.prepare(INTERNER.count + list.length);
  const numbers = new Int32Array(list.length);
  for (let index = 0; index < numbers.length; index++) {
    const { stream } = list[index]!;
    // A stream with a mapped fingerprint caches no number, so look up its value directly.
    numbers[index] =
      !stream.cachedNumber && hasMappedFingerprint(stream)
        ? cache.find(stream.labels)
        : cache.get(INTERNER.intern(stream), stream.labels);
  }
  return { numbers, sets: cache.sets };
}

function getValueCache(name: string): LabelValueCache {
  if (valuesGeneration !== INTERNER.generation) valueCaches.clear();
  valuesGeneration = INTERNER.generation;
  const cache = valueCaches.get(name) ?? new LabelValueCache(name);
  // Reinserting the name moves it to the end of the map, as the most recently used.
  valueCaches.delete(name);
  valueCaches.set(name, cache);
  for (const oldest of valueCaches.keys()) {
    if (valueCaches.size <= MAX_NAMES) break;
    valueCaches.delete(oldest);
  }
  return cache;
}

function numbersByText(lists: StreamLists): Uint32Array[] {
  const cache = new Map<string, number>();
  return lists.map((list) =>
    Uint32Array.from(list, ({ labels }) => {
      const key = labelsKey(labels);
      let number = cache.get(key);
      if (number === undefined) cache.set(key, (number = cache.size));
      return number;
    }),
  );
}

/**
 * Numbers streams through the shared table. Returns undefined if a stream has a mapped fingerprint
 * and those are not allowed.
 */
function numbersFromTable(
  lists: StreamLists,
  { allowsMapped }: { allowsMapped: boolean },
): Uint32Array[] | undefined {
  if (lists.some((list) => list.some(({ pickLabels }) => pickLabels !== undefined)))
    return numbersFromOwnTable(lists, allowsMapped);
  const size = lists.reduce((sum, list) => sum + list.length, 0);
  INTERNER.prepare(size);
  /**
   * Maps a stream's number in the shared table to its number in the result plus one. 0 means not
   * seen yet.
   */
  const localNumbers = new Uint32Array(INTERNER.count + size);
  const results: Uint32Array[] = [];
  let count = 0;
  for (const list of lists) {
    const numbers = new Uint32Array(list.length);
    for (let index = 0; index < list.length; index++) {
      const stream = list[index]!;
      const globalNumber = INTERNER.intern(stream);
      if (!allowsMapped && !stream.cachedNumber && hasMappedFingerprint(stream)) return undefined;
      if (localNumbers[globalNumber] === 0) localNumbers[globalNumber] = ++count;
      numbers[index] = localNumbers[globalNumber]! - 1;
    }
    results.push(numbers);
  }
  return results;
}

/** Streams that belong to one query would only fill the shared table, and keep their lists alive. */
function numbersFromOwnTable(lists: StreamLists, allowsMapped: boolean): Uint32Array[] | undefined {
  if (!allowsMapped && lists.some((list) => list.some(hasMappedFingerprint))) return undefined;
  const table = new StreamInterner();
  return lists.map((list) => {
    const numbers = new Uint32Array(list.length);
    for (let index = 0; index < list.length; index++)
      numbers[index] = table.findOrAdd(list[index]!);
    return numbers;
  });
}

/** The factor by which a LabelValueCache over-allocates. */
const GROWTH_FACTOR = 1.5;
/** Added to cached value numbers, which start at -1, so that 0 can mean "not cached". */
const CACHE_BIAS = 2;

/**
 * Numbers the distinct values of one label, and remembers the value's number for each stream. A
 * query such as `sum by (pod)` can then group streams without comparing strings.
 */
class LabelValueCache {
  readonly #name: string;
  /** For each stream number, the result of `find` plus CACHE_BIAS. */
  #byStream = new Uint32Array(0);
  readonly #numbers = new Map<string, number>();
  readonly #sets: Labels[] = [];

  constructor(name: string) {
    this.#name = name;
  }

  /** A one-label set for each distinct value, indexed by the value's number. */
  get sets(): readonly Labels[] {
    return this.#sets;
  }

  /** Ensures capacity for stream numbers below `count`. */
  prepare(count: number): void {
    if (count <= this.#byStream.length) return;
    this.#byStream = growArray(this.#byStream, Math.ceil(GROWTH_FACTOR * count));
  }

  /** Returns the number of the stream's value, or -1 if it has none. */
  get(stream: number, labels: Labels): number {
    this.#byStream[stream] ||= this.find(labels) + CACHE_BIAS;
    return this.#byStream[stream] - CACHE_BIAS;
  }

  /** Like `get`, for a stream without a number. */
  find(labels: Labels): number {
    const label = labels.find(([name]) => name === this.#name);
    if (label === undefined) return -1;
    let number = this.#numbers.get(label[1]);
    if (number === undefined) {
      number = this.#sets.length;
      this.#sets.push([label]);
      this.#numbers.set(label[1], number);
    }
    return number;
  }
}

/**
 * An inverted index from labels to in-memory streams, which are called items here. The "postings"
 * of a label name and value are the items that have that label.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { type CompiledMatcher, compileMatcher } from "../../lib/labels/matcher.ts";
import type { Labels } from "../../model/labels.ts";
import type { Matcher } from "../../model/matcher.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";

/**
 * The items of one label value, in insertion order. A Set would take eight times the memory, so a
 * deleted item stays in the list until that is read, or until half of it is deleted.
 */
class Postings<T> implements Iterable<T> {
  size: number;
  #items: T[];
  readonly #all: ReadonlySet<T>;

  constructor(items: T[], all: ReadonlySet<T>) {
    this.size = items.length;
    this.#items = items;
    this.#all = all;
  }

  /** An item that has the value, and may be deleted. */
  get sample(): T {
    return this.#items[0]!;
  }

  add(item: T): void {
    this.#items.push(item);
    this.size++;
  }

  noteDeleted(): void {
    if (2 * --this.size <= this.#items.length) this.#compact();
  }

  [Symbol.iterator](): Iterator<T> {
    return this.items.values();
  }

  get items(): readonly T[] {
    if (this.size < this.#items.length) this.#compact();
    return this.#items;
  }

  #compact(): void {
    this.#items = this.#items.filter((item) => this.#all.has(item));
  }
}

type Candidates<T> = Iterable<T> & { readonly size: number };

/** With this many candidates per label value, testing the values is cheaper than testing the items. */
const MIN_CANDIDATES_PER_VALUE = 4;

export class LabelIndex<T extends { readonly labels: Labels }> {
  readonly #all = new Set<T>();
  /** Postings by label name, then value. A single item stands for itself. */
  readonly #byName = new Map<string, Map<string, T | Postings<T>>>();
  /** Caches each name's sorted values until it gains or loses one. */
  readonly #sorted = new Map<string, readonly (readonly [string, Iterable<T>])[]>();

  get size(): number {
    return this.#all.size;
  }

  values(): Iterable<T> {
    return this.#all;
  }

  /** Returns equal labels that share their pairs with the items in the index, or else with `labels`. */
  intern(labels: Labels): Labels {
    const interned = labels.map((label) => {
      const [name, value] = label;
      const entry = this.#byName.get(name)?.get(value);
      const item = entry instanceof Postings ? entry.sample : entry;
      return item?.labels.find((other) => other[0] === name && other[1] === value) ?? label;
    });
    return interned.every((label, index) => label === labels[index]) ? labels : interned;
  }

  /** An item may be added only once, even if it is deleted in between. */
  add(item: T): void {
    this.#all.add(item);
    for (const [name, value] of item.labels) {
      let values = this.#byName.get(name);
      if (values === undefined) this.#byName.set(name, (values = new Map()));
      const entry = values.get(value);
      if (entry instanceof Postings) {
        entry.add(item);
        continue;
      }
      values.set(value, entry === undefined ? item : new Postings([entry, item], this.#all));
      this.#sorted.delete(name);
    }
  }

  delete(item: T): void {
    if (!this.#all.delete(item)) return;
    for (const [name, value] of item.labels) {
      const values = this.#byName.get(name);
      const entry = values?.get(value);
      if (entry instanceof Postings) entry.noteDeleted();
      if (entry instanceof Postings ? entry.size > 0 : entry !== item) continue;
      values!.delete(value);
      this.#sorted.delete(name);
      if (values!.size === 0) this.#byName.delete(name);
    }
  }

  /**
   * Returns the matching items in insertion order, for memory locality. The `=` matcher with the
   * fewest postings supplies the candidates, and the other matchers filter them. A matcher known to
   * match every item is skipped.
   */
  select(matchers: readonly Matcher[]): Iterable<T> {
    const { items, rest } = this.#findCandidates(matchers.map(compileMatcher));
    const tested = rest.filter((matcher) => !this.#matchesEveryItem(matcher, items.size));
    return tested.length === 0 ? items : this.#filter(items, tested);
  }

  /** Like `select`, as a copy. Copying an array is many times faster than iterating over it. */
  list(matchers: readonly Matcher[]): T[] {
    const selected = this.select(matchers);
    return selected instanceof Postings ? selected.items.slice() : [...selected];
  }

  /** Returns the values of a label with their postings. */
  *postings(name: string): Iterable<[value: string, items: Iterable<T>]> {
    for (const [value, entry] of this.#byName.get(name) ?? []) yield [value, listItems(entry)];
  }

  /** Like `postings`, in byte order of the values. */
  sortedPostings(name: string): readonly (readonly [value: string, items: Iterable<T>])[] {
    const values = this.#byName.get(name);
    if (values === undefined) return [];
    let sorted = this.#sorted.get(name);
    if (sorted === undefined) {
      sorted = sortByBytes([...values.keys()]).map(
        (value) => [value, listItems(values.get(value)!)] as const,
      );
      this.#sorted.set(name, sorted);
    }
    return sorted;
  }

  names(): string[] {
    return [...this.#byName.keys()].sort(compareText);
  }

  *#filter(items: Candidates<T>, rest: readonly CompiledMatcher[]): Generator<T> {
    const tests = rest.map((matcher) => this.#precomputeMatcher(matcher, items.size));
    for (const item of items) {
      if (tests.every(({ name, test }) => test(labelValue(item.labels, name)))) yield item;
    }
  }

  /**
   * Cheaply detects a matcher that every stream satisfies, such as `.+` on a label that all have.
   */
  #matchesEveryItem({ name, matchesEmpty, test }: CompiledMatcher, candidates: number): boolean {
    const values = this.#byName.get(name);
    if (values === undefined) return matchesEmpty;
    if (values.size > candidates / MIN_CANDIDATES_PER_VALUE) return false;
    let itemsWithLabel = 0;
    for (const [value, items] of values) {
      if (!test(value)) return false;
      itemsWithLabel += items instanceof Postings ? items.size : 1;
    }
    return matchesEmpty || itemsWithLabel === this.#all.size;
  }

  /** Returns the smallest superset of the result, and the matchers still to test. */
  #findCandidates(matchers: readonly CompiledMatcher[]): {
    items: Candidates<T>;
    rest: readonly CompiledMatcher[];
  } {
    let items: Candidates<T> = this.#all;
    let best: CompiledMatcher | undefined;
    for (const matcher of matchers) {
      // An empty value matches items without the label, which have no postings.
      if (matcher.op !== "=" || matcher.value === "") continue;
      const entry = this.#byName.get(matcher.name)?.get(matcher.value);
      if (entry === undefined) return { items: new Set(), rest: [] };
      const postings = entry instanceof Postings ? entry : new Set([entry]);
      if (best === undefined || postings.size < items.size) {
        items = postings;
        best = matcher;
      }
    }
    return { items, rest: matchers.filter((matcher) => matcher !== best) };
  }

  /**
   * Speeds up a matcher by testing each label value once, if there are far fewer values than
   * candidates.
   */
  #precomputeMatcher(
    matcher: CompiledMatcher,
    candidates: number,
  ): Pick<CompiledMatcher, "name" | "test"> {
    const values = this.#byName.get(matcher.name);
    if (values === undefined || values.size > candidates / MIN_CANDIDATES_PER_VALUE) return matcher;
    const passing = new Set([...values.keys()].filter(matcher.test));
    if (matcher.matchesEmpty) passing.add("");
    return { name: matcher.name, test: (value) => passing.has(value) };
  }
}

function listItems<T>(entry: T | Postings<T>): Iterable<T> {
  return entry instanceof Postings ? entry : [entry];
}

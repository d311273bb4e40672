/** Which streams have which label: the index over what is in memory. */
import { compareText } from "../../lib/bytes/text.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { type CompiledMatcher, compileMatcher } from "../../lib/labels/matcher.ts";
import type { Labels } from "../../model/labels.ts";
import type { Matcher } from "../../model/matcher.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";

/** Those that have a value, in the order in which they came: of one alone a set would be most of what it costs. */
type Items<T> = readonly [T] | Set<T>;

export class LabelIndex<T extends { readonly labels: Labels }> {
  readonly #all = new Set<T>();
  /** Name, then value, to those that have them. */
  readonly #byName = new Map<string, Map<string, Items<T>>>();
  /** The values of names that were asked for, in order; forgotten when the name gains or loses one. */
  readonly #sorted = new Map<string, readonly (readonly [string, Iterable<T>])[]>();

  get size(): number {
    return this.#all.size;
  }

  values(): Iterable<T> {
    return this.#all;
  }

  add(item: T): void {
    this.#all.add(item);
    for (const [name, value] of item.labels) {
      let values = this.#byName.get(name);
      if (values === undefined) this.#byName.set(name, (values = new Map()));
      const items = values.get(value);
      if (items === undefined) {
        values.set(value, [item]);
        this.#sorted.delete(name);
      } else if (items instanceof Set) {
        items.add(item);
      } else {
        values.set(value, new Set([items[0], item]));
        // What was put in order names the value's items as they were.
        this.#sorted.delete(name);
      }
    }
  }

  delete(item: T): void {
    this.#all.delete(item);
    for (const [name, value] of item.labels) {
      const values = this.#byName.get(name);
      const items = values?.get(value);
      if (items === undefined) continue;
      if (items instanceof Set ? !items.delete(item) || items.size > 0 : items[0] !== item)
        continue;
      values!.delete(value);
      this.#sorted.delete(name);
      if (values!.size === 0) this.#byName.delete(name);
    }
  }

  /**
   * What passes all matchers, in the order in which it came: others are far apart in memory. The rarest
   * equality is looked up, the rest is tested unless everybody passes.
   */
  select(matchers: readonly Matcher[]): Iterable<T> {
    const { items, rest } = this.#candidates(matchers.map(compileMatcher));
    const tested = rest.filter((matcher) => !this.#isMet(matcher, countOf(items)));
    return tested.length === 0 ? items : this.#passing(items, tested);
  }

  /** Values of a name with all that have them. */
  having(name: string): Iterable<[value: string, items: Iterable<T>]> {
    return this.#byName.get(name) ?? [];
  }

  /** The same in the byte order of the values. */
  inOrder(name: string): readonly (readonly [value: string, items: Iterable<T>])[] {
    const values = this.#byName.get(name);
    if (values === undefined) return [];
    let sorted = this.#sorted.get(name);
    if (sorted === undefined) {
      sorted = sortByBytes([...values.keys()]).map((value) => [value, values.get(value)!] as const);
      this.#sorted.set(name, sorted);
    }
    return sorted;
  }

  names(): string[] {
    return [...this.#byName.keys()].sort(compareText);
  }

  *#passing(items: Items<T>, rest: readonly CompiledMatcher[]): Generator<T> {
    const tests = rest.map((matcher) => this.#cheap(matcher, countOf(items)));
    for (const item of items) {
      if (tests.every(({ name, test }) => test(labelValue(item.labels, name)))) yield item;
    }
  }

  /** Whether every stream passes, where that is quickly seen: `.+` on a label that all have. */
  #isMet({ name, matchesEmpty, test }: CompiledMatcher, candidates: number): boolean {
    const values = this.#byName.get(name);
    if (values === undefined) return matchesEmpty;
    if (values.size > candidates / 4) return false;
    let owners = 0;
    for (const [value, items] of values) {
      if (!test(value)) return false;
      owners += countOf(items);
    }
    return matchesEmpty || owners === this.#all.size;
  }

  /** The smallest set that holds all that pass, and the matchers that it does not answer by itself. */
  #candidates(matchers: readonly CompiledMatcher[]): {
    items: Items<T>;
    rest: readonly CompiledMatcher[];
  } {
    let items: Items<T> = this.#all;
    let answered: CompiledMatcher | undefined;
    for (const matcher of matchers) {
      if (matcher.op !== "=" || matcher.value === "") continue;
      const own = this.#byName.get(matcher.name)?.get(matcher.value);
      if (own === undefined) return { items: new Set(), rest: [] };
      if (answered === undefined || countOf(own) < countOf(items))
        [items, answered] = [own, matcher];
    }
    return { items, rest: matchers.filter((matcher) => matcher !== answered) };
  }

  /** Where there are fewer values than candidates, each value is tested once. */
  #cheap(matcher: CompiledMatcher, candidates: number): Pick<CompiledMatcher, "name" | "test"> {
    const values = this.#byName.get(matcher.name);
    if (values === undefined || values.size > candidates / 4) return matcher;
    const passing = new Set([...values.keys()].filter(matcher.test));
    if (matcher.matchesEmpty) passing.add("");
    return { name: matcher.name, test: (value) => passing.has(value) };
  }
}

function countOf(items: Items<unknown>): number {
  return items instanceof Set ? items.size : 1;
}

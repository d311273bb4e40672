/**
 * A queue in which short work passes long work. How long work will take is not known, so whoever has had the least so far is
 * next. Every fourth time goes round instead: short work that never ceases stalls nobody.
 */

const ROUND_EVERY = 4;

/** Whose work it is: a query's signal. Work without one always counts as new. */
export type Owner = object | undefined;

export class ShortFirst<T> {
  /** None is empty. The one that was served longest ago comes first. */
  readonly #lanes = new Map<Owner, T[]>();
  readonly #had = new WeakMap<object, number>();
  #taken = 0;

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  /** The items of one owner keep their order. */
  add(owner: Owner, item: T): void {
    const lane = this.#lanes.get(owner);
    if (lane === undefined) this.#lanes.set(owner, [item]);
    else lane.push(item);
  }

  remove(owner: Owner, item: T): void {
    const lane = this.#lanes.get(owner) ?? [];
    const at = lane.indexOf(item);
    if (at >= 0) lane.splice(at, 1);
    if (lane.length === 0) this.#lanes.delete(owner);
  }

  /** The queue must not be empty. */
  take(): readonly [Owner, T] {
    const isRound = ++this.#taken % ROUND_EVERY === 0;
    const owner = isRound ? this.#lanes.keys().next().value : this.#leastServed();
    const lane = this.#lanes.get(owner)!;
    const item = lane.shift()!;
    this.#lanes.delete(owner);
    if (lane.length > 0) this.#lanes.set(owner, lane);
    return [owner, item];
  }

  /** What an owner has had, in any one unit. */
  charge(owner: Owner, amount: number): void {
    if (owner !== undefined) this.#had.set(owner, this.#hadBy(owner) + amount);
  }

  #leastServed(): Owner {
    let best: Owner;
    let least = Number.POSITIVE_INFINITY;
    for (const owner of this.#lanes.keys()) {
      const had = this.#hadBy(owner);
      if (had === 0) return owner;
      if (had < least) [best, least] = [owner, had];
    }
    return best;
  }

  #hadBy(owner: Owner): number {
    return owner === undefined ? 0 : (this.#had.get(owner) ?? 0);
  }
}

/**
 * Records the entries that a live tail drops for a slow client. They are listed individually up to
 * a limit. Further ones are "unlisted", and only counted.
 */
export class DroppedEntries<T> {
  readonly #maxListed: number;
  #listed: T[] = [];
  #unlisted = 0;

  constructor(maxListed: number) {
    this.#maxListed = maxListed;
  }

  get isEmpty(): boolean {
    return this.#listed.length === 0 && this.#unlisted === 0;
  }

  add(drop: T): void {
    if (this.#listed.length < this.#maxListed) this.#listed.push(drop);
    else this.#unlisted++;
  }

  /** Counts drops that an upstream source did not list. */
  addUnlisted(count: number): void {
    this.#unlisted += count;
  }

  /** Removes and returns up to `limit` listed drops, and the count of unlisted ones. */
  take(limit = Infinity): { listed: T[]; unlistedCount: number } {
    const taken = { listed: this.#listed.splice(0, limit), unlistedCount: this.#unlisted };
    this.#unlisted = 0;
    return taken;
  }
}

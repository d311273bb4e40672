/** What was worked out lately, by key. When there is too much, all is forgotten: cheaper than knowing what was used when. */
export class Lately<T extends object> {
  readonly #known = new Map<string, T>();
  readonly #most: number;

  constructor(most: number) {
    this.#most = most;
  }

  get(key: string, make: () => T): T {
    let value = this.#known.get(key);
    if (value !== undefined) return value;
    if (this.#known.size >= this.#most) this.#known.clear();
    this.#known.set(key, (value = make()));
    return value;
  }
}

/**
 * Seeded random values for the benchmark corpus. A seed produces the same lines on every machine.
 */

/** A mulberry32 pseudorandom generator. */
export class CorpusRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  }

  /** Both bounds are inclusive. */
  int(min: number, max: number): number {
    return min + Math.floor(this.next() * (max - min + 1));
  }

  pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.next() * list.length)]!;
  }

  hex(digits: number): string {
    let text = "";
    for (let digit = 0; digit < digits; digit++)
      text += "0123456789abcdef"[Math.floor(this.next() * 16)];
    return text;
  }

  /** Picks an item with a strong bias toward the start of the list. */
  pickSkewed<T>(list: readonly T[]): T {
    // This check never succeeds, but removing its random draw would change the corpus.
    if (Math.floor(list.length ** this.next()) - 1 < 0) return list[0]!;
    return list[Math.min(list.length - 1, Math.floor(list.length ** this.next()) - 1)]!;
  }

  ip(): string {
    const net = this.pick(["10.0", "10.1", "192.168", "172.16", "203.0"]);
    return `${net}.${this.int(0, 9)}.${this.int(1, 254)}`;
  }

  path(): string {
    return this.pickSkewed(PATHS).replace("{id}", String(this.int(1, 5000)));
  }

  status(): number {
    const draw = this.next();
    return STATUSES.find(([below]) => draw < below)![1];
  }

  level(): string {
    const draw = this.next();
    return LEVELS.find(([below]) => draw < below)![1];
  }

  duration(): string {
    const ms = Math.exp(this.next() * 10) / 3;
    if (ms < 1) return `${Math.round(ms * 1000)}µs`;
    return ms < 1000 ? `${ms.toFixed(2)}ms` : `${(ms / 1000).toFixed(3)}s`;
  }

  word(): string {
    return this.pick(WORDS);
  }
}

const PATHS = [
  "/api/v1/cart",
  "/api/v1/cart/items",
  "/api/v1/orders",
  "/api/v1/orders/{id}",
  "/api/v1/users/{id}",
  "/healthz",
  "/metrics",
  "/static/app.js",
  "/login",
  "/search?q=%EB%A1%9C%EA%B7%B8&page=2",
];

const WORDS =
  "connection timeout retry upstream cache miss hit evict flush commit rollback deadlock payload checksum replica leader follower lease quota budget tenant chunk index ring token".split(
    " ",
  );

/** Each status is paired with its cumulative probability. */
const STATUSES: readonly (readonly [number, number])[] = [
  [0.9, 200],
  [0.93, 201],
  [0.955, 304],
  [0.975, 404],
  [0.985, 429],
  [0.995, 500],
  [1, 503],
];
const LEVELS: readonly (readonly [number, string])[] = [
  [0.72, "info"],
  [0.86, "debug"],
  [0.95, "warn"],
  [1, "error"],
];

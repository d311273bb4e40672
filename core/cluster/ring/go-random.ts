/**
 * Reproduces Go's seeded `math/rand`, so that shuffle sharding assigns each tenant to the same ring
 * instances as in Loki.
 */
import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import { RANDOM_STATE } from "./random-state.gen.ts";

const STATE_LENGTH = 607;
const CURSOR_DISTANCE = 273;
const SEED_MODULUS = 2 ** 31 - 1;
/** Go replaces a seed of zero with this one, and discards the first values derived from a seed. */
const DEFAULT_SEED = 89_482_311;
const DISCARDED_ROUNDS = 20;

/** Advances the seeding generator: x(n+1) = 48271 * x(n) mod (2^31 - 1). */
export function nextSeed(seed: number): number {
  return (48_271 * seed) % SEED_MODULUS;
}

/**
 * A lagged Fibonacci generator. Its state is a circular buffer with two cursors, `tap` and `feed`.
 * Each step moves both back, adds the number at `tap` to the one at `feed`, and returns the sum,
 * which wraps at 64 bits.
 */
export class GoRandom {
  readonly #state: BigUint64Array;
  #tap = 0;
  #feed = STATE_LENGTH - CURSOR_DISTANCE;

  constructor(seed: bigint) {
    this.#state = new BigUint64Array(fromBase64(RANDOM_STATE)!.buffer);
    const remainder = Number(seed % BigInt(SEED_MODULUS));
    let derived = (remainder < 0 ? remainder + SEED_MODULUS : remainder) || DEFAULT_SEED;
    for (let round = 0; round < DISCARDED_ROUNDS; round++) derived = nextSeed(derived);
    // Each number of Go's fixed initial state is mixed with three values derived from the seed.
    for (let index = 0; index < STATE_LENGTH; index++) {
      let mixed = 0n;
      for (const shift of [40n, 20n, 0n]) {
        derived = nextSeed(derived);
        mixed ^= BigInt(derived) << shift;
      }
      this.#state[index] = this.#state[index]! ^ BigInt.asUintN(64, mixed);
    }
  }

  uint64(): bigint {
    this.#tap = (this.#tap + STATE_LENGTH - 1) % STATE_LENGTH;
    this.#feed = (this.#feed + STATE_LENGTH - 1) % STATE_LENGTH;
    this.#state[this.#feed] = this.#state[this.#feed]! + this.#state[this.#tap]!;
    return this.#state[this.#feed]!;
  }

  uint32(): number {
    // Go takes the top 32 bits of a 63-bit value.
    return Number(BigInt.asUintN(63, this.uint64()) >> 31n);
  }
}

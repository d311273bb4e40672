/**
 * Generates random-state.gen.ts, the table of 607 numbers with which Go's math/rand initializes
 * itself. The ring needs it to draw the same random numbers as Loki.
 *
 * The table is the state of the generator s(n) = s(n-607) + s(n-273) after 7.8e12 steps from seed
 * 1. That many steps would take too long, so the script jumps ahead. Because the recurrence is
 * linear, s(n) is a weighted sum of the first 607 terms. The weights are the coefficients of z^n
 * modulo the polynomial z^607-z^334-1, found by repeated squaring.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { nextSeed } from "../../core/cluster/ring/go-random.ts";

const LONG_LAG = 607;
const SHORT_LAG = 273;
const STEPS = 7_800_000_000_000n;
const toUint64 = (value: bigint) => BigInt.asUintN(64, value);

/** Multiplies two polynomials modulo z^607 - z^334 - 1, with 64-bit coefficients. */
function multiply(a: readonly bigint[], b: readonly bigint[]): bigint[] {
  const product = new Array<bigint>(2 * LONG_LAG - 1).fill(0n);
  for (const [i, x] of a.entries()) {
    if (x !== 0n) for (const [j, y] of b.entries()) product[i + j] = product[i + j]! + x * y;
  }
  // Reduce the high powers with z^n = z^(n-607) + z^(n-273).
  for (let power = product.length - 1; power >= LONG_LAG; power--) {
    const coefficient = toUint64(product[power]!);
    product[power - LONG_LAG] = product[power - LONG_LAG]! + coefficient;
    product[power - SHORT_LAG] = product[power - SHORT_LAG]! + coefficient;
  }
  return product.slice(0, LONG_LAG).map(toUint64);
}

function powerOfZ(exponent: bigint): bigint[] {
  const zeros = new Array<bigint>(LONG_LAG).fill(0n);
  let result = zeros.with(0, 1n);
  let square = zeros.with(1, 1n);
  for (let remainingBits = exponent; remainingBits > 0n; remainingBits >>= 1n) {
    if (remainingBits & 1n) result = multiply(result, square);
    square = multiply(square, square);
  }
  return result;
}

/** Returns the generator's initial state for seed 1. Like Go, it discards the first 20 values. */
function createSeededState(): bigint[] {
  const state: bigint[] = [];
  let x = 1;
  for (let index = -20; index < LONG_LAG; index++) {
    x = nextSeed(x);
    if (index < 0) continue;
    const high = BigInt(x) << 20n;
    x = nextSeed(x);
    const middle = BigInt(x) << 10n;
    x = nextSeed(x);
    state.push(high ^ middle ^ BigInt(x));
  }
  return state;
}

/** Returns a term's index in the state array, which the generator walks backwards. */
function getStateIndex(term: bigint): number {
  const remainder = Number((BigInt(LONG_LAG - SHORT_LAG - 1) - term) % BigInt(LONG_LAG));
  return (remainder + LONG_LAG) % LONG_LAG;
}

const seededState = createSeededState();
/**
 * The first 607 terms come from the seed. The loop below replaces the rest by applying the
 * recurrence.
 */
const terms = Array.from(
  { length: 2 * LONG_LAG },
  (_, term) => seededState[getStateIndex(BigInt(term))]!,
);
for (let term = LONG_LAG; term < terms.length; term++)
  terms[term] = toUint64(terms[term - LONG_LAG]! + terms[term - SHORT_LAG]!);

const coefficients = powerOfZ(STEPS);
const state = new BigUint64Array(LONG_LAG);
for (let term = 0; term < LONG_LAG; term++) {
  let sum = 0n;
  for (const [power, factor] of coefficients.entries()) sum += factor * terms[term + power]!;
  state[getStateIndex(STEPS + BigInt(term))] = toUint64(sum);
}

const text = new Uint8Array(state.buffer).toBase64();
const path = join(import.meta.dirname, "../../core/cluster/ring/random-state.gen.ts");
writeFileSync(
  path,
  `/** Made by scripts/generate/go-random.ts: 607 numbers of 64 bits, the lowest byte first, in base64. */\nexport const RANDOM_STATE =\n  "${text}";\n`,
);
console.log(`wrote ${path}`);

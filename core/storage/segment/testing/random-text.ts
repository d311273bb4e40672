/** Generators of random strings and UUIDs for the index segment tests. */
import type { Random } from "../../../sim/random.ts";

export const HEX = "0123456789abcdef";
export const LOWER = "abcdefghijklmnopqrstuvwxyz";
export const BASE62 = `0123456789${LOWER}${LOWER.toUpperCase()}`;

/** Returns `[make(0), make(1), ...]` with `count` elements. */
export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

export function randomText(
  random: Random,
  alphabet: string | readonly string[],
  size: number,
): string {
  let text = "";
  for (let count = 0; count < size; count++) text += alphabet[random.int(0, alphabet.length)];
  return text;
}

export function randomUuid(random: Random): string {
  return [8, 4, 4, 4, 12].map((size) => randomText(random, HEX, size)).join("-");
}

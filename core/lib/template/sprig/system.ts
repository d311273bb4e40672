/**
 * The functions of Sprig (Go's template function library) that need environment variables or
 * randomness. Both are injected.
 */

import type { Random } from "../../../ports/clock.ts";
import { toInt64 } from "../cast.ts";
import { define, type FunctionTable, type GoFunction } from "../functions.ts";
import { checkSize } from "../limits.ts";
import { Int } from "../values.ts";

export interface SprigDeps {
  readonly random: Random;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export function createSystemFunctions({ random, environment }: SprigDeps): FunctionTable {
  const randomString = (alphabet: string): GoFunction =>
    define(["int"], ([{ value }]) => {
      checkSize(Number(value));
      const pick = () => alphabet[random.int(0, alphabet.length)];
      return Array.from({ length: Number(value) }, pick).join("");
    });
  return {
    env: define(["string"], ([name]) => environment[name] ?? ""),
    expandenv: define(["string"], ([text]) =>
      text.replace(
        /\$(?:\{(\w+)\}|(\w+))/g,
        (_, bracedName, bareName) => environment[bracedName ?? bareName] ?? "",
      ),
    ),
    randAlphaNum: randomString(UPPER + LOWER + DIGITS),
    randAlpha: randomString(UPPER + LOWER),
    randNumeric: randomString(DIGITS),
    randAscii: randomString(PRINTABLE_ASCII),
    randInt: define(
      ["any", "any"],
      ([low, high]) => new Int(random.int(Number(toInt64(low)), Number(toInt64(high)))),
    ),
    shuffle: define(["string"], ([text]) => {
      const chars = [...text];
      for (let index = chars.length - 1; index > 0; index--) {
        const other = random.int(0, index + 1);
        [chars[index], chars[other]] = [chars[other]!, chars[index]!];
      }
      return chars.join("");
    }),
    uuidv4: define([], () => {
      const bytes = random.bytes(16).slice();
      bytes[6] = (bytes[6]! & 0x0f) | 0x40; // Version 4.
      bytes[8] = (bytes[8]! & 0x3f) | 0x80; // The variant of RFC 4122.
      return bytes.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    }),
  };
}

const UPPER = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const LOWER = "abcdefghijklmnopqrstuvwxyz";
const DIGITS = "0123456789";
/** The 95 characters from the space to the tilde. */
const PRINTABLE_ASCII = String.fromCharCode(
  ...Array.from({ length: 95 }, (_, index) => 0x20 + index),
);

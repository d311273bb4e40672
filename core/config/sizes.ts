/**
 * Parses and prints the byte sizes in Loki's configuration. Unlike in LogQL, every unit is a power
 * of 1024.
 */
import { GoError } from "../lib/go/go-error.ts";
import { quote } from "../lib/go/quote.ts";

const UNIT_LETTERS = ["", "k", "m", "g", "t", "p", "e"];
const UNIT_NAMES = ["byte", "kilobyte", "megabyte", "gigabyte", "terabyte", "petabyte", "exabyte"];
const MAX_SIZE = 2 ** 64;

/** Every unit in lower case, and the power of 1024 it stands for. */
const POWER_BY_UNIT: ReadonlyMap<string, number> = new Map(
  UNIT_LETTERS.flatMap((letter, power) =>
    [letter, `${letter}b`, UNIT_NAMES[power]!, `${UNIT_NAMES[power]}s`].map(
      (unit) => [unit, power] as const,
    ),
  ),
);

/** Parses a size such as `3MB`, `800 mb` or `1024` into bytes. Throws GoError if it is invalid. */
export function parseSize(text: string): number {
  if (text === "") return 0;
  const [, digits = "", unit = ""] = /^(\d+) ?([a-z]*)$/i.exec(text) ?? [];
  const power = POWER_BY_UNIT.get(unit.toLowerCase());
  if (digits === "" || power === undefined) throw sizeError(text, "invalid syntax");
  const bytes = Number(digits) * 1024 ** power;
  if (bytes >= MAX_SIZE) throw sizeError(text, "value out of range");
  return bytes;
}

/** Formats a size in the largest unit that divides it evenly, such as `3MB` or `1536KB`. */
export function printSize(bytes: number): string {
  let power = 0;
  while (bytes > 0 && bytes % 1024 === 0 && power < UNIT_LETTERS.length - 1) {
    bytes /= 1024;
    power++;
  }
  return `${bytes}${UNIT_LETTERS[power]!.toUpperCase()}B`;
}

const WINDOW_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** Parses a gRPC window size, which is a number of bytes or a sum of units such as `63KiB1023B`. */
export function parseGrpcWindowSize(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const parts = [...text.matchAll(/(\d{1,15})([KMGT]i)?B/gi)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== text) {
    throw new GoError(`invalid size ${quote(text)}, want one such as 64KiB or 63KiB1023B`);
  }
  return parts.reduce((sum, [, digits, unit = ""]) => {
    const power = WINDOW_UNITS.findIndex((name) => name.toLowerCase() === `${unit}b`.toLowerCase());
    return sum + Number(digits) * 1024 ** power;
  }, 0);
}

export function printGrpcWindowSize(bytes: number): string {
  let out = "";
  for (let power = WINDOW_UNITS.length - 1; power >= 0; power--) {
    const size = 1024 ** power;
    const count = Math.floor(bytes / size);
    if (count > 0) out += `${count}${WINDOW_UNITS[power]}`;
    bytes -= count * size;
  }
  return out === "" ? "0B" : out;
}

function sizeError(text: string, reason: string): GoError {
  return new GoError(`strconv.UnmarshalText: parsing ${quote(text)}: ${reason}`);
}

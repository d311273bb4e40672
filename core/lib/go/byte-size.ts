/**
 * Parses and formats sizes such as `1.5MB`, `1,001 KB` and `2 MiB`. Decimal units are powers of
 * 1000, and those with an i powers of 1024. Values are doubles, which are exact up to 2^53.
 */
import { floatError, formatFixed, parseGoFloat } from "./float.ts";

const DECIMAL_UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
const BINARY_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
const MAX_UINT64 = 2 ** 64;

/** Maps each lower-case unit name to its size in bytes. */
const UNIT_BYTES: ReadonlyMap<string, number> = new Map(
  ["", "k", "m", "g", "t", "p", "e"].flatMap((letter, power) => {
    const decimal = 1000 ** power;
    const binary = 1024 ** power;
    const spellings: [string, number][] = [
      [letter, decimal],
      [`${letter}b`, decimal],
    ];
    if (power > 0) spellings.push([`${letter}i`, binary], [`${letter}ib`, binary]);
    return spellings;
  }),
);

/** Returns undefined for an invalid size; byteSizeError then gives the message. */
export function parseByteSize(text: string): number | undefined {
  const { digits, unit } = split(text);
  const value = parseGoFloat(digits);
  const size = UNIT_BYTES.get(unit);
  if (value === undefined || size === undefined) return undefined;
  const bytes = Math.trunc(value * size);
  return bytes >= MAX_UINT64 ? undefined : bytes;
}

/** Returns the error message for a text that parseByteSize rejected. */
export function byteSizeError(text: string): string {
  const { digits, unit } = split(text);
  if (parseGoFloat(digits) === undefined) return floatError(digits);
  return UNIT_BYTES.has(unit) ? `too large: ${text}` : `unhandled size name: ${unit}`;
}

/** Splits a size into its leading number, without commas, and its lower-case unit. */
function split(text: string): { digits: string; unit: string } {
  const numberText = /^[\p{Nd}.,]*/u.exec(text)![0];
  return {
    digits: numberText.replaceAll(",", ""),
    unit: text.slice(numberText.length).trim().toLowerCase(),
  };
}

/** Formats a size as it appears in a printed label filter: `9B`, `1.5kB`, `123kB`. */
export function printByteSize(bytes: number): string {
  return print(bytes, 1000, DECIMAL_UNITS, "");
}

/** Formats a size as it appears in logcli's statistics: `9 B`, `1.5 kB`. */
export function printSpacedByteSize(bytes: number): string {
  return print(bytes, 1000, DECIMAL_UNITS, " ");
}

/** Formats a size as it appears in errors about limits: `9 B`, `2.0 GiB`. */
export function printBinarySize(bytes: number): string {
  return print(bytes, 1024, BINARY_UNITS, " ");
}

function print(bytes: number, base: number, units: readonly string[], space: string): string {
  if (bytes < 10) return `${bytes}${space}B`;
  const power = Math.min(Math.floor(Math.log(bytes) / Math.log(base)), units.length - 1);
  // Like go-humanize, this rounds twice: 64512 becomes 64.5 and then 64 kB.
  const value = Math.floor((bytes / base ** power) * 10 + 0.5) / 10;
  return `${formatFixed(value, value < 10 ? 1 : 0)}${space}${units[power]}`;
}

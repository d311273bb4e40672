/** Parses integers like Go's strconv. */
import { quote } from "./quote.ts";

const MIN = -(2n ** 63n);
const MAX = 2n ** 63n - 1n;
/**
 * No int64 has more digits than this, even in binary. Longer input is rejected without converting
 * it.
 */
const MAX_DIGITS = 64;

/**
 * Go's integer literals: 0x1F, 0b11, 0o17, 017 and 42. Underscores may follow the prefix or
 * separate digits.
 */
const FORMS: readonly RegExp[] = [
  /^0[xX](?:_?[\da-fA-F])+$/,
  /^0[bB](?:_?[01])+$/,
  /^0[oO](?:_?[0-7])+$/,
  /^0(?:_?[0-7])+$/,
  /^(?:0|[1-9](?:_?\d)*)$/,
];

/**
 * Implements strconv.ParseInt(text, 0, 64), where the prefix selects the base. Returns undefined on
 * error.
 */
export function parseGoInt(text: string): bigint | undefined {
  const magnitude = parseGoUint(text.replace(/^[+-]/, ""));
  if (magnitude === undefined) return undefined;
  const value = text.startsWith("-") ? -magnitude : magnitude;
  return value < MIN || value > MAX ? undefined : value;
}

/** Implements strconv.ParseUint(text, 0, 64), without its upper bound. */
function parseGoUint(text: string): bigint | undefined {
  if (!FORMS.some((form) => form.test(text))) return undefined;
  const digits = text.replaceAll("_", "").toLowerCase();
  if (digits.replace(/^0[xbo]?0*/, "").length > MAX_DIGITS) return undefined;
  // BigInt would read Go's octal `017` as decimal, so it is rewritten as `0o17`.
  return BigInt(/^0[0-7]/.test(digits) ? `0o${digits.slice(1)}` : digits);
}

/** Implements strconv.ParseInt(text, 10, 64). Returns the error message on failure. */
export function parseDecimal(
  text: string,
  goFunction: "Atoi" | "ParseInt" = "ParseInt",
): bigint | string {
  const errorPrefix = `strconv.${goFunction}: parsing ${quote(text)}`;
  if (!/^[+-]?\d+$/.test(text)) return `${errorPrefix}: invalid syntax`;
  if (text.replace(/^[+-]?0*/, "").length > MAX_DIGITS) return `${errorPrefix}: value out of range`;
  const value = BigInt(text.replace(/^\+/, ""));
  return value < MIN || value > MAX ? `${errorPrefix}: value out of range` : value;
}

/** Reads a number as Go's package text/scanner does, with its words for one that is broken. */

/** The scanner, within a number. */
interface NumberText {
  /** The next character, "" at the end. */
  readonly char: string;
  advance(): void;
  /** The number so far. */
  lexeme(): string;
  fail(reason: string): void;
}

/** A number as Go source has it: prefixes, underscores, fraction, exponent. */
export function scanNumber(text: NumberText, isFraction: boolean): "number" {
  let prefix = "";
  if (!isFraction && text.char === "0") {
    text.advance();
    const letter = text.char.toLowerCase();
    prefix = "xob".includes(letter) && letter !== "" ? letter : "0";
    if (prefix !== "0") text.advance();
  }
  const name = LITERAL_NAMES[prefix]!;
  const isHex = prefix === "x";
  const whole = isFraction ? "" : digits(text, isHex);
  let fraction = "";
  if (!isFraction && text.char === ".") {
    text.advance();
    isFraction = true;
  }
  if (isFraction) {
    if (prefix === "o" || prefix === "b") text.fail(`invalid radix point in ${name}`);
    fraction = digits(text, isHex);
  }
  const hasDigits = prefix === "0" || /[^_]/.test(whole + fraction);
  if (!hasDigits) text.fail(`${name} has no digits`);
  const hasExponent = scanExponent(text, prefix);
  if (isHex && isFraction && !hasExponent) {
    text.fail("hexadecimal mantissa requires a 'p' exponent");
  }
  const wrong = WRONG_DIGITS[prefix]?.exec(whole);
  if (wrong && !isFraction && !hasExponent) text.fail(`invalid digit '${wrong[0]}' in ${name}`);
  if (hasStrayUnderscore(text.lexeme(), prefix)) {
    text.fail("'_' must separate successive digits");
  }
  return "number";
}

function scanExponent(text: NumberText, prefix: string): boolean {
  const letter = text.char.toLowerCase();
  if (letter !== "e" && letter !== "p") return false;
  if (letter === "e" && prefix !== "" && prefix !== "0") {
    text.fail(`'${text.char}' exponent requires decimal mantissa`);
  } else if (letter === "p" && prefix !== "x") {
    text.fail(`'${text.char}' exponent requires hexadecimal mantissa`);
  }
  text.advance();
  if (text.char === "+" || text.char === "-") text.advance();
  if (!/\d/.test(digits(text, false))) text.fail("exponent has no digits");
  return true;
}

function digits(text: NumberText, isHex: boolean): string {
  const digit = isHex ? /^[0-9a-fA-F_]$/ : /^[0-9_]$/;
  let read = "";
  for (; digit.test(text.char); text.advance()) read += text.char;
  return read;
}

const LITERAL_NAMES: Readonly<Record<string, string>> = {
  "": "decimal literal",
  "0": "octal literal",
  o: "octal literal",
  b: "binary literal",
  x: "hexadecimal literal",
};

const WRONG_DIGITS: Readonly<Record<string, RegExp>> = { "0": /[89]/, o: /[89]/, b: /[2-9]/ };

/** An underscore stands between two digits, or between a prefix and a digit. */
function hasStrayUnderscore(literal: string, prefix: string): boolean {
  if (!literal.includes("_")) return false;
  const digit = prefix === "x" ? "[0-9a-fA-F]" : "[0-9]";
  const body = prefix === "" || prefix === "0" ? literal : `0${literal.slice(2)}`;
  return new RegExp(`(?<!${digit})_|_(?!${digit})`).test(body);
}

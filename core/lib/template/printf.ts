/**
 * The template functions `print`, `println` and `printf`, with the same output as Go's fmt package.
 * In a directive such as `%-8.2f`, `-` is a flag, 8 the width, 2 the precision and `f` the verb. As
 * in Go, a wrong directive does not throw, but prints a marker such as `%!d(MISSING)`.
 */

import { rawBytes } from "../bytes/raw-text.ts";
import { quote } from "../go/quote.ts";
import { checkSize } from "./limits.ts";
import { formatFloatVerb } from "./printf-float.ts";
import {
  Int,
  isArray,
  isObject,
  LabelMap,
  printValue,
  sortedEntries,
  Time,
  typeName,
  type Value,
} from "./values.ts";

/** Adds a space between two values if neither is a string. */
export function sprint(args: readonly Value[]): string {
  let out = "";
  args.forEach((arg, index) => {
    const before = args[index - 1];
    const isSpaced = index > 0 && typeof arg !== "string" && typeof before !== "string";
    out += (isSpaced ? " " : "") + printValue(arg);
  });
  return out;
}

/** Joins the values with spaces and appends a newline. */
export function sprintln(args: readonly Value[]): string {
  return `${args.map(printValue).join(" ")}\n`;
}

/** Go's limit on a width or precision. */
const MAX_WIDTH = 1_000_000;

export function sprintf(format: string, args: readonly Value[]): string {
  return new Formatter(format, args).run();
}

class Formatter {
  readonly #format: string;
  readonly #args: readonly Value[];
  #offset = 0;
  #nextArg = 0;
  /** Whether an explicit argument index was used. Unused arguments are then not an error. */
  #reordered = false;
  #badIndex = false;
  /** The error marker for the current verb, such as `%!(BADWIDTH)`. */
  #error = "";

  constructor(format: string, args: readonly Value[]) {
    this.#format = format;
    this.#args = args;
  }

  run(): string {
    let out = "";
    while (this.#offset < this.#format.length) {
      const percent = this.#format.indexOf("%", this.#offset);
      const end = percent < 0 ? this.#format.length : percent;
      out += this.#format.slice(this.#offset, end);
      this.#offset = end + 1;
      if (percent >= 0) out += this.#formatDirective();
      checkSize(out.length);
    }
    if (this.#reordered || this.#nextArg >= this.#args.length) return out;
    const extra = this.#args.slice(this.#nextArg).map((arg) => {
      return arg === undefined || arg === null ? "<nil>" : `${typeName(arg)}=${printValue(arg)}`;
    });
    return `${out}%!(EXTRA ${extra.join(", ")})`;
  }

  #formatDirective(): string {
    this.#badIndex = false;
    this.#error = "";
    let flags = this.#consume(/[-+# 0]*/y);
    this.#parseArgIndex();
    let width = this.#parseNumberOrStar("%!(BADWIDTH)");
    // A negative width, which only `*` can supply, means left alignment.
    if (width !== undefined && width < 0) {
      flags += "-";
      width = -width;
    }
    const precision = this.#parsePrecision();
    this.#parseArgIndex();
    if (this.#offset >= this.#format.length) return `${this.#error}%!(NOVERB)`;
    const verb = String.fromCodePoint(this.#format.codePointAt(this.#offset)!);
    this.#offset += verb.length;
    return this.#error + this.#formatNext(verb, { flags, width, precision });
  }

  #parsePrecision(): number | undefined {
    if (this.#format[this.#offset] !== ".") return undefined;
    this.#offset += 1;
    this.#parseArgIndex();
    const precision = this.#parseNumberOrStar("%!(BADPREC)") ?? 0;
    if (precision >= 0) return precision;
    this.#error += "%!(BADPREC)";
    return undefined;
  }

  #formatNext(verb: string, spec: Spec): string {
    if (verb === "%") return "%";
    if (this.#badIndex) return `%!${verb}(BADINDEX)`;
    if (this.#nextArg >= this.#args.length) return `%!${verb}(MISSING)`;
    // In Go, %+v prints struct field names and does not force a sign.
    const flags = verb === "v" ? spec.flags.replaceAll("+", "") : spec.flags;
    return formatArg(verb, this.#args[this.#nextArg++], { ...spec, flags });
  }

  /** Parses an explicit argument index such as `[2]`. */
  #parseArgIndex(): void {
    if (this.#format[this.#offset] !== "[") return;
    this.#reordered = true;
    const digits = /\[(\d+)\]/y;
    digits.lastIndex = this.#offset;
    const match = digits.exec(this.#format);
    const close = this.#format.indexOf("]", this.#offset);
    this.#offset = close < 0 ? this.#offset + 1 : close + 1;
    // A malformed index becomes 0, which is invalid because indexes start at 1.
    const index = Number(match?.[1] ?? 0);
    if (index < 1 || index > this.#args.length) this.#badIndex = true;
    else this.#nextArg = index - 1;
  }

  /** Parses a width or precision: either digits, or `*` to take it from the next argument. */
  #parseNumberOrStar(errorMarker: string): number | undefined {
    if (this.#format[this.#offset] !== "*") {
      return this.#parseDigits();
    }
    this.#offset += 1;
    const arg = this.#args[this.#nextArg++];
    const value = arg instanceof Int ? Number(arg.value) : Number.NaN;
    if (Math.abs(value) <= MAX_WIDTH) return value;
    this.#error += errorMarker;
    return undefined;
  }

  /** Parses digits. As in Go, an oversized number discards the rest of the format string. */
  #parseDigits(): number | undefined {
    const digits = this.#consume(/\d*/y);
    if (digits === "") return undefined;
    // Go checks the limit before it adds each digit, so the last digit is left out.
    if (Number(digits.slice(0, -1)) > MAX_WIDTH) {
      this.#offset = this.#format.length;
      return undefined;
    }
    checkSize(Number(digits));
    return Number(digits);
  }

  #consume(form: RegExp): string {
    form.lastIndex = this.#offset;
    const [text] = form.exec(this.#format)!;
    this.#offset += text.length;
    return text;
  }
}

/** The flags, width and precision between % and the verb. */
interface Spec {
  readonly flags: string;
  readonly width: number | undefined;
  readonly precision: number | undefined;
}

function formatArg(verb: string, arg: Value, spec: Spec): string {
  if (arg === undefined || arg === null) {
    return verb === "v" || verb === "T" ? pad("<nil>", spec) : `%!${verb}(<nil>)`;
  }
  if (verb === "T") return formatString("s", typeName(arg), arg, spec);
  if (isStringer(arg) && "vsxXq".includes(verb))
    return formatString(verb, printValue(arg), arg, spec);
  if (typeof arg === "string") return formatString(verb, arg, arg, spec);
  if (typeof arg === "number") return formatNumber(verb, arg, spec);
  if (typeof arg === "boolean") {
    return "tv".includes(verb) ? pad(`${arg}`, spec) : formatBadVerb(verb, arg, spec);
  }
  if (arg instanceof Int) return formatInt(verb, arg, spec);
  return formatCollection(verb, arg, spec);
}

/** Whether the value's Go type has a String method. */
function isStringer(arg: Value): boolean {
  if (arg instanceof Time) return true;
  return arg instanceof Int && arg.type.startsWith("time.");
}

/** Lists and maps print their parts with the same verb. */
function formatCollection(verb: string, arg: Value, spec: Spec): string {
  let size = 0;
  const part = (element: Value) => {
    const text =
      element === undefined || element === null ? "<nil>" : formatArg(verb, element, spec);
    checkSize((size += text.length));
    return text;
  };
  if (isArray(arg)) return `[${arg.map(part).join(" ")}]`;
  if (!(arg instanceof LabelMap) && !isObject(arg)) return formatBadVerb(verb, arg, spec);
  const entries = arg instanceof LabelMap ? arg.entries() : sortedEntries(arg);
  return `map[${entries.map(([key, element]) => `${part(key)}:${part(element)}`).join(" ")}]`;
}

/** Stands in for `#` when `formatBadVerb` switches to %v, for which `#` has another meaning. */
const KEEP_POINT_FLAG = ".";

/**
 * Formats Go's marker for a verb that does not suit the value, such as `%!d(string=hi)`. The value
 * is printed as %v with the same width and precision. Here `#` only keeps a float's point and
 * zeros: `%#d` prints 1.5 as `%!d(float64=1.50000)`.
 */
function formatBadVerb(verb: string, arg: Value, spec: Spec): string {
  const flags = spec.flags.replaceAll("#", KEEP_POINT_FLAG);
  return `%!${verb}(${typeName(arg)}=${formatArg("v", arg, { ...spec, flags })})`;
}

function formatString(verb: string, text: string, arg: Value, spec: Spec): string {
  const { flags, precision } = spec;
  const truncated = precision === undefined ? text : [...text].slice(0, precision).join("");
  switch (verb) {
    case "v":
      return pad(flags.includes("#") ? quoteWithFlags(truncated, flags) : truncated, spec);
    case "s":
      return pad(truncated, spec);
    case "q":
      return pad(
        flags.includes("#") && !truncated.includes("`")
          ? `\`${truncated}\``
          : quoteWithFlags(truncated, flags),
        spec,
      );
    case "x":
    case "X": {
      const bytes = Array.from(rawBytes(text).subarray(0, precision ?? undefined));
      const pairs = bytes.map((byte) => byte.toString(16).padStart(2, "0"));
      const prefix = flags.includes("#") && pairs.length > 0 ? "0x" : "";
      const hex = prefix + pairs.join(flags.includes(" ") ? ` ${prefix}` : "");
      return pad(verb === "X" ? hex.toUpperCase() : hex, spec);
    }
    default:
      return formatBadVerb(verb, arg, spec);
  }
}

/** Quotes a string. The `+` flag also escapes non-ASCII characters. */
function quoteWithFlags(text: string, flags: string): string {
  const whole = quote(text);
  return flags.includes("+") ? whole.replace(/[^\0-\x7f]/gu, codeEscape) : whole;
}

function codeEscape(char: string): string {
  const hex = char.codePointAt(0)!.toString(16);
  return hex.length > 4 ? `\\U${hex.padStart(8, "0")}` : `\\u${hex.padStart(4, "0")}`;
}

const BASES: Readonly<Record<string, number>> = { d: 10, v: 10, b: 2, o: 8, O: 8, x: 16, X: 16 };
const PREFIXES: Readonly<Record<string, string>> = { b: "0b", o: "0", O: "0o", x: "0x", X: "0X" };

function formatInt(verb: string, arg: Int, spec: Spec): string {
  if (verb === "c" || verb === "q" || verb === "U") return formatRune(verb, arg, spec);
  const base = BASES[verb];
  if (base === undefined) return formatBadVerb(verb, arg, spec);
  const magnitude = arg.value < 0n ? -arg.value : arg.value;
  // As in Go, zero with a precision of 0 prints no digits, only padding.
  if (spec.precision === 0 && magnitude === 0n) return pad("", { ...spec, flags: "" });
  let digits = magnitude.toString(base).padStart(spec.precision ?? 0, "0");
  if (verb === "X") digits = digits.toUpperCase();
  const hasOctalPrefix = verb === "o" && digits.startsWith("0");
  const wantsPrefix = verb === "O" || (spec.flags.includes("#") && !hasOctalPrefix);
  const prefix = wantsPrefix ? (PREFIXES[verb] ?? "") : "";
  const sign = signPrefix(arg.value < 0n, spec.flags);
  // A precision disables zero padding.
  const allowZeroPadding = spec.precision === undefined;
  return padNumber(sign + prefix, digits, spec, allowZeroPadding);
}

function formatRune(verb: string, arg: Int, spec: Spec): string {
  const isRune = arg.value >= 0n && arg.value <= 0x10ffffn;
  const char = isRune ? String.fromCodePoint(Number(arg.value)) : "\ufffd";
  if (verb === "c") return pad(char, spec);
  if (verb === "U") {
    const digits = BigInt.asUintN(64, arg.value).toString(16).toUpperCase();
    const code = `U+${digits.padStart(Math.max(4, spec.precision ?? 0), "0")}`;
    // A character is printable if quoting leaves it unchanged, or if it is a quote or a backslash.
    const isPrinted = `"\\`.includes(char) || quote(char) === `"${char}"`;
    const text = spec.flags.includes("#") && isPrinted ? `${code} '${char}'` : code;
    return pad(text, { ...spec, flags: spec.flags.replaceAll("0", "") });
  }
  // Between single quotes, `'` needs an escape and `"` does not.
  if (char === "'") return pad("'\\''", spec);
  const escaped = char === '"' ? char : quoteWithFlags(char, spec.flags).slice(1, -1);
  return pad(`'${escaped}'`, spec);
}

function formatNumber(verb: string, value: number, spec: Spec): string {
  const keepsPoint = spec.flags.includes(verb === "v" ? KEEP_POINT_FLAG : "#");
  const digits = formatFloatVerb(verb, Math.abs(value), { precision: spec.precision, keepsPoint });
  if (digits === undefined) return formatBadVerb(verb, value, spec);
  const isNegative = value < 0 || Object.is(value, -0);
  // Infinity always has a sign and is never zero-padded.
  const sign = value === Infinity ? "+" : signPrefix(isNegative, spec.flags);
  return padNumber(sign, digits, spec, Number.isFinite(value));
}

function signPrefix(isNegative: boolean, flags: string): string {
  if (isNegative) return "-";
  if (flags.includes("+")) return "+";
  return flags.includes(" ") ? " " : "";
}

/** Zeros go between the sign and the digits, spaces around both. */
function padNumber(sign: string, digits: string, spec: Spec, allowZeroPadding: boolean): string {
  const { flags, width = 0 } = spec;
  const padsWithZeros = allowZeroPadding && flags.includes("0") && !flags.includes("-");
  if (padsWithZeros) return sign + digits.padStart(width - sign.length, "0");
  return pad(sign + digits, { ...spec, flags: flags.replaceAll("0", "") });
}

function pad(text: string, { flags, width }: Spec): string {
  if (width === undefined) return text;
  const missing = width - [...text].length;
  if (missing <= 0) return text;
  if (flags.includes("-")) return text + " ".repeat(missing);
  return (flags.includes("0") ? "0" : " ").repeat(missing) + text;
}

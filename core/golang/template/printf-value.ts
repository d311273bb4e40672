/** One value under one verb of Go's fmt. */

import { rawBytes } from "../../bytes/raw-text.ts";
import { quote } from "../quote.ts";
import { checkSize } from "./limits.ts";
import { floatText, POINT } from "./printf-float.ts";
import {
  entriesOf,
  Int,
  isArray,
  isObject,
  LabelMap,
  printValue,
  Time,
  typeName,
  type Value,
} from "./values.ts";

/** The flags, width and precision between % and the verb. */
export interface Spec {
  readonly flags: string;
  readonly width: number | undefined;
  readonly precision: number | undefined;
}

export function formatArg(verb: string, arg: Value, spec: Spec): string {
  if (arg === undefined || arg === null) {
    return verb === "v" || verb === "T" ? pad("<nil>", spec) : `%!${verb}(<nil>)`;
  }
  if (verb === "T") return formatString("s", typeName(arg), arg, spec);
  if (hasOwnText(arg) && "vsxXq".includes(verb))
    return formatString(verb, printValue(arg), arg, spec);
  if (typeof arg === "string") return formatString(verb, arg, arg, spec);
  if (typeof arg === "number") return formatNumber(verb, arg, spec);
  if (typeof arg === "boolean") {
    return "tv".includes(verb) ? pad(`${arg}`, spec) : badVerb(verb, arg, spec);
  }
  if (arg instanceof Int) return formatInt(verb, arg, spec);
  return formatParts(verb, arg, spec);
}

/** Types that have a String method of their own. */
function hasOwnText(arg: Value): boolean {
  if (arg instanceof Time) return true;
  return arg instanceof Int && arg.type.startsWith("time.");
}

/** Lists and maps print their parts with the same verb. */
function formatParts(verb: string, arg: Value, spec: Spec): string {
  let size = 0;
  const part = (each: Value) => {
    const text = each === undefined || each === null ? "<nil>" : formatArg(verb, each, spec);
    checkSize((size += text.length));
    return text;
  };
  if (isArray(arg)) return `[${arg.map(part).join(" ")}]`;
  if (!(arg instanceof LabelMap) && !isObject(arg)) return badVerb(verb, arg, spec);
  const entries = arg instanceof LabelMap ? arg.entries() : entriesOf(arg);
  return `map[${entries.map(([key, each]) => `${part(key)}:${part(each)}`).join(" ")}]`;
}

/**
 * The value all the same, as %v gives it with the width and precision of the wrong verb. Its # stays what it is for
 * numbers, and is none for %v.
 */
function badVerb(verb: string, arg: Value, spec: Spec): string {
  const flags = spec.flags.replaceAll("#", POINT);
  return `%!${verb}(${typeName(arg)}=${formatArg("v", arg, { ...spec, flags })})`;
}

function formatString(verb: string, text: string, arg: Value, spec: Spec): string {
  const { flags, precision } = spec;
  const cut = precision === undefined ? text : [...text].slice(0, precision).join("");
  switch (verb) {
    case "v":
      return pad(flags.includes("#") ? quoted(cut, flags) : cut, spec);
    case "s":
      return pad(cut, spec);
    case "q":
      return pad(
        flags.includes("#") && !cut.includes("`") ? `\`${cut}\`` : quoted(cut, flags),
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
      return badVerb(verb, arg, spec);
  }
}

/** With `+` all is ASCII. */
function quoted(text: string, flags: string): string {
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
  if (base === undefined) return badVerb(verb, arg, spec);
  const size = arg.value < 0n ? -arg.value : arg.value;
  if (spec.precision === 0 && size === 0n) return pad("", { ...spec, flags: "" });
  let digits = size.toString(base).padStart(spec.precision ?? 0, "0");
  if (verb === "X") digits = digits.toUpperCase();
  const isMarked = verb === "o" && digits.startsWith("0");
  const wantsPrefix = verb === "O" || (spec.flags.includes("#") && !isMarked);
  const prefix = wantsPrefix ? (PREFIXES[verb] ?? "") : "";
  const sign = signOf(arg.value < 0n, spec.flags);
  // A precision takes the place of padding with zeros.
  const zeros = spec.precision === undefined;
  return padNumber(sign + prefix, digits, spec, zeros);
}

function formatRune(verb: string, arg: Int, spec: Spec): string {
  const isRune = arg.value >= 0n && arg.value <= 0x10ffffn;
  const rune = isRune ? Number(arg.value) : 0xfffd;
  if (verb === "c") return pad(String.fromCodePoint(rune), spec);
  if (verb === "U") {
    const digits = BigInt.asUintN(64, arg.value).toString(16).toUpperCase();
    const code = `U+${digits.padStart(Math.max(4, spec.precision ?? 0), "0")}`;
    const char = String.fromCodePoint(rune);
    const isPrinted = `"\\`.includes(char) || quote(char) === `"${char}"`;
    const text = spec.flags.includes("#") && isPrinted ? `${code} '${char}'` : code;
    return pad(text, { ...spec, flags: spec.flags.replaceAll("0", "") });
  }
  const inside = quoted(String.fromCodePoint(rune), spec.flags).slice(1, -1);
  return pad(rune === 0x27 ? "'\\''" : `'${inside === '\\"' ? '"' : inside}'`, spec);
}

function formatNumber(verb: string, value: number, spec: Spec): string {
  const size = floatText(verb, Math.abs(value), spec);
  if (size === undefined) return badVerb(verb, value, spec);
  const isNegative = value < 0 || Object.is(value, -0);
  // Infinity shows its sign always, and never has zeros before it.
  const sign = value === Infinity ? "+" : signOf(isNegative, spec.flags);
  return padNumber(sign, size, spec, Number.isFinite(value));
}

function signOf(isNegative: boolean, flags: string): string {
  if (isNegative) return "-";
  if (flags.includes("+")) return "+";
  return flags.includes(" ") ? " " : "";
}

/** Zeros go between the sign and the digits, spaces around both. */
function padNumber(sign: string, digits: string, spec: Spec, zeros: boolean): string {
  const { flags, width = 0 } = spec;
  const fills = zeros && flags.includes("0") && !flags.includes("-");
  if (fills) return sign + digits.padStart(width - sign.length, "0");
  return pad(sign + digits, { ...spec, flags: flags.replaceAll("0", "") });
}

function pad(text: string, { flags, width }: Spec): string {
  if (width === undefined) return text;
  const missing = width - [...text].length;
  if (missing <= 0) return text;
  if (flags.includes("-")) return text + " ".repeat(missing);
  return (flags.includes("0") ? "0" : " ").repeat(missing) + text;
}

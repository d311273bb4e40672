/**
 * Parses and prints each type of scalar setting, with Go's and Loki's error messages. There are two
 * duration types, both parsed to nanoseconds: `duration` has Go's syntax (`1h30m`) and `span` has
 * Prometheus's (`1d12h`). There are also two byte sizes: `size` (`3MB`) and `window`, for gRPC
 * window sizes (`63KiB1023B`).
 */

import {
  parseGoDuration,
  parsePromDuration,
  printGoDuration,
  printPromDuration,
} from "../lib/go/duration.ts";
import { parseGoFloat } from "../lib/go/float.ts";
import { GoError } from "../lib/go/go-error.ts";
import { quote } from "../lib/go/quote.ts";
import { NS_PER_MS } from "../model/time.ts";
import { parseDay } from "./day.ts";
import type { ScalarType } from "./key-definition.ts";
import { maskSecret, maskUrls } from "./mask.ts";
import { parseGrpcWindowSize, parseSize, printGrpcWindowSize, printSize } from "./sizes.ts";
import type { Value } from "./value.ts";

/** The type of a scalar by the rules of YAML 1.1. Flag values have no tag. */
export type Tag = "str" | "int" | "float" | "bool" | "null";

export interface ScalarText {
  readonly text: string;
  readonly tag: Tag;
}

export interface Scalar {
  /** Go's name of the type, for messages. */
  readonly goTypeName: string;
  /** Parses a value from a YAML file. Throws GoError. */
  parseYaml(scalar: ScalarText): Value;
  /** Parses a flag's value. Throws GoError. */
  parseFlag(text: string): Value;
  /** Formats the value for a printed configuration. */
  print(value: Value): Value;
}

const identity = (value: Value): Value => value;
const STRING: Scalar = {
  goTypeName: "string",
  parseYaml: ({ text }) => text,
  parseFlag: identity as (text: string) => Value,
  // Any text may be a URL with a password.
  print: (value) => maskUrls(String(value)),
};

export const SCALARS: Readonly<Record<Exclude<ScalarType, "strings" | "free">, Scalar>> = {
  string: STRING,
  secret: { ...STRING, print: (value) => maskSecret(String(value)) },
  url: STRING,
  bool: {
    goTypeName: "bool",
    parseYaml: (scalar) => {
      if (scalar.tag !== "bool") throw mismatch(scalar, "bool");
      // The true values are `yes`, `on` and `true`.
      return /^(y|on|t)/i.test(scalar.text);
    },
    parseFlag: (text) => {
      if (/^(1|t|T|true|TRUE|True)$/.test(text)) return true;
      if (/^(0|f|F|false|FALSE|False)$/.test(text)) return false;
      throw new GoError("parse error");
    },
    print: identity,
  },
  int: {
    goTypeName: "int",
    parseYaml: (scalar) => {
      const value =
        scalar.tag === "int" || scalar.tag === "float" ? parseNumber(scalar.text) : Number.NaN;
      if (!Number.isSafeInteger(value)) throw mismatch(scalar, "int");
      return value;
    },
    parseFlag: (text) => {
      const value = /^[-+]?(\d+|0x[\da-f]+|0o?[0-7]+)$/i.test(text)
        ? parseNumber(text)
        : Number.NaN;
      if (!Number.isSafeInteger(value)) throw new GoError("parse error");
      return value;
    },
    print: identity,
  },
  float: {
    goTypeName: "float64",
    parseYaml: (scalar) => {
      if (scalar.tag !== "int" && scalar.tag !== "float") throw mismatch(scalar, "float64");
      return parseNumber(scalar.text);
    },
    parseFlag: (text) => {
      const value = parseGoFloat(text);
      if (value === undefined) throw new GoError("parse error");
      return value;
    },
    print: identity,
  },
  duration: {
    goTypeName: "time.Duration",
    parseYaml: (scalar) => {
      if (scalar.tag === "int") return BigInt(parseNumber(scalar.text));
      try {
        return parseGoDuration(scalar.text);
      } catch {
        throw mismatch(scalar, "time.Duration");
      }
    },
    parseFlag: (text) => {
      try {
        return parseGoDuration(text);
      } catch {
        throw new GoError("parse error");
      }
    },
    print: (value) => printGoDuration(value as bigint),
  },
  span: {
    goTypeName: "model.Duration",
    parseYaml: ({ text }) => parsePromDuration(text),
    parseFlag: parsePromDuration,
    print: (value) => {
      const ns = value as bigint;
      return ns % NS_PER_MS === 0n ? printPromDuration(ns) : printGoDuration(ns);
    },
  },
  size: {
    goTypeName: "flagext.ByteSize",
    parseYaml: ({ text }) => parseSize(text),
    parseFlag: parseSize,
    print: (value) => printSize(value as number),
  },
  window: {
    goTypeName: "flagext.Bytes",
    parseYaml: ({ text }) => parseGrpcWindowSize(text),
    parseFlag: parseGrpcWindowSize,
    print: (value) => printGrpcWindowSize(value as number),
  },
  day: {
    goTypeName: "string",
    parseYaml: ({ text }) => parseDay(text),
    parseFlag: parseDay,
    print: identity,
  },
};

/** Builds the error that Go's YAML library reports for a value of the wrong type. */
export function mismatch({ text, tag }: ScalarText, goTypeName: string): GoError {
  const short = text.length > 10 ? `${text.slice(0, 7)}...` : text;
  return new GoError(`cannot unmarshal !!${tag} \`${short}\` into ${goTypeName}`);
}

/** Resolves the tag of an unquoted scalar. Quoted scalars are always strings. */
export function resolveTag(text: string): Tag {
  if (/^(|~|null|Null|NULL)$/.test(text)) return "null";
  if (/^(true|false|yes|no|on|off|True|False|Yes|No|On|Off|TRUE|FALSE|YES|NO|ON|OFF)$/.test(text))
    return "bool";
  // Integers are binary, hexadecimal, octal or decimal, and may contain underscores.
  if (/^[-+]?(0b[01_]+|0x[\da-fA-F_]+|0o?[0-7_]+|[1-9][\d_]*|0)$/.test(text)) return "int";
  if (/^[-+]?(\.\d+|\d[\d_]*(\.\d*)?)([eE][-+]?\d+)?$/.test(text)) return "float";
  return /^[-+]?\.(inf|Inf|INF)$|^\.(nan|NaN|NAN)$/.test(text) ? "float" : "str";
}

function parseNumber(text: string): number {
  const sign = text.startsWith("-") ? -1 : 1;
  const digits = text.replace(/^[-+]/, "").replaceAll("_", "").toLowerCase();
  if (digits === ".inf") return sign * Number.POSITIVE_INFINITY;
  if (digits === ".nan") return Number.NaN;
  // A leading zero means base eight, as in Go and YAML 1.1.
  if (/^0[0-7]+$/.test(digits)) return sign * Number.parseInt(digits, 8);
  return sign * Number(digits);
}

/** Converts a scalar in a free-form block. */
export function toFreeFormScalar({ text, tag }: ScalarText): Value {
  switch (tag) {
    case "null":
      return "";
    case "bool":
      return /^(y|on|t)/i.test(text);
    case "int":
    case "float": {
      const value = parseNumber(text);
      // An integer too large to be exact stays a string.
      return Number.isInteger(value) && !Number.isSafeInteger(value) ? text : value;
    }
    case "str":
      return text;
  }
}

/** Formats an invalid flag value as Go's flag package does. */
export function invalidFlagValueMessage(
  name: string,
  type: ScalarType,
  value: string,
  error: unknown,
): string {
  const reason = error instanceof Error ? error.message : String(error);
  const what = type === "bool" ? "boolean value" : "value";
  const flagText = type === "bool" ? `for -${name}` : `for flag -${name}`;
  return `invalid ${what} ${quote(value)} ${flagText}: ${reason}`;
}

/** Parses the values of LogQL literals. */
import { escapeByte, rawBytes, rawText } from "../../lib/bytes/raw-text.ts";
import { parseByteSize } from "../../lib/go/byte-size.ts";
import { parseGoDuration, parsePromDuration } from "../../lib/go/duration.ts";
import { floatError, parseGoFloat } from "../../lib/go/float.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { parseGoInt } from "../../lib/go/integer.ts";
import { unquoteString } from "../../lib/go/unquote.ts";
import { ParseError } from "./errors.ts";

/** Parses a Prometheus (`1d12h`) or Go (`1.5h`) duration to nanoseconds, or returns undefined. */
export function readDuration(text: string): bigint | undefined {
  return tryParse(() => parsePromDuration(text)) ?? readGoDuration(text);
}

/** Parses a Go duration such as `-1.5h` to nanoseconds, or returns undefined. */
export function readGoDuration(text: string): bigint | undefined {
  return tryParse(() => parseGoDuration(text));
}

/** Parses a size such as `1.5KiB` to bytes, or returns undefined. */
export function readBytes(text: string): bigint | undefined {
  const bytes = parseByteSize(text);
  return bytes === undefined ? undefined : BigInt(bytes);
}

/**
 * Parses a non-negative integer, or returns undefined. `0x1F`, `0o17` and `0b11` are accepted, as
 * in Prometheus; `017` is 17, as in Loki.
 */
export function readInteger(text: string): number | undefined {
  if (/^\d+$/.test(text)) return Number(text);
  const value = /^0[xob]/i.test(text) ? parseGoInt(text) : undefined;
  return value === undefined ? undefined : Number(value);
}

/**
 * Parses a number or throws ParseError. `description` is inserted in the error message; Loki uses
 * `float`, `literal as a float` or `vectorExpr as a float`.
 */
export function readNumber(text: string, description: string): number {
  const value = parseGoFloat(text) ?? readInteger(text);
  if (value === undefined)
    throw new ParseError(`unable to parse ${description}: ${floatError(text)}`);
  return value;
}

/**
 * Unescapes the body of a double-quoted string, or returns undefined for an invalid escape. `\xhh`
 * and `\ooo` bytes are combined as UTF-8; invalid sequences are preserved as in raw-text.ts.
 */
export function unquote(body: string): string | undefined {
  // Fast path: nothing is escaped.
  if (!body.includes("\\")) return body;
  let hasBytes = false;
  const byteText = (byte: number) => {
    hasBytes = true;
    return escapeByte(byte);
  };
  const text = unquoteString(`"${body}"`, byteText, "\ufffd");
  return hasBytes ? text?.replace(ESCAPED_BYTES, joinBytes) : text;
}

/**
 * Matches a run of escaped bytes such as `\xc3\xa9`. Each is held as a lone surrogate until the
 * whole run is decoded as UTF-8.
 */
const ESCAPED_BYTES = /(?:(?<![\ud800-\udbff])[\udc80-\udcff])+/g;

function joinBytes(units: string): string {
  return rawText(rawBytes(units));
}

function tryParse<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof GoError) return undefined;
    throw error;
  }
}

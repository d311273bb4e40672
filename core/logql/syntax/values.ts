/** What the literals of LogQL stand for. */
import { escapeByte, rawBytes, rawText } from "../../bytes/raw-text.ts";
import { parseByteSize } from "../../golang/bytes-size.ts";
import { parseGoDuration, parsePromDuration } from "../../golang/duration.ts";
import { floatError, parseGoFloat } from "../../golang/float.ts";
import { GoError } from "../../golang/go-error.ts";
import { parseGoInt } from "../../golang/integer.ts";
import { unquoteString } from "../../golang/unquote.ts";
import { ParseError } from "./errors.ts";

/** Nanoseconds of `1d12h` as Prometheus reads it, else of `1.5h` as Go does; undefined when neither. */
export function readDuration(text: string): bigint | undefined {
  return given(() => parsePromDuration(text)) ?? readGoDuration(text);
}

/** Nanoseconds of `-1.5h`; undefined when the text is none. */
export function readGoDuration(text: string): bigint | undefined {
  return given(() => parseGoDuration(text));
}

/** Bytes of `1.5KiB`; undefined when the text is none. */
export function readBytes(text: string): bigint | undefined {
  const bytes = parseByteSize(text);
  return bytes === undefined ? undefined : BigInt(bytes);
}

/**
 * A whole number above or equal to 0. As in Prometheus `0x1F`, `0o17` and `0b11` are numbers; `017` is 17,
 * for Loki reads it so. Undefined when the text is none.
 */
export function readWhole(text: string): number | undefined {
  if (/^\d+$/.test(text)) return Number(text);
  const value = /^0[xob]/i.test(text) ? parseGoInt(text) : undefined;
  return value === undefined ? undefined : Number(value);
}

/** `what` is what Loki says of the number: `literal as a float`, `float`, `vectorExpr as a float`. */
export function readNumber(text: string, what: string): number {
  const value = parseGoFloat(text) ?? readWhole(text);
  if (value === undefined) throw new ParseError(`unable to parse ${what}: ${floatError(text)}`);
  return value;
}

/**
 * What a string in double quotes says, given without the quotes. Undefined when an escape stands for no
 * character. Bytes written as `\xhh` and `\ooo` are put together as UTF-8; what is none stays as raw-text.ts keeps it.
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
  return hasBytes ? text?.replace(BYTES, joinBytes) : text;
}

/** Escaped bytes above 0x7f wait here, as low surrogates that stand alone, until all of them are known. */
const BYTES = /(?:(?<![\ud800-\udbff])[\udc80-\udcff])+/g;

function joinBytes(units: string): string {
  return rawText(rawBytes(units));
}

function given<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof GoError) return undefined;
    throw error;
  }
}

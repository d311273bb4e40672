/**
 * The template functions `b64enc` and `b64dec`: standard padded base64. Invalid input is reported
 * at the same byte offset as in Go, because the message appears in query results.
 */
import { Buffer } from "node:buffer";
import { rawBytes, rawText } from "../bytes/raw-text.ts";

const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const PADDING = 0x3d;
const NEWLINE = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export function encodeBase64(text: string): string {
  return Buffer.from(rawBytes(text)).toString("base64");
}

/** For invalid input, returns the error message as the value, as Loki does. */
export function decodeBase64(text: string): string {
  const bytes = rawBytes(text);
  const invalidOffset = findInvalidByte(bytes);
  if (invalidOffset >= 0) return `illegal base64 data at input byte ${invalidOffset}`;
  return rawText(new Uint8Array(Buffer.from(text, "base64")));
}

/** Like `decodeBase64`, but the padding may be missing, as it is in a JWT. */
export function decodeUnpaddedBase64(text: string): string {
  const padded = text + "=".repeat(-text.replace(/[\r\n]/g, "").length & 3);
  return decodeBase64(!text.includes("=") && findInvalidByte(rawBytes(padded)) < 0 ? padded : text);
}

/** Returns the offset that Go reports as invalid, or -1. Line breaks are ignored. */
function findInvalidByte(bytes: Uint8Array): number {
  let groupIndex = 0;
  for (let offset = 0; offset < bytes.length; offset++) {
    const char = String.fromCharCode(bytes[offset]!);
    if (char === "\n" || char === "\r") continue;
    if (char === "=") return findInvalidPadding(bytes, offset, groupIndex);
    if (!ALPHABET.includes(char)) return offset;
    groupIndex = (groupIndex + 1) % 4;
  }
  // If the last group of four is incomplete, Go reports the offset at which it starts.
  return groupIndex === 0 ? -1 : bytes.length - groupIndex;
}

/** `offset` is the offset of the first `=`, and `groupIndex` its position in its group of four. */
function findInvalidPadding(bytes: Uint8Array, offset: number, groupIndex: number): number {
  // A valid last group is `xx==` or `xxx=`, and only line breaks may follow it.
  if (groupIndex < 2) return offset;
  let next = skipBreaks(bytes, offset + 1);
  if (groupIndex === 2) {
    if (next === bytes.length) return bytes.length;
    if (bytes[next] !== PADDING) return next - 1;
    next = skipBreaks(bytes, next + 1);
  }
  return next < bytes.length ? next : -1;
}

function skipBreaks(bytes: Uint8Array, from: number): number {
  let offset = from;
  while (bytes[offset] === NEWLINE || bytes[offset] === CARRIAGE_RETURN) offset += 1;
  return offset;
}

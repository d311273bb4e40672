/** Hex and base64. */
import { Buffer } from "node:buffer";

export function toHex(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return asBuffer(bytes).toString("hex", start, end);
}

export function fromHex(text: string): Uint8Array<ArrayBuffer> {
  return new Uint8Array(Buffer.from(text, "hex"));
}

/** Encodes bytes as standard, padded base64. */
export function toBase64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("base64");
}

/** Returns undefined for invalid base64, which `atob` rejects and `Buffer` would not. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> | undefined {
  try {
    return new Uint8Array(Buffer.from(atob(text), "latin1"));
  } catch {
    return undefined;
  }
}

function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

/** Helpers with which the gRPC client and server exchange raw message bytes with grpc-js. */
import type { Readable } from "node:stream";

export function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Views a Buffer as a plain Uint8Array, whose `slice` copies. A Buffer's `slice` shares memory, so
 * one retained log line would keep its whole message alive.
 */
export function toBytes(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
}

/**
 * Yields the incoming messages of a call. Ending the iteration leaves the stream open, because the
 * other direction may still be in use.
 */
export async function* readMessages(stream: Readable): AsyncGenerator<Uint8Array> {
  for await (const message of stream.iterator({ destroyOnReturn: false })) yield message;
}

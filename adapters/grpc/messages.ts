/** Messages go through grpc-js as they are, and streams of them are read one by one. */
import type { Readable } from "node:stream";

export function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Not a Buffer, whose `slice` is a view: a line that is kept would keep its whole message. */
export function toBytes(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
}

/** What a stream brings. Leaving the loop leaves the stream open: the other direction may go on. */
export async function* messagesOf(stream: Readable): AsyncGenerator<Uint8Array> {
  for await (const message of stream.iterator({ destroyOnReturn: false })) yield message;
}

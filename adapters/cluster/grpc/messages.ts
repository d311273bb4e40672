/** Helpers with which the gRPC client and server exchange raw message bytes with grpc-js. */
import type { Readable, Writable } from "node:stream";
import { type MemoryHolder, unlimitedMemory } from "../../../core/lib/concurrency/memory-budget.ts";
import { unlessAborted } from "../../../core/lib/concurrency/unless-aborted.ts";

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
 * Yields the incoming messages of a call, and charges those that have arrived but are not read yet.
 * The signal must abort if the caller may abandon the iteration. Ending the iteration leaves the
 * stream open, because the other direction may still be in use.
 */
export async function* readMessages(
  stream: Readable,
  memory: MemoryHolder | undefined,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const unread = memory?.createReservation() ?? unlimitedMemory();
  const close = () => unread.close();
  if (signal?.aborted) close();
  signal?.addEventListener("abort", close, { once: true });
  const push = stream.push.bind(stream);
  stream.push = (message: Uint8Array | null) => {
    unread.forceReserve(message?.length ?? 0);
    return push(message);
  };
  try {
    for await (const message of stream.iterator({ destroyOnReturn: false })) {
      unread.release(message.length);
      yield message;
    }
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/**
 * Reserves memory for an outgoing message and for the framed copy that grpc-js makes of it. Both
 * stay in memory while the peer does not read. The caller closes the result once it is sent.
 */
export function reserveOutgoing(message: Uint8Array, memory: MemoryHolder | undefined) {
  const reservation = memory?.createReservation();
  reservation?.forceReserve(2 * message.length);
  return reservation;
}

/** Resolves when the message has been written, or the signal aborts. */
export async function writeMessage(
  stream: Writable,
  message: Uint8Array,
  memory: MemoryHolder | undefined,
  signal: AbortSignal,
): Promise<void> {
  const reservation = reserveOutgoing(message, memory);
  const written = new Promise((resolve) => stream.write(message, resolve));
  await unlessAborted(signal, written).finally(() => reservation?.close());
}

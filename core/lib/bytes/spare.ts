/**
 * Buffers that are used again, for the copies that every pushed byte gets. Fresh memory is zeroed, comes from the system page
 * by page, and counts towards the next collection of garbage even when it is released at once.
 */
import type { Loan } from "../../model/loan.ts";
import { shared } from "./copy.ts";
import { release } from "./release.ts";
import { SpareBuffers } from "./spare-buffers.ts";

/** Smaller ones cost less than a look for one; larger ones are too rare to be worth their room. */
const SIZE_MIN = 32 << 10;
const SHARED_SIZE_MIN = 8 << 10;
const SIZE_MAX = 2 << 20;
const SPARE_BYTES_MAX = 6 << 20;
/** A loan gives back at once what was cut while it lasted, and as much is wanted during the next. */
const LENT_BYTES_MAX = 32 << 20;
/** When so many buffers have come back since a loan ended, no next one is expected. */
const LENT_RETURNS = 1024;
/** What a flush lets go of at once. */
const SHARED_BYTES_MAX = 32 << 20;

let returnsSinceLoan = LENT_RETURNS;

const plainSpares = new SpareBuffers({
  make: (size) => new ArrayBuffer(size),
  bytesMax: () => (returnsSinceLoan < LENT_RETURNS ? LENT_BYTES_MAX : SPARE_BYTES_MAX),
});
const sharedSpares = new SpareBuffers({
  make: (size) => new SharedArrayBuffer(size),
  bytesMax: () => SHARED_BYTES_MAX,
});

/** By buffer, how many use it: who took it, and loans. */
const users = new WeakMap<ArrayBufferLike, number>();

/** At least `size` bytes, with whatever they held before: only what is written may be shown to anybody. */
export function takeBuffer(size: number): Uint8Array {
  if (size < SIZE_MIN || size > SIZE_MAX) return new Uint8Array(size);
  return taken(plainSpares, size);
}

/**
 * A copy in memory that threads share, for bytes that stay for seconds or minutes. Such memory cannot be released, and only a
 * full collection finds it, which stops the thread: so it is given to `returnBuffer` in the end.
 */
export function takeSharedCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length < SHARED_SIZE_MIN || length > SIZE_MAX || typeof SharedArrayBuffer === "undefined")
    return shared(bytes);
  const copy = taken(sharedSpares, length).subarray(0, length);
  copy.set(bytes);
  return copy;
}

/** Whether these bytes lie in a buffer that was taken here, and that somebody still uses. */
export function isTaken({ buffer }: Uint8Array): boolean {
  return users.has(buffer);
}

/**
 * The whole buffer of these bytes is somebody else's afterwards, or after its last loan: only whoever owns it and has no view of
 * it left may call this, and once. One that was not taken here is released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  if (isTaken(bytes)) {
    if (sparesOf(bytes.buffer) === plainSpares) returnsSinceLoan++;
    leave(bytes.buffer);
  } else if (!plainSpares.has(bytes.buffer)) release(bytes);
}

/** To be called now and then: spare buffers go when none was asked for since the call before. */
export function releaseUnwanted(): void {
  plainSpares.releaseUnwanted();
  sharedSpares.releaseUnwanted();
}

/**
 * Whoever makes one ends it. Without loans each head and block that a query has seen becomes garbage that only a full collection
 * finds, and a busy server has one every few seconds.
 */
export class BufferLoan implements Loan {
  #buffers: ArrayBufferLike[] | undefined = [];

  add({ buffer }: Uint8Array): boolean {
    const count = users.get(buffer);
    if (count === undefined || this.#buffers === undefined) return false;
    users.set(buffer, count + 1);
    this.#buffers.push(buffer);
    return true;
  }

  /** A part that was called off may still read them on its thread, and find other bytes: nobody takes its result or its error. */
  end(): void {
    for (const buffer of this.#buffers ?? []) {
      returnsSinceLoan = 0;
      leave(buffer);
    }
    this.#buffers = undefined;
  }
}

function taken(spares: SpareBuffers, size: number): Uint8Array {
  const buffer = spares.take(size);
  users.set(buffer, 1);
  return new Uint8Array(buffer);
}

function leave(buffer: ArrayBufferLike): void {
  const count = users.get(buffer)!;
  if (count > 1) return void users.set(buffer, count - 1);
  users.delete(buffer);
  sparesOf(buffer).keep(buffer);
}

function sparesOf(buffer: ArrayBufferLike): SpareBuffers {
  return buffer instanceof ArrayBuffer ? plainSpares : sharedSpares;
}

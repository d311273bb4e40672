/**
 * Buffers that are used again, for the two copies that every pushed byte gets. Fresh memory is zeroed, comes from the system page
 * by page, and counts towards the next collection of garbage even when it is released at once.
 */
import type { Loan } from "../model/loan.ts";
import { release } from "./release.ts";

/** Smaller ones cost less than a look for one; larger ones are too rare to be worth their room. */
const [SIZE_MIN, SIZE_MAX] = [32 << 10, 2 << 20];
const SPARE_BYTES_MAX = 6 << 20;
/** A loan gives back at once what was cut while it lasted, and as much is wanted during the next. */
const LENT_BYTES_MAX = 32 << 20;
/** When so many buffers have come back since a loan ended, no next one is expected. */
const LENT_RETURNS = 1024;
/** Sizes are rounded up to one of so many between two powers of two, so that the next of about that size fits. */
const STEPS = 8;
/** Whoever takes a buffer may hold it for long: it is at most so many times what was asked for. */
const FIT = 1.25;

/** The one that came back last is at the end. */
const spare: ArrayBuffer[] = [];
/** By buffer, how many use it: who took it, and loans. */
const users = new WeakMap<ArrayBufferLike, number>();

let returnsSinceLoan = LENT_RETURNS;
let wasTaken = false;

/** At least `size` bytes, with whatever they held before: only what is written may be shown to anybody. */
export function takeBuffer(size: number): Uint8Array {
  if (size < SIZE_MIN || size > SIZE_MAX) return new Uint8Array(size);
  wasTaken = true;
  const buffer = takeSpare(size) ?? new ArrayBuffer(roundedUp(size));
  users.set(buffer, 1);
  return new Uint8Array(buffer);
}

/**
 * The whole buffer of these bytes is somebody else's afterwards, or after its last loan: only whoever owns it and has no view of
 * it left may call this, and once. One that is not from `takeBuffer` is released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  const buffer = bytes.buffer as ArrayBuffer;
  if (users.has(buffer)) {
    returnsSinceLoan++;
    leave(buffer);
  } else if (!spare.includes(buffer)) release(bytes);
}

/** To be called now and then: spare buffers go when none was asked for since the call before. */
export function releaseUnwanted(): void {
  if (!wasTaken) for (const buffer of spare.splice(0)) release(new Uint8Array(buffer));
  wasTaken = false;
}

/**
 * Whoever makes one ends it. Without loans each head that a query has seen becomes garbage that only a full collection finds,
 * and a busy server has one every few seconds.
 */
export class BufferLoan implements Loan {
  #buffers: ArrayBuffer[] | undefined = [];

  add(bytes: Uint8Array): boolean {
    const buffer = bytes.buffer as ArrayBuffer;
    const count = users.get(buffer);
    if (count === undefined || this.#buffers === undefined) return false;
    users.set(buffer, count + 1);
    this.#buffers.push(buffer);
    return true;
  }

  end(): void {
    for (const buffer of this.#buffers ?? []) {
      returnsSinceLoan = 0;
      leave(buffer);
    }
    this.#buffers = undefined;
  }
}

function leave(buffer: ArrayBuffer): void {
  const count = users.get(buffer)!;
  if (count > 1) return void users.set(buffer, count - 1);
  users.delete(buffer);
  spare.push(buffer);
  const bytesMax = returnsSinceLoan < LENT_RETURNS ? LENT_BYTES_MAX : SPARE_BYTES_MAX;
  while (spareBytes() > bytesMax) release(new Uint8Array(spare.shift()!));
}

function spareBytes(): number {
  return spare.reduce((sum, { byteLength }) => sum + byteLength, 0);
}

function takeSpare(size: number): ArrayBuffer | undefined {
  for (let at = spare.length - 1; at >= 0; at--) {
    const { byteLength } = spare[at]!;
    if (byteLength < size || byteLength > FIT * size) continue;
    return spare.splice(at, 1)[0];
  }
  return undefined;
}

function roundedUp(size: number): number {
  const step = 2 ** (31 - Math.clz32(size)) / STEPS;
  return Math.ceil(size / step) * step;
}

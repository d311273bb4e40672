/** The terms of a lease as objects of the store: written once, read by everybody (lease.ts). */
import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Journal, NOOP_LOGGER } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { LEASES } from "./places.ts";

/** How long a term lasts. */
export const TERM_MS = 60_000;

/** How long a term that cannot be read is somebody's, unless said otherwise: two intervals of Loki's compactor. */
const UNREAD_MS = 20 * 60_000;

export interface Term {
  readonly number: number;
  readonly holder: string;
  /** When it was made, and its end; Unix milliseconds. The end is 0 for a term that was given back. */
  readonly atMs: number;
  readonly endMs: number;
}

export interface LeaseParts {
  readonly store: ObjectStore;
  readonly clock: Clock;
  /** Names this process, for whoever waits for it. */
  readonly holder: string;
  /**
   * For so long after another gave the lease back it is left to that one, 0 unless given: of several
   * servers one then stays the compactor while it lives.
   */
  readonly yieldMs?: number;
  /** How long a term that cannot be read counts as held. */
  readonly unreadMs?: number;
  readonly journal?: Journal;
}

type TermTime = Pick<Term, "atMs" | "endMs">;

/** False when the number is another's, or a higher one is there. */
export async function makeTerm(
  { store, holder }: LeaseParts,
  number: number,
  { atMs, endMs }: TermTime,
): Promise<boolean> {
  if (
    !(await store.put(keyOf(number), encodeVersionedJson({ holder, atMs, endMs }), {
      ifAbsent: true,
    }))
  ) {
    // A put whose answer was lost is ours all the same.
    const made = await readTerm(store, number).catch(() => undefined);
    if (made?.holder !== holder || made.endMs !== endMs) return false;
  }
  return (await termsOf(store)).at(-1) === number;
}

/** For who has the lease: on a full store terms that do not count make room for the next one. */
export async function makeTermInRoom(
  parts: LeaseParts,
  number: number,
  time: TermTime,
): Promise<boolean> {
  try {
    return await makeTerm(parts, number, time);
  } catch {
    for (const key of await oldTerms(parts.store)) await parts.store.delete(key);
    return await makeTerm(parts, number, time);
  }
}

/** Terms are consecutive, so those that a lagging listing omits are found by their keys. */
export async function termsOf(store: ObjectStore): Promise<number[]> {
  const terms = await listedTerms(store);
  for (let next = (terms.at(-1) ?? 0) + 1; await store.get(keyOf(next)); next++) terms.push(next);
  return terms;
}

/** The last of them must never be deleted: the search for unlisted terms starts there. */
async function listedTerms(store: ObjectStore): Promise<number[]> {
  const terms: number[] = [];
  for await (const { key } of store.list(LEASES)) {
    const digits = /^\d{12}$/.exec(key.slice(LEASES.length));
    if (digits !== null) terms.push(Number(digits[0]));
  }
  return terms;
}

/**
 * Terms that do not count any more: all but the highest. One that is made again under such a number
 * finds the higher one.
 */
export async function oldTerms(store: ObjectStore): Promise<string[]> {
  return (await listedTerms(store)).slice(0, -1).map(keyOf);
}

/** The term that counts; one that cannot be read as one that is held for so long after it was written. */
export async function lastTerm(parts: LeaseParts, number: number): Promise<Term | undefined> {
  const { store, clock, journal = NOOP_LOGGER, unreadMs = UNREAD_MS } = parts;
  try {
    return await readTerm(store, number);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    const key = keyOf(number);
    // The store says since when it stands; by that every process comes to the same answer.
    const endMs = (await writtenMs(store, key)) + unreadMs;
    const holder = `an unknown holder whose lease cannot be read (${key}: ${error.message})`;
    if (clock.nowMs() < endMs) return { number, holder, atMs: 0, endMs };
    journal.log("warn", "took over a lease that cannot be read and did not change", {
      key,
      err: error.message,
    });
    return undefined;
  }
}

async function writtenMs(store: ObjectStore, key: string): Promise<number> {
  for await (const info of store.list(key)) {
    if (info.key === key && info.modifiedMs !== undefined) return info.modifiedMs;
  }
  throw new Unavailable(`the store does not say when ${key} was written`);
}

/** Undefined when there is none; throws Corrupt. */
export async function readTerm(store: ObjectStore, number: number): Promise<Term | undefined> {
  const bytes = await store.get(keyOf(number));
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const atMs = readIntegerField(fields, "atMs");
  const endMs = readIntegerField(fields, "endMs");
  const { holder } = fields;
  if (typeof holder !== "string") throw new Corrupt(`holder is ${JSON.stringify(holder)}`);
  // Nobody takes a longer one: without a checksum, a flipped digit would hold the bucket for years.
  if (endMs > atMs + 2 * TERM_MS) throw new Corrupt(`it lasts from ${atMs} to ${endMs}`);
  return { number, holder, atMs, endMs };
}

export async function forgetBefore(store: ObjectStore, number: number): Promise<void> {
  for (const term of (await listedTerms(store)).slice(0, -1))
    if (term < number) await store.delete(keyOf(term));
}

function keyOf(number: number): string {
  return `${LEASES}${number.toString().padStart(12, "0")}`;
}

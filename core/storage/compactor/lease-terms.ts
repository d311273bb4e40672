/**
 * Reads and writes lease terms, which are immutable objects in the store. See lease.ts for the
 * protocol.
 */
import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { LEASE_PREFIX } from "./keys.ts";

/** How long a term lasts. */
export const TERM_MS = 60_000;

/**
 * The default time for which an unreadable term counts as held: two intervals of Loki's compactor.
 */
const UNREADABLE_TERM_MS = 20 * 60_000;

export interface Term {
  readonly number: number;
  readonly holder: string;
  /** Creation and expiry times in Unix milliseconds. `endMs` is 0 for a released lease. */
  readonly atMs: number;
  readonly endMs: number;
}

export interface LeaseDeps {
  readonly store: ObjectStore;
  readonly clock: Clock;
  /** Identifies this process to other contenders. */
  readonly holder: string;
  /**
   * How long a released lease stays reserved for its previous holder; 0 by default. This keeps one
   * of several servers the compactor while it is alive.
   */
  readonly yieldMs?: number;
  /** How long a term that cannot be read counts as held. */
  readonly unreadMs?: number;
  readonly logger?: Logger;
}

type TermTime = Pick<Term, "atMs" | "endMs">;

/** Returns false if another process owns this number or a higher term exists. */
export async function createTerm(
  { store, holder }: LeaseDeps,
  number: number,
  { atMs, endMs }: TermTime,
): Promise<boolean> {
  if (
    !(await store.put(termKey(number), encodeVersionedJson({ holder, atMs, endMs }), {
      ifAbsent: true,
    }))
  ) {
    // The put may have succeeded even though its response was lost.
    const existing = await readTerm(store, number).catch(() => undefined);
    if (existing?.holder !== holder || existing.endMs !== endMs) return false;
  }
  return (await findTerms(store)).at(-1) === number;
}

/**
 * For the lease holder only. If the write fails, as on a full store, deletes obsolete terms and
 * retries.
 */
export async function createTermFreeingSpace(
  deps: LeaseDeps,
  number: number,
  time: TermTime,
): Promise<boolean> {
  try {
    return await createTerm(deps, number, time);
  } catch {
    for (const key of await listObsoleteTerms(deps.store)) await deps.store.delete(key);
    return await createTerm(deps, number, time);
  }
}

/** Terms are consecutive, so those that a lagging listing omits are found by their keys. */
export async function findTerms(store: ObjectStore): Promise<number[]> {
  const terms = await listTerms(store);
  for (let next = (terms.at(-1) ?? 0) + 1; await store.get(termKey(next)); next++) terms.push(next);
  return terms;
}

/** The last of them must never be deleted: the search for unlisted terms starts there. */
async function listTerms(store: ObjectStore): Promise<number[]> {
  const terms: number[] = [];
  for await (const { key } of store.list(LEASE_PREFIX)) {
    const digits = /^\d{12}$/.exec(key.slice(LEASE_PREFIX.length));
    if (digits !== null) terms.push(Number(digits[0]));
  }
  return terms;
}

/**
 * Returns the keys of all terms but the highest. They are safe to delete: a process that reuses
 * such a number then finds the higher term.
 */
export async function listObsoleteTerms(store: ObjectStore): Promise<string[]> {
  return (await listTerms(store)).slice(0, -1).map(termKey);
}

/** Reads the current term. An unreadable one counts as held for `unreadMs` after it was written. */
export async function readCurrentTerm(deps: LeaseDeps, number: number): Promise<Term | undefined> {
  const { store, clock, logger = NOOP_LOGGER, unreadMs = UNREADABLE_TERM_MS } = deps;
  try {
    return await readTerm(store, number);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    const key = termKey(number);
    // Using the store's modification time makes all processes agree.
    const endMs = (await readModifiedMs(store, key)) + unreadMs;
    const holder = `an unknown holder whose lease cannot be read (${key}: ${error.message})`;
    if (clock.nowMs() < endMs) return { number, holder, atMs: 0, endMs };
    logger.log("warn", "took over a lease that cannot be read and did not change", {
      key,
      err: error.message,
    });
    return undefined;
  }
}

async function readModifiedMs(store: ObjectStore, key: string): Promise<number> {
  for await (const info of store.list(key)) {
    if (info.key === key && info.modifiedMs !== undefined) return info.modifiedMs;
  }
  throw new Unavailable(`the store does not say when ${key} was written`);
}

/** Returns undefined if the term does not exist. Throws Corrupt. */
export async function readTerm(store: ObjectStore, number: number): Promise<Term | undefined> {
  const bytes = await store.get(termKey(number));
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const atMs = readIntegerField(fields, "atMs");
  const endMs = readIntegerField(fields, "endMs");
  const { holder } = fields;
  if (typeof holder !== "string") throw new Corrupt(`holder is ${JSON.stringify(holder)}`);
  // No valid term is this long. Without a checksum, a flipped digit could lock the bucket for
  // years.
  if (endMs > atMs + 2 * TERM_MS) throw new Corrupt(`it lasts from ${atMs} to ${endMs}`);
  return { number, holder, atMs, endMs };
}

export async function deleteTermsBefore(store: ObjectStore, number: number): Promise<void> {
  for (const term of (await listTerms(store)).slice(0, -1))
    if (term < number) await store.delete(termKey(term));
}

function termKey(number: number): string {
  return `${LEASE_PREFIX}${number.toString().padStart(12, "0")}`;
}

/**
 * The stored form of the compactor's lease (see lease.ts). Each acquisition, renewal and release
 * writes the next in a sequence of numbered, immutable objects, called terms. This file lists,
 * reads, creates and deletes them.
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
  /** Set while other compactors may lease parts of the work. They should finish by then. */
  readonly sharedUntilMs?: number | undefined;
}

/** Identifies a sequence of terms: that of the whole store, or of one part of the work. */
interface TermFolder {
  readonly store: ObjectStore;
  readonly part?: number;
}

export interface LeaseDeps extends TermFolder {
  readonly clock: Clock;
  /** Identifies this process to other contenders. */
  readonly holder: string;
  /**
   * How long a released lease stays reserved for its previous holder; 0 by default. This keeps one
   * of several servers the compactor while it is alive.
   */
  readonly reservationMs?: number;
  /** How long a term that cannot be read counts as held. */
  readonly unreadableTermMs?: number;
  readonly logger?: Logger;
  readonly signal?: AbortSignal | undefined;
}

type TermTime = Pick<Term, "atMs" | "endMs" | "sharedUntilMs">;

/**
 * Tries to write the term with this number. Returns false if another process owns the number or a
 * higher term exists.
 */
export async function createTerm(
  deps: LeaseDeps,
  number: number,
  time: TermTime,
): Promise<boolean> {
  const { store, holder } = deps;
  const bytes = encodeVersionedJson({ holder, ...time });
  const isCreated = await store.put(termKey(deps, number), bytes, { ifAbsent: true });
  if (!isCreated) {
    // The put may have succeeded even though its response was lost.
    const existing = await readTerm(deps, number).catch(() => undefined);
    if (existing?.holder !== holder || existing.endMs !== time.endMs) return false;
  }
  return (await listAndProbeTerms(deps)).at(-1) === number;
}

/**
 * Returns all term numbers. A stale listing may omit the newest, so the keys after the last listed
 * one are probed too.
 */
export async function listAndProbeTerms(folder: TermFolder): Promise<number[]> {
  const terms = await listTerms(folder);
  for (let next = (terms.at(-1) ?? 0) + 1; await folder.store.get(termKey(folder, next)); next++)
    terms.push(next);
  return terms;
}

/**
 * Returns the listed term numbers. The last one must never be deleted, because probing for newer
 * terms starts there.
 */
async function listTerms(folder: TermFolder): Promise<number[]> {
  const prefix = termPrefix(folder);
  const terms: number[] = [];
  for await (const { key } of folder.store.list(prefix)) {
    const digits = /^\d{12}$/.exec(key.slice(prefix.length));
    if (digits !== null) terms.push(Number(digits[0]));
  }
  return terms;
}

/**
 * Returns the keys of all terms but the highest. They are safe to delete: a process that reuses
 * such a number then finds the higher term.
 */
export async function listObsoleteTerms(store: ObjectStore): Promise<string[]> {
  return (await listTerms({ store })).slice(0, -1).map((term) => termKey({ store }, term));
}

/**
 * Reads the current term. An unreadable term counts as held until a timeout after it was written.
 */
export async function readCurrentTerm(deps: LeaseDeps, number: number): Promise<Term | undefined> {
  const { clock, logger = NOOP_LOGGER, unreadableTermMs = UNREADABLE_TERM_MS } = deps;
  try {
    return await readTerm(deps, number);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    const key = termKey(deps, number);
    // Using the store's modification time makes all processes agree.
    const atMs = await findModifiedMs(deps, number);
    if (atMs === undefined)
      throw new Unavailable(`the store does not report when ${key} was written`);
    const endMs = atMs + unreadableTermMs;
    const holder = `an unknown holder whose lease cannot be read (${key}: ${error.message})`;
    if (clock.nowMs() < endMs) return { number, holder, atMs, endMs };
    logger.log("warn", "took over a lease that cannot be read and did not change", {
      key,
      err: error.message,
    });
    return undefined;
  }
}

/** Returns when a term was written, by the store's clock. */
export async function findModifiedMs(
  folder: TermFolder,
  number: number,
): Promise<number | undefined> {
  const key = termKey(folder, number);
  for await (const info of folder.store.list(key)) if (info.key === key) return info.modifiedMs;
  return undefined;
}

/** Returns undefined if the term does not exist. Throws Corrupt. */
export async function readTerm(folder: TermFolder, number: number): Promise<Term | undefined> {
  const bytes = await folder.store.get(termKey(folder, number));
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const atMs = readIntegerField(fields, "atMs");
  const endMs = readIntegerField(fields, "endMs");
  const { holder } = fields;
  if (typeof holder !== "string") throw new Corrupt(`holder is ${JSON.stringify(holder)}`);
  // No valid term is this long. Without a checksum, a flipped digit could lock the bucket for
  // years.
  if (endMs > atMs + 2 * TERM_MS) throw new Corrupt(`it lasts from ${atMs} to ${endMs}`);
  const sharedUntilMs =
    "sharedUntilMs" in fields ? readIntegerField(fields, "sharedUntilMs") : undefined;
  return { number, holder, atMs, endMs, sharedUntilMs };
}

export async function deleteTermsBefore(folder: TermFolder, number: number): Promise<void> {
  for (const term of (await listTerms(folder)).slice(0, -1))
    if (term < number) await folder.store.delete(termKey(folder, term));
}

function termKey(folder: TermFolder, number: number): string {
  return `${termPrefix(folder)}${number.toString().padStart(12, "0")}`;
}

function termPrefix({ part }: TermFolder): string {
  return part === undefined ? LEASE_PREFIX : `${LEASE_PREFIX}part-${part}/`;
}

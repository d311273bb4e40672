/**
 * What a run of delete requests writes down: which ones it is about, and what it found for them, chunk by
 * chunk. It only makes receipts exact. Where it is damaged the deletes go on, and the log says that receipts
 * may be too small; where a later release wrote it, they wait for that one.
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import {
  decodeVersionedJson,
  formatVersionedJson,
  type JsonRecord,
  parseVersionedJson,
  UnknownVersion,
} from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Journal } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { BATCH, PROGRESS } from "./places.ts";

/** What became of a chunk. */
export type Outcome = "removed" | "rewritten";

export interface ChunkOutcome {
  /** The name of the chunk. */
  readonly chunk: string;
  readonly outcome: Outcome;
  /** Lines by request. */
  readonly lines: readonly (readonly [request: string, lines: number])[];
}

export interface Batch {
  readonly requests: ReadonlySet<string>;
  /** Every table was visited, and what is left waits for a chunk that cannot be read. */
  readonly isDone: boolean;
}

interface ReadParts {
  readonly store: ObjectStore;
  readonly journal: Journal;
}

/** Undefined when there is none, or a damaged one. Throws UnknownVersion. */
export async function readBatch({ store, journal }: ReadParts): Promise<Batch | undefined> {
  const bytes = await store.get(BATCH);
  if (bytes === undefined) return undefined;
  try {
    const { requests, isDone } = decodeVersionedJson(bytes);
    if (!Array.isArray(requests)) throw new Corrupt("it has no list of requests");
    return { requests: new Set(requests as string[]), isDone: isDone === true };
  } catch (error) {
    if (error instanceof UnknownVersion) {
      throw new UnknownVersion(`${BATCH}: ${error.message}`, { cause: error });
    }
    tellDamage(journal, BATCH, error);
    return undefined;
  }
}

/** Tests whether a tenant has requests in an interrupted run. Its receipts count by chunk name, so names must not change. */
export async function hasUnfinishedDeletes(parts: ReadParts): Promise<(tenant: string) => boolean> {
  try {
    const batch = await readBatch(parts);
    const requests = batch === undefined || batch.isDone ? [] : [...batch.requests];
    return (tenant) => requests.some((id) => id.startsWith(`${tenant}/`));
  } catch (error) {
    if (error instanceof UnknownVersion) return () => true;
    throw error;
  }
}

export async function readProgress(
  { store, journal }: ReadParts,
  key: string,
): Promise<ChunkOutcome[]> {
  const bytes = await store.get(key);
  const lines = bytes === undefined ? [] : fromUtf8(bytes).split("\n").slice(0, -1);
  return lines.flatMap((line) => {
    try {
      return [foundOf(parseVersionedJson(line))];
    } catch (error) {
      tellDamage(journal, key, error);
      return [];
    }
  });
}

function foundOf({ chunk, outcome, lines }: JsonRecord): ChunkOutcome {
  if (typeof chunk !== "string" || !Array.isArray(lines)) {
    throw new Corrupt("it does not say what was deleted");
  }
  return { chunk, outcome: outcome as Outcome, lines: lines as ChunkOutcome["lines"] };
}

function tellDamage(journal: Journal, key: string, error: unknown): void {
  if (!(error instanceof Corrupt)) throw error;
  journal.log("error", "receipts of deletes may be too small", { key, err: error.message });
}

/** The list of requests goes last: while it is there the run goes on. */
export async function forget(store: ObjectStore): Promise<void> {
  for (const key of await keysOf(store)) await store.delete(key);
  await store.delete(BATCH);
}

/** Where progress is written down. */
export async function keysOf(store: ObjectStore): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(PROGRESS)) keys.push(key);
  return keys;
}

export function printProgress(found: readonly ChunkOutcome[]): Uint8Array {
  return utf8(found.map((each) => formatVersionedJson({ ...each })).join(""));
}

/**
 * Stores how far the compactor has come with a batch of delete requests, so that the counts of
 * removed lines stay exact across a crash. The state is the batch's requests and what happened to
 * each chunk.
 *
 * If the state is corrupt, deletion continues and logs that the counts may be too low. If a later
 * release wrote it, deletion waits for that release.
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import {
  decodeVersionedJson,
  formatVersionedJson,
  type JsonRecord,
  parseVersionedJson,
  UnknownVersion,
} from "../../lib/bytes/versioned-json.ts";
import { ExternalSort, type SortFormat } from "../../lib/spill/external-sort.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { DELETE_BATCH_KEY, DELETE_PROGRESS_PREFIX } from "./keys.ts";
import { type MemoryDeps, withScratch } from "./task-memory.ts";

export type Outcome = "removed" | "rewritten";

export interface ChunkOutcome {
  /** The name of the chunk. */
  readonly chunk: string;
  readonly outcome: Outcome;
  /** The number of lines deleted by each request. */
  readonly lines: readonly (readonly [request: string, lines: number])[];
}

export interface Batch {
  readonly requests: ReadonlySet<string>;
  /** Whether the run visited every table. If so, `requests` holds only the blocked requests. */
  readonly isDone: boolean;
  /** The blocked requests whose progress may name chunks that are still indexed. */
  readonly interrupted: readonly string[];
}

interface ReadDeps {
  readonly store: ObjectStore;
  readonly logger: Logger;
}

/** Returns undefined if the batch is missing or corrupt. Throws UnknownVersion. */
export async function readBatch({ store, logger }: ReadDeps): Promise<Batch | undefined> {
  const bytes = await store.get(DELETE_BATCH_KEY);
  if (bytes === undefined) return undefined;
  try {
    const { requests, isDone, interrupted } = decodeVersionedJson(bytes);
    if (!Array.isArray(requests)) throw new Corrupt("it has no list of requests");
    return {
      requests: new Set(requests as string[]),
      isDone: isDone === true,
      interrupted: Array.isArray(interrupted) ? interrupted : [],
    };
  } catch (error) {
    if (error instanceof UnknownVersion) {
      throw new UnknownVersion(`${DELETE_BATCH_KEY}: ${error.message}`, { cause: error });
    }
    logCorruption(logger, DELETE_BATCH_KEY, error);
    return undefined;
  }
}

/**
 * Returns a predicate for the tenants that have requests in an interrupted run. Their chunks must
 * not be replaced, because the run tracks its progress by chunk name.
 */
export async function hasUnfinishedDeletes(deps: ReadDeps): Promise<(tenant: string) => boolean> {
  try {
    const batch = await readBatch(deps);
    if (batch === undefined) return () => false;
    const requests = batch.isDone ? batch.interrupted : [...batch.requests];
    return (tenant) => requests.some((id) => id.startsWith(`${tenant}/`));
  } catch (error) {
    if (error instanceof UnknownVersion) return () => true;
    throw error;
  }
}

/** Visits the latest saved outcome of each chunk. */
export function forEachOutcome(
  deps: ReadDeps & MemoryDeps,
  visit: (outcome: ChunkOutcome) => void,
): Promise<void> {
  return withScratch(deps, async (scratch) => {
    const sort = new ExternalSort(BY_CHUNK, scratch);
    for (const key of await listKeys(deps.store, DELETE_PROGRESS_PREFIX))
      for (const outcome of await readProgress(deps, key)) sort.add(outcome);
    let latest: ChunkOutcome | undefined;
    for (const outcome of sort.sorted()) {
      if (latest !== undefined && latest.chunk !== outcome.chunk) visit(latest);
      latest = outcome;
    }
    if (latest !== undefined) visit(latest);
  });
}

const BY_CHUNK: SortFormat<ChunkOutcome> = {
  compare: (a, b) => (a.chunk < b.chunk ? -1 : Number(a.chunk > b.chunk)),
  measure: ({ lines }) => 256 + 128 * lines.length,
  write: (out, outcome) => out.string(JSON.stringify(outcome)),
  read: (cursor) => JSON.parse(cursor.string()),
};

async function readProgress({ store, logger }: ReadDeps, key: string): Promise<ChunkOutcome[]> {
  const bytes = await store.get(key);
  // Every record ends with a newline, so the last piece of the split is dropped.
  const lines = bytes === undefined ? [] : fromUtf8(bytes).split("\n").slice(0, -1);
  return lines.flatMap((line) => {
    try {
      return [parseOutcome(parseVersionedJson(line))];
    } catch (error) {
      logCorruption(logger, key, error);
      return [];
    }
  });
}

function parseOutcome({ chunk, outcome, lines }: JsonRecord): ChunkOutcome {
  if (typeof chunk !== "string" || !Array.isArray(lines)) {
    throw new Corrupt("it has no record of deleted lines");
  }
  return { chunk, outcome: outcome as Outcome, lines: lines as ChunkOutcome["lines"] };
}

function logCorruption(logger: Logger, key: string, error: unknown): void {
  if (!(error instanceof Corrupt)) throw error;
  logger.log("error", "counts of deleted lines may be too low", { key, err: error.message });
}

/**
 * Deletes all saved progress. The batch object goes last, since the run resumes while it exists.
 */
export async function clearProgress(store: ObjectStore): Promise<void> {
  for (const key of await listKeys(store, DELETE_PROGRESS_PREFIX)) await store.delete(key);
  await store.delete(DELETE_BATCH_KEY);
}

export function encodeProgress(outcomes: readonly ChunkOutcome[]): Uint8Array {
  return utf8(outcomes.map((outcome) => formatVersionedJson({ ...outcome })).join(""));
}

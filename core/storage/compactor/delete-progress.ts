/**
 * The persisted state of a delete run: its requests and the outcome for each chunk. It exists only
 * to make receipts exact. If it is corrupt, deletion continues and logs that receipts may
 * undercount. If a later release wrote it, deletion waits for that release.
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
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { DELETE_BATCH_KEY, DELETE_PROGRESS_PREFIX } from "./keys.ts";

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
  /**
   * Whether every table was visited, so that the remaining requests are blocked by an unreadable
   * chunk.
   */
  readonly isDone: boolean;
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
    const { requests, isDone } = decodeVersionedJson(bytes);
    if (!Array.isArray(requests)) throw new Corrupt("it has no list of requests");
    return { requests: new Set(requests as string[]), isDone: isDone === true };
  } catch (error) {
    if (error instanceof UnknownVersion) {
      throw new UnknownVersion(`${DELETE_BATCH_KEY}: ${error.message}`, { cause: error });
    }
    logCorruption(logger, DELETE_BATCH_KEY, error);
    return undefined;
  }
}

/** Tests whether a tenant has requests in an interrupted run. Its receipts count by chunk name, so names must not change. */
export async function hasUnfinishedDeletes(deps: ReadDeps): Promise<(tenant: string) => boolean> {
  try {
    const batch = await readBatch(deps);
    const requests = batch === undefined || batch.isDone ? [] : [...batch.requests];
    return (tenant) => requests.some((id) => id.startsWith(`${tenant}/`));
  } catch (error) {
    if (error instanceof UnknownVersion) return () => true;
    throw error;
  }
}

export async function readProgress(
  { store, logger }: ReadDeps,
  key: string,
): Promise<ChunkOutcome[]> {
  const bytes = await store.get(key);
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
    throw new Corrupt("it does not say what was deleted");
  }
  return { chunk, outcome: outcome as Outcome, lines: lines as ChunkOutcome["lines"] };
}

function logCorruption(logger: Logger, key: string, error: unknown): void {
  if (!(error instanceof Corrupt)) throw error;
  logger.log("error", "receipts of deletes may be too small", { key, err: error.message });
}

/** Deletes the batch object last, because the run resumes as long as it exists. */
export async function clearProgress(store: ObjectStore): Promise<void> {
  for (const key of await listProgressKeys(store)) await store.delete(key);
  await store.delete(DELETE_BATCH_KEY);
}

export async function listProgressKeys(store: ObjectStore): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(DELETE_PROGRESS_PREFIX)) keys.push(key);
  return keys;
}

export function encodeProgress(outcomes: readonly ChunkOutcome[]): Uint8Array {
  return utf8(outcomes.map((outcome) => formatVersionedJson({ ...outcome })).join(""));
}

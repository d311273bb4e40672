/**
 * The object keys under which the compactor stores its state. FORMAT.md describes the objects.
 *
 * These keys cannot collide with Loki's: a chunk key starts with a tenant and a hex fingerprint,
 * and index tables are under the index prefix.
 */
import type { Random } from "../../ports/clock.ts";

export const STATE_PREFIX = "lokits/";

/** Lists of chunks to delete after a delay. */
export const MARKS_PREFIX = `${STATE_PREFIX}marks/`;

export const LEASE_PREFIX = `${STATE_PREFIX}lease/`;

export { RETENTION_POLICY_KEY } from "../store/index/replacement-tracker.ts";

/** The time of the last retention pass, and any unconfirmed jump of the clock. */
export const RETENTION_CLOCK_KEY = `${STATE_PREFIX}retention-clock.json`;

/** The delete requests of the current run, and their progress. */
export const DELETE_BATCH_KEY = `${STATE_PREFIX}delete-run/batch.json`;
export const DELETE_PROGRESS_PREFIX = `${STATE_PREFIX}delete-run/progress/`;

/** Records, per table, the index files whose chunks have been recompressed. */
export const RECOMPRESSED_PREFIX = `${STATE_PREFIX}packed/`;

/** Records, per table, the index files whose chunks have been merged. */
export const MERGED_PREFIX = `${STATE_PREFIX}joined/`;

/** Records, per table, the index files whose overlapping chunks have been compared. */
export const OVERLAPS_PREFIX = `${STATE_PREFIX}overlaps/`;

/** When a large store was last scanned for orphaned chunks. */
export const ORPHAN_SCANS_PREFIX = `${STATE_PREFIX}orphan-scans/`;

/** The files of unread tables whose chunks `rebuild` has indexed, and where a pass moves them. */
export const ADOPTED_PREFIX = `${STATE_PREFIX}adopted-index/`;
export const RETIRED_PREFIX = `${STATE_PREFIX}retired-index/`;

/** When lokits took the bucket over from Loki's compactor. */
export const TAKEOVER_KEY = `${STATE_PREFIX}takeover.json`;

/** In a copy of a store, the file of its data directory that records the label defaults. */
export const DEFAULTS_KEY = `${STATE_PREFIX}begun.json`;

/** Has a record for each store that was migrated to this one as a whole. */
export const MIGRATED_PREFIX = `${STATE_PREFIX}migrated/`;

/** Where rulers save their alerts. */
export const ALERTS_PREFIX = `${STATE_PREFIX}alerts/`;

const TIMESTAMPED_NAME = /^(\d{13})-[0-9a-f]{16}$/;

/** Returns a unique key that sorts by time, such as `<folder>1795418191500-5f3a9c0e77d1b2c4`. */
export function createTimestampedKey(folder: string, nowMs: number, random: Random): string {
  return formatTimestampedKey(folder, nowMs, random.bytes(8).toHex());
}

export function formatTimestampedKey(folder: string, timeMs: number, id: string): string {
  return `${folder}${Math.floor(timeMs).toString().padStart(13, "0")}-${id}`;
}

/** Returns the random part of a timestamped key. */
export function parseKeyId(key: string): string {
  return key.slice(key.lastIndexOf("-") + 1);
}

/** Returns undefined if the key is not a timestamped key in `folder`. */
export function parseKeyTimestamp(folder: string, key: string): number | undefined {
  const match = key.startsWith(folder) ? TIMESTAMPED_NAME.exec(key.slice(folder.length)) : null;
  return match === null ? undefined : Number(match[1]);
}

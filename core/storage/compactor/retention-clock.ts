/**
 * Decides what time it is for retention. A clock that jumps ahead would expire everything, so the
 * jump is subtracted until the clock is corrected or the operator confirms it. Three things show a
 * jump: the elapsed time of a running compactor, a remote store's own clock, and a gap since the
 * last pass that is too long for a stop.
 */

import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import { ignoreCorrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import { RETENTION_CLOCK_KEY } from "./keys.ts";
import { findModifiedMs, listAndProbeTerms, readTerm } from "./lease-terms.ts";

/** A smaller step is taken for a correction. */
const MAX_STEP_MS = DAY_MS;
/** A longer gap between the passes of two processes is not taken for a stop. */
export const MAX_STOP_MS = 45 * DAY_MS;
/** The record is at most this much older than the last pass. */
const RECORD_INTERVAL_MS = 3_600_000;

/** What a compactor's clocks showed at its previous retention pass. */
export interface ClockReading {
  readonly wallMs: number;
  readonly uptimeMs: number;
}

export interface RetentionClockDeps {
  readonly store: ObjectStore;
  readonly clock: Clock;
  /** Set for a local disk, whose modification times come from the clock in question. */
  readonly measureDisk?: MeasureDisk | undefined;
  readonly previousPass?: ClockReading | undefined;
  readonly dryRun?: boolean;
}

interface ClockRecord {
  readonly atMs: number;
  /** How far `atMs` is ahead of the time that retention applied. */
  readonly jumpMs: number;
}

export function readClocks(clock: Clock): ClockReading {
  return { wallMs: clock.nowMs(), uptimeMs: clock.uptimeMs?.() ?? clock.ticksMs() };
}

/**
 * Returns the time, and how much of it is an unconfirmed jump. `confirms` accepts any jump, or only
 * one that an earlier pass has reported.
 */
export async function checkClock(
  confirms: "any" | "reported" | "none",
  deps: RetentionClockDeps,
): Promise<{ nowMs: number; jumpMs: number }> {
  const { store, clock, dryRun } = deps;
  const record = await readRecord(store);
  const now = readClocks(clock);
  const nowMs = Math.floor(now.wallMs);
  const isSteady = record?.jumpMs === 0 && Math.abs(nowMs - record.atMs) <= MAX_STEP_MS;
  const leadMs = isSteady ? 0 : await measureLeadOverStore(deps);
  const foundMs = Math.max(leadMs, record ? findJumpSince(record, now, deps.previousPass) : 0);
  const isConfirmed = confirms === "any" || (confirms === "reported" && (record?.jumpMs ?? 0) > 0);
  const jumpMs = foundMs > MAX_STEP_MS && !isConfirmed ? Math.round(foundMs) : 0;
  // The record does not follow a clock that is behind, or its correction would be a jump.
  const atMs = record === undefined && leadMs < -MAX_STEP_MS ? Math.round(nowMs - leadMs) : nowMs;
  if (!dryRun && (record?.jumpMs !== jumpMs || atMs >= record.atMs + RECORD_INTERVAL_MS))
    await store.put(RETENTION_CLOCK_KEY, encodeVersionedJson({ atMs, jumpMs }));
  return { nowMs, jumpMs };
}

/** Returns the present time, but no later than a retention pass has accepted. */
export async function readAcceptedTimeMs(store: ObjectStore, clock: Clock): Promise<number> {
  const record = await readRecord(store);
  return Math.min(
    clock.nowMs(),
    record ? record.atMs - record.jumpMs + RECORD_INTERVAL_MS : Infinity,
  );
}

export function describeJump(nowMs: number, jumpMs: number): string {
  const format = (ms: number) => `${new Date(ms).toISOString().slice(0, 16)}Z`;
  return `clock: it shows ${format(nowMs)} instead of about ${format(nowMs - jumpMs)}; correct it, or confirm it if it is right`;
}

function findJumpSince(
  { atMs, jumpMs }: ClockRecord,
  now: ClockReading,
  previous: ClockReading | undefined,
): number {
  // The reading is outdated if another process has run passes since, or if the clock was behind.
  if (previous !== undefined && Math.abs(previous.wallMs - atMs) <= MAX_STEP_MS) {
    const stepMs = now.wallMs - previous.wallMs - (now.uptimeMs - previous.uptimeMs);
    if (stepMs >= -MAX_STEP_MS) return jumpMs + (stepMs > MAX_STEP_MS ? stepMs : 0);
  }
  const unlessStop = (gapMs: number) => (gapMs > MAX_STOP_MS ? gapMs : 0);
  const gapMs = now.wallMs - atMs;
  // A clock that was set back is judged anew, from the time that retention has reached.
  return gapMs < -MAX_STEP_MS ? unlessStop(gapMs + jumpMs) : jumpMs + unlessStop(gapMs);
}

/**
 * Returns how far this clock is ahead of the store's, or 0 if that is unknown. The current lease
 * term has a timestamp from each.
 */
async function measureLeadOverStore({
  store,
  clock,
  measureDisk,
}: RetentionClockDeps): Promise<number> {
  if (measureDisk !== undefined) return 0;
  const number = (await listAndProbeTerms({ store })).at(-1) ?? 0;
  const term = await readTerm({ store }, number).catch(ignoreCorrupt);
  if (term === undefined || Math.abs(clock.nowMs() - term.atMs) > MAX_STEP_MS) return 0;
  return term.atMs - ((await findModifiedMs({ store }, number)) ?? term.atMs);
}

/** A damaged record counts as none, and is replaced. */
async function readRecord(store: ObjectStore): Promise<ClockRecord | undefined> {
  const bytes = await store.get(RETENTION_CLOCK_KEY);
  if (bytes === undefined) return undefined;
  try {
    const fields = decodeVersionedJson(bytes);
    return { atMs: readIntegerField(fields, "atMs"), jumpMs: readIntegerField(fields, "jumpMs") };
  } catch (error) {
    return ignoreCorrupt(error);
  }
}

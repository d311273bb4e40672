/**
 * Divides the orphan scan of a large store among passes. The position is kept in the store, so that
 * the scan survives a restart or a change of compactor.
 */
import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { createTimestampedKey, ORPHAN_SCANS_PREFIX, parseKeyTimestamp } from "./keys.ts";

/** A store with this many objects is scanned once a day. */
const LARGE_STORE_OBJECTS = 10_000;
/** Even a pass that is out of time scans one page of a listing. */
const MIN_OBJECTS_PER_PASS = 1000;

interface ProgressDeps {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
}

/** One pass's part of a scan. */
export class ScanProgress {
  /** The last key that an earlier pass examined. */
  readonly startAfter: string | undefined;
  readonly #deps: ProgressDeps;
  readonly #records: readonly string[];
  readonly #startMs: number;
  readonly #untilMs: number;
  #listedObjects = 0;
  #extendedMs: number | undefined;
  #stoppedAfter: string | undefined;

  private constructor(
    deps: ProgressDeps,
    records: readonly string[],
    startAfter: string | undefined,
    untilMs: number,
  ) {
    this.#deps = deps;
    this.#records = records;
    this.startAfter = startAfter;
    this.#startMs = deps.clock.ticksMs();
    this.#untilMs = untilMs;
  }

  /** Returns undefined if no scan is under way or due. `untilMs` is on the monotonic clock. */
  static async begin(deps: ProgressDeps, untilMs: number): Promise<ScanProgress | undefined> {
    const records = await listKeys(deps.objects, ORPHAN_SCANS_PREFIX);
    const latest = records.at(-1);
    const startAfter = latest && decodePosition(await deps.objects.get(latest));
    const recordedMs = parseKeyTimestamp(ORPHAN_SCANS_PREFIX, latest ?? "") ?? -Infinity;
    if (startAfter === undefined && Math.abs(deps.clock.nowMs() - recordedMs) < DAY_MS)
      return undefined;
    return new ScanProgress(deps, records, startAfter, untilMs);
  }

  get isFinished(): boolean {
    return this.#stoppedAfter === undefined;
  }

  /**
   * Records an examined key, and returns whether to go on. Each pass reads the index anew, which has
   * taken `indexReadMs`. It lists for at least as long, or a large index would allow no progress.
   */
  advance(key: string, indexReadMs: number): boolean {
    if (++this.#listedObjects < MIN_OBJECTS_PER_PASS) return true;
    const allowedMs = this.#untilMs - this.#startMs;
    const spentMs = this.#deps.clock.ticksMs() - this.#startMs;
    if (spentMs < allowedMs) return true;
    // The extension is fixed once, or the index of each further tenant would prolong it.
    this.#extendedMs ??= 2 * indexReadMs;
    if (spentMs < this.#extendedMs) return true;
    this.#stoppedAfter = key;
    return false;
  }

  /** Call it once the orphans that were found are indexed. */
  async save(): Promise<void> {
    const { objects, clock, random } = this.#deps;
    const after = this.#stoppedAfter;
    const key = createTimestampedKey(ORPHAN_SCANS_PREFIX, clock.nowMs(), random);
    if (after !== undefined) await objects.put(key, encodeVersionedJson({ after }));
    else if (this.startAfter !== undefined || this.#listedObjects >= LARGE_STORE_OBJECTS)
      await objects.put(key, new Uint8Array());
    for (const record of this.#records) if (record !== key) await objects.delete(record);
  }
}

/** An empty or damaged record stands for a finished scan. */
function decodePosition(bytes: Uint8Array | undefined): string | undefined {
  if (!bytes?.length) return undefined;
  try {
    const { after } = decodeVersionedJson(bytes);
    return typeof after === "string" ? after : undefined;
  } catch (error) {
    if (error instanceof Corrupt) return undefined;
    throw error;
  }
}

/**
 * The sweep settles the marks (see marks.ts) that are "due": older than the configured delay. It
 * deletes the chunks that evidence.ts finds obsolete, and has the needed ones indexed again. A chunk
 * that cannot be settled keeps its mark for the next sweep, and holds back no other chunk.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { ClaimReader } from "../store/upload-claims.ts";
import { Evidence, type EvidenceOptions, type Judgement, maySelect } from "./evidence.ts";
import { type ObjectFailure, toChunkLocation } from "./index-lookup.ts";
import { KeptIndexes } from "./kept-indexes.ts";
import { MARKS_PREFIX, parseKeyId, parseKeyTimestamp, RETENTION_POLICY_KEY } from "./keys.ts";
import { type MarkBatch, readMarkBatches } from "./mark-batches.ts";
import {
  encodeMarks,
  formatChunkName,
  listMarkKeys,
  type MarkFile,
  readMarkFile,
  type StoredMark,
} from "./marks.ts";

export interface SweepOptions extends EvidenceOptions {
  readonly meter: Meter;
  /** How long a chunk stays after it was marked: readers may still have the old index. */
  readonly delayMs: number;
  /** The number of concurrent chunk deletions. */
  readonly workers: number;
}

/** A chunk whose mark is due, but which is still indexed or has a more recent mark. */
export interface KeptChunk {
  readonly name: ChunkName;
  /** The time of its latest mark, or Infinity if it is still indexed. */
  readonly lastIndexedMs: number;
  /** The labels of its stream, if it is still indexed. */
  readonly labels: Labels | undefined;
}

export interface SweepReport {
  /** The numbers of mark files processed and remaining. */
  readonly markFiles: number;
  readonly left: number;
  readonly chunksDeleted: number;
  /** The number of marked chunks kept because they are still indexed. */
  readonly chunksNamed: number;
  /** The number of marked chunks that were needed, and are indexed again. */
  readonly chunksRestored: number;
  /** The first objects that kept a mark from being settled. */
  readonly failures: readonly ObjectFailure[];
}

export interface RestoreResult {
  readonly count: number;
  readonly failures: readonly ObjectFailure[];
}

export interface SweepHooks {
  /** Whether a kept chunk must be checked again by the next sweep. */
  readonly needsMark?: (chunk: KeptChunk) => Promise<boolean>;
  readonly restore?: (marks: readonly StoredMark[], evidence: Evidence) => Promise<RestoreResult>;
}

const CONCURRENT_READS = 4;
const MAX_REPORTED_FAILURES = 10;

export async function sweep(options: SweepOptions, hooks: SweepHooks = {}): Promise<SweepReport> {
  const keptIndexes = new KeptIndexes();
  try {
    return await new Sweep({ ...options, keptIndexes }, hooks).run();
  } finally {
    keptIndexes.close();
  }
}

class Sweep {
  readonly #options: SweepOptions;
  readonly #hooks: SweepHooks;
  readonly #evidence: Evidence;
  readonly #counts = { markFiles: 0, chunksDeleted: 0, chunksNamed: 0, chunksRestored: 0 };
  readonly #failures = new Map<string, ObjectFailure>();
  readonly #foreignPrefixes = new Set<string | undefined>();

  constructor(options: SweepOptions, hooks: SweepHooks) {
    this.#options = options;
    this.#hooks = hooks;
    this.#evidence = new Evidence(options);
  }

  async run(): Promise<SweepReport> {
    const { objects, clock, delayMs, meter, logger } = this.#options;
    const { due, notDue } = await listMarkKeys(objects, clock.nowMs() - delayMs);
    // A compactor whose clock is behind copies a file to an earlier date and then deletes it. If
    // the copy were dropped because of the more recent marks in the original, none would be left.
    const notDueIds = new Set(notDue.map(parseKeyId));
    const ready = due.filter((key) => !notDueIds.has(parseKeyId(key)));
    for await (const batch of readMarkBatches(ready, this.#options))
      await this.#settle(batch, notDue);
    for await (const { marks } of readMarkBatches(notDue, this.#options))
      await this.#undoExpiry(marks);
    for (const prefix of this.#foreignPrefixes)
      logger.log("warn", "marks of another index are left to its compactor", {
        path_prefix: prefix,
      });
    const left = due.length + notDue.length - this.#counts.markFiles;
    meter.gauge("loki_boltdb_shipper_retention_sweeper_marker_files_current", left);
    return { ...this.#counts, left, failures: [...this.#failures.values()] };
  }

  async #settle({ files, marks }: MarkBatch, notDue: readonly string[]): Promise<void> {
    const { objects, workers } = this.#options;
    const recent = await findRecentMarks(marks, notDue, objects);
    const settled = new Set<string>();
    for await (const judgements of judgeDueMarks(marks, recent, this.#evidence, this.#options)) {
      const apply = async (judgement: Judgement) => {
        const name = formatChunkName(judgement.mark);
        await this.#attempt(judgement.mark, async () => {
          if (await this.#apply(judgement, recent.get(name))) settled.add(name);
        });
      };
      await mapConcurrent(judgements.filter(isObsolete), workers, apply);
      await mapConcurrent(
        judgements.filter((other) => !isObsolete(other)),
        CONCURRENT_READS,
        apply,
      );
      if (await this.#restore(judgements)) continue;
      for (const { mark } of judgements.filter(needsRestoring))
        settled.delete(formatChunkName(mark));
    }
    for (const file of files) await this.#attempt(file.key, () => this.#removeMarks(file, settled));
  }

  /** Acts on a verdict, and returns whether the chunk's due marks can go. */
  async #apply({ mark, verdict }: Judgement, recentMs = Infinity): Promise<boolean> {
    const { needsMark } = this.#hooks;
    switch (verdict.kind) {
      case "obsolete":
      case "absent":
        if (verdict.kind === "obsolete") await deleteChunk(mark, this.#options);
        this.#counts.chunksDeleted++;
        return true;
      case "indexed":
        this.#counts.chunksNamed++;
        return !(await needsMark?.({
          name: mark,
          lastIndexedMs: Infinity,
          labels: verdict.labels,
        }));
      case "skipped":
        return !(await needsMark?.({ name: mark, lastIndexedMs: recentMs, labels: undefined }));
      case "foreign":
        this.#foreignPrefixes.add(mark.indexPrefix);
        return false;
      case "undecided":
        this.#fail(verdict.failure);
        return false;
      case "needed":
        return false;
    }
  }

  /** Restores chunks as soon as retention is longer, instead of when their marks are due. */
  async #undoExpiry(marks: readonly StoredMark[]): Promise<void> {
    const revoked: StoredMark[] = [];
    await this.#attempt(RETENTION_POLICY_KEY, async () => {
      for (const mark of marks) if (await this.#evidence.isExpiryRevoked(mark)) revoked.push(mark);
    });
    for await (const judgements of this.#evidence.judge(revoked)) await this.#restore(judgements);
  }

  /** Returns whether nothing failed. */
  async #restore(judgements: readonly Judgement[]): Promise<boolean> {
    const { restore } = this.#hooks;
    const marks = judgements.filter(needsRestoring).map(({ mark }) => mark);
    if (marks.length === 0 || restore === undefined) return true;
    const { count, failures } = await restore(marks, this.#evidence).catch((error) => ({
      count: 0,
      failures: [this.#evidence.toFailure(marks[0]!, error)],
    }));
    this.#counts.chunksRestored += count;
    for (const failure of failures) this.#fail(failure);
    return failures.length === 0;
  }

  async #removeMarks({ key, marks, error }: MarkFile, settled: ReadonlySet<string>): Promise<void> {
    const { objects, meter } = this.#options;
    meter.gauge(
      "loki_boltdb_shipper_retention_sweeper_marker_file_processing_current_time",
      parseKeyTimestamp(MARKS_PREFIX, key)! / 1000,
    );
    if (error instanceof Corrupt) return this.#fail({ key, error }, "marks are damaged");
    if (error !== undefined) throw error;
    const remaining = marks.filter((mark) => !settled.has(formatChunkName(mark)));
    if (remaining.length === 0) {
      await objects.delete(key);
      this.#counts.markFiles++;
    } else if (remaining.length < marks.length) {
      await objects.put(key, encodeMarks(remaining, remaining[0]!.indexPrefix));
    }
  }

  async #attempt(object: ChunkName | string, work: () => Promise<void>): Promise<void> {
    await work().catch((error) => this.#fail(this.#evidence.toFailure(object, error)));
  }

  #fail(failure: ObjectFailure, message = "failed to sweep an object"): void {
    const { key, error } = failure;
    if (this.#failures.has(key) || this.#failures.size === MAX_REPORTED_FAILURES) return;
    this.#failures.set(key, failure);
    const err = error instanceof Error ? error.message : String(error);
    this.#options.logger.log("error", message, { key, err });
  }
}

function needsRestoring({ verdict }: Judgement): boolean {
  return verdict.kind === "needed" || (verdict.kind === "indexed" && verdict.isPartial);
}

/** The chunks that a sweep would delete. */
export async function* dueChunks(options: SweepOptions): AsyncGenerator<ChunkName> {
  const { objects, clock, delayMs } = options;
  const evidence = new Evidence(options);
  const { due, notDue } = await listMarkKeys(objects, clock.nowMs() - delayMs);
  for await (const { marks } of readMarkBatches(due, options)) {
    const recent = await findRecentMarks(marks, notDue, objects);
    for await (const judgements of judgeDueMarks(marks, recent, evidence, options))
      for (const { mark } of judgements.filter(isObsolete)) yield mark;
  }
}

/**
 * Leaves out the obsolete chunks that a writer has claimed. A replica that was away may upload a marked
 * chunk again, and is then about to index it. Its claim lasts until that index is listed, so claims are
 * read before the index, and again before the caller deletes.
 */
async function* judgeDueMarks(
  marks: readonly StoredMark[],
  recent: ReadonlyMap<string, number>,
  evidence: Evidence,
  { indexes, clock, delayMs }: SweepOptions,
): AsyncGenerator<Judgement[]> {
  const claims = new ClaimReader(indexes, { wanted: marks, afterMs: clock.nowMs() - delayMs });
  await claims.update();
  const isRecent = (mark: ChunkName) => recent.has(formatChunkName(mark));
  for await (const judgements of evidence.judge(marks, isRecent)) {
    if (judgements.some(isObsolete)) await claims.update();
    yield judgements.filter((one) => !isObsolete(one) || !claims.isClaimed(one.mark));
  }
}

function isObsolete({ verdict }: Judgement): boolean {
  return verdict.kind === "obsolete";
}

/**
 * Returns the time of the latest mark for the chunks that have one which is not due. The delay
 * counts from that mark. An older one may date from the chunk's upload or from an interrupted run,
 * while readers still use an index that references the chunk.
 */
async function findRecentMarks(
  chunks: readonly ChunkName[],
  notDue: readonly string[],
  objects: ObjectStore,
): Promise<Map<string, number>> {
  const names = new Set(chunks.map(formatChunkName));
  const latest = new Map<string, number>();
  await mapConcurrent(notDue, CONCURRENT_READS, async (key) => {
    const { marks, error } = await readMarkFile(objects, key);
    // A corrupt mark file is reported later, when it becomes due.
    if (error !== undefined && !(error instanceof Corrupt)) throw error;
    for (const mark of marks) {
      const name = formatChunkName(mark);
      if (names.has(name)) latest.set(name, Math.max(mark.markedMs, latest.get(name) ?? 0));
    }
  });
  return latest;
}

/**
 * Returns the requests that must wait for a mark written up to `untilMs`. All of them wait for a
 * mark that is not due. One that the sweep could not settle holds back only those that may select
 * its chunk.
 */
export async function findWaitingRequests<T extends DeleteRequest>(
  requests: readonly T[],
  untilMs: number,
  { objects, clock, delayMs }: Pick<SweepOptions, "objects" | "clock" | "delayMs">,
): Promise<readonly T[]> {
  const waiting = new Set<T>();
  for (const key of (await listMarkKeys(objects, untilMs)).due.toReversed()) {
    if (parseKeyTimestamp(MARKS_PREFIX, key)! > clock.nowMs() - delayMs) return requests;
    const { marks, error } = await readMarkFile(objects, key);
    if (error !== undefined) return requests;
    for (const request of requests)
      if (marks.some((mark) => maySelect(request, mark))) waiting.add(request);
  }
  return [...waiting];
}

/**
 * Whether any mark file was written at or before `dueMs`. Only the first is checked, because the
 * keys sort by time.
 */
export async function isSweepDue(objects: ObjectStore, dueMs: number): Promise<boolean> {
  for await (const { key } of objects.list(MARKS_PREFIX)) {
    const stampMs = parseKeyTimestamp(MARKS_PREFIX, key);
    if (stampMs !== undefined) return stampMs <= dueMs;
  }
  return false;
}

export async function deleteChunk(
  name: ChunkName,
  { chunks, clock, meter }: SweepOptions,
): Promise<void> {
  const startMs = clock.ticksMs();
  const observe = (status: string) => {
    const seconds = (clock.ticksMs() - startMs) / 1000;
    meter.observe("loki_boltdb_shipper_retention_sweeper_chunk_deleted_duration_seconds", seconds, {
      status,
    });
  };
  try {
    await chunks.remove(toChunkLocation(name));
  } catch (error) {
    observe("failure");
    throw error;
  }
  observe("success");
}

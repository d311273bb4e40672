/**
 * Updates the index segments (search indexes over chunk contents) of one tenant and day to match
 * the chunks in the TSDB index. It does four things:
 * - It builds segments for chunks that have none.
 * - It merges small segments.
 * - It replaces segments that are corrupt or list "strays": chunks that are not in the TSDB index.
 * - It keeps ID summaries of the segments that are too large to merge.
 *
 * Each chunk is "owned" by the newest segment that lists it, and a segment that owns nothing is
 * superseded. Replacements are normally stored before their inputs are removed, so a crash needs no
 * recovery state.
 */
import { mapWithLookahead } from "../../../lib/concurrency/lookahead.ts";
import { Corrupt } from "../../../model/errors.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { ChunkLocation } from "../sink.ts";
import {
  type BuildContext,
  chunkWeight,
  MAX_SEGMENT_WEIGHT,
  type SourceChunk,
  type StartBuild,
  writeSegments,
} from "./build.ts";
import type { CopySource } from "./copy-plan.ts";
import {
  inspectSegment,
  listSegments,
  removeSegment,
  SegmentGone,
  type SegmentStorage,
} from "./files.ts";
import { chunkId, type Partition, partitionPrefix, type SegmentFile } from "./keys.ts";
import { PartitionSummaries, type SummaryContext, type SummaryMember } from "./summaries.ts";

export interface ReconcilePolicy {
  /**
   * How long to wait for ingesters before treating a segment's strays as deleted, or a day as
   * complete. 0 disables waiting.
   */
  readonly graceMs: number;
  /** Whether small segments are merged. */
  readonly merges: boolean;
  /**
   * If set, a partition is processed only if it has corrupt segments or segments with deleted
   * chunks.
   */
  readonly onlyPurges?: boolean;
  /** Reads every section instead of the footers only. */
  readonly verifies?: boolean;
  readonly dryRun?: boolean | undefined;
  readonly onUncovered?: (chunk: ChunkLocation) => void;
  /** Called for each chunk that had no segment and now has one. */
  readonly onCovered?: () => void;
  readonly onChunk?: BuildContext["onChunk"];
}

export interface ReconcileContext
  extends ReconcilePolicy,
    SegmentStorage,
    Pick<SummaryContext, "buildMemory">,
    Omit<BuildContext, "startBuild"> {
  /** If undefined, segments are removed but not built. */
  readonly startBuild: StartBuild | undefined;
  /** The partition's chunks according to the index, possibly with repeats. Iterated twice. */
  readonly indexedChunks: () => AsyncIterable<SourceChunk>;
  /** Lists the index again. Returns true if that added files to `indexedChunks`. */
  readonly relistIndex: () => Promise<boolean>;
  /** The IDs of the chunks for which a writer is about to build segments. */
  readonly pending: ReadonlySet<string>;
  /** Called after each stored segment; false ends the work. */
  readonly onWritten: () => boolean;
}

export interface SegmentCounts {
  chunks: number;
  /** The number of chunks that had no usable segment, and their uncompressed size. */
  missing: number;
  missingKb: number;
  /** How many of the missing chunks have a segment now. */
  made: number;
  /** The number of chunks that a segment lists but that are no longer in the index. */
  strays: number;
  /** The numbers of segments written and removed. */
  written: number;
  removed: number;
}

export function emptyCounts(): SegmentCounts {
  return { chunks: 0, missing: 0, missingKb: 0, made: 0, strays: 0, written: 0, removed: 0 };
}

/** Until a day is complete, a merge needs at least this many segments of similar size. */
const MERGE_FAN_IN = 8;
/** Chunks whose labels are in memory at once. */
const CHUNKS_PER_ROUND = 65_536;
const CONCURRENT_FOOTERS = 8;

interface SegmentState {
  readonly file: SegmentFile;
  /**
   * The IDs of the indexed chunks for which this is the newest segment, and their total
   * `chunkWeight`.
   */
  readonly owned: string[];
  weight: number;
  strays: number;
  isDamaged: boolean;
  /** Whether an ID summary can cover it. */
  isMergeable: boolean;
}

interface Member extends SummaryMember {
  readonly weight: number;
}

/**
 * Reconciles one partition. In the result, `isSettled` means that there is nothing more to do until
 * the index or the segments change.
 */
export async function reconcile(
  partition: Partition,
  context: ReconcileContext,
): Promise<{ counts: SegmentCounts; isSettled: boolean }> {
  const { clock, graceMs, dryRun } = context;
  const counts = emptyCounts();
  const files = await listSegments(partitionPrefix(partition), context);
  const { segments, uncovered, copySources } = await assignChunksToSegments(files, context, counts);
  const newestMs = segments[0]?.file.createdMs ?? 0;
  const isPastGrace = (sinceMs: number) => graceMs === 0 || clock.nowMs() - sinceMs >= graceMs;
  // A segment that a wrong clock has dated in the future would otherwise stay until that date.
  const isOld = (createdMs: number) => Math.abs(clock.nowMs() - createdMs) >= graceMs;

  const invalid = segments.filter(
    ({ isDamaged, strays, file }) => isDamaged || (strays > 0 && isOld(file.createdMs)),
  );
  // Chunks also look removed if a listing omitted their index file.
  if (invalid.some(({ strays }) => strays > 0) && (await context.relistIndex()))
    return await reconcile(partition, { ...context, relistIndex: async () => false });
  const summaries = await PartitionSummaries.read(partition, files, context);
  const remaining = new Set(segments.map(({ file }) => file.key));
  await summaries.keepOnly(remaining);
  if (context.onlyPurges && invalid.length === 0) return { counts, isSettled: false };
  const valid = segments.filter(({ isDamaged, strays }) => !isDamaged && strays === 0);
  const superseded = valid.filter(({ owned }) => owned.length === 0);
  const small = valid.filter((state) => state.weight > 0 && isSmall(state));
  const missing = new Set([...uncovered].filter((id) => !context.pending.has(id)));
  const chunksToIndex = new Set([...missing, ...invalid.flatMap(({ owned }) => owned)]);

  const isDayComplete = isPastGrace(Math.max(newestMs, (partition.day + 1) * DAY_MS));
  // Without a grace period this is a one-off run, so merge the small segments with the new chunks
  // right away.
  const mergeable =
    graceMs === 0 && chunksToIndex.size > 0 ? small : selectSegmentsToMerge(small, isDayComplete);
  const merged = context.merges ? mergeable : [];
  for (const { owned } of merged) for (const id of owned) chunksToIndex.add(id);

  const written: Member[] = [];
  const remove = async (states: readonly SegmentState[]) => {
    if (dryRun) return;
    for (const { file } of states) remaining.delete(file.key);
    await summaries.keepOnly(remaining);
    for (const { file } of states) await removeSegment(file, context);
    counts.removed += states.length;
  };
  let isComplete = false;
  try {
    const job = { chunksToIndex, copySources, missing, newestMs, counts, written };
    isComplete = await buildSegments(job, context);
  } finally {
    // When purging, remove segments with deleted lines even if their replacement could not be
    // written.
    if (isComplete || context.onlyPurges || context.startBuild === undefined) await remove(invalid);
  }
  // With a grace period, merged inputs are kept until the next run, so that other processes can
  // list the replacement first. An input with an unreadable chunk is removed now, because it would
  // never count as superseded.
  const isRemovableNow = ({ owned }: SegmentState) =>
    graceMs === 0 || owned.some((id) => chunksToIndex.has(id));
  if (isComplete) await remove(merged.filter(isRemovableNow));
  await remove(superseded);

  const kept = valid.filter((state) => !merged.includes(state) && !superseded.includes(state));
  const members = kept
    .filter(({ isMergeable }) => isMergeable)
    .map(({ file, owned, weight }) => ({ file, chunks: owned.length, weight }))
    .concat(written);
  const summarizes = context.merges && context.startBuild !== undefined && !dryRun;
  if (summarizes && isComplete) {
    const lasting = isDayComplete ? members : members.filter((member) => !isSmall(member));
    await summaries.update(lasting, isDayComplete);
    if (summaries.written > 0) context.onWritten();
  }
  counts.removed += summaries.removed;

  const needsNoCleanup =
    valid.length === segments.length && superseded.length === 0 && small.length < 2;
  const needsSummary = summarizes && summaries.isBehind(members);
  const isIdle = isComplete && counts.written === 0 && missing.size === uncovered.size;
  return { counts, isSettled: needsNoCleanup && isIdle && !needsSummary };
}

function isSmall({ file, weight }: Pick<SegmentState, "file" | "weight">): boolean {
  return weight < MAX_SEGMENT_WEIGHT / 2 && !file.isFull;
}

/** Assigns each indexed chunk to the newest segment that lists it. */
async function assignChunksToSegments(
  listing: readonly SegmentFile[],
  context: ReconcileContext,
  counts: SegmentCounts,
) {
  const files = listing.filter(({ kind }) => kind === "chunks");
  const copySources = new Map<string, CopySource>();
  const weights = new Map<string, number>();
  for await (const chunk of context.indexedChunks())
    weights.set(chunkId(chunk), chunkWeight(chunk.ref));
  counts.chunks = weights.size;
  const uncovered = new Set(weights.keys());
  const segments: SegmentState[] = [];
  const inspect = (file: SegmentFile) => inspectSegment(file, context, context.verifies);
  for await (const [file, segment] of mapWithLookahead(
    files,
    context.verifies ? 1 : CONCURRENT_FOOTERS,
    inspect,
  )) {
    if (segment instanceof SegmentGone) continue;
    const state: SegmentState = {
      file,
      owned: [],
      weight: 0,
      strays: 0,
      isDamaged: false,
      isMergeable: false,
    };
    segments.push(state);
    if (segment instanceof Corrupt) {
      state.isDamaged = true;
      if (!file.isMarkedDamaged) context.meter.count("lokits_segments_damaged_total", 1);
      context.logger.log("warn", "index segment is damaged", {
        key: file.key,
        err: segment.message,
      });
      continue;
    }
    state.isMergeable = segment.isMergeable;
    for (const { fingerprint, ref, rows, copyableGroup: group } of segment.chunks()) {
      const id = chunkId({ fingerprint, ref });
      const weight = weights.get(id);
      if (weight === undefined) state.strays++;
      // Segments come newest first, so the first one to claim a chunk owns it.
      else if (uncovered.delete(id)) {
        state.owned.push(id);
        state.weight += weight;
        if (group !== undefined) copySources.set(id, { file, group, rows });
      }
    }
    counts.strays += state.strays;
  }
  return { segments, uncovered, copySources };
}

/**
 * Selects the segments to merge. Until the day is complete, the result must be at least three times
 * as large as any input, which limits how often a chunk is reindexed.
 */
function selectSegmentsToMerge(
  small: readonly SegmentState[],
  isDayComplete: boolean,
): readonly SegmentState[] {
  if (isDayComplete) return small.length > 1 ? small : [];
  const chosen = small.toSorted((a, b) => a.weight - b.weight);
  let total = chosen.reduce((sum, { weight }) => sum + weight, 0);
  while (chosen.length > 0 && 3 * chosen.at(-1)!.weight > total) total -= chosen.pop()!.weight;
  return chosen.length >= MERGE_FAN_IN ? chosen : [];
}

interface BuildJob {
  /**
   * The IDs of the chunks to index. Each ID is removed from the set once its segment is written.
   */
  readonly chunksToIndex: Set<string>;
  readonly copySources: ReadonlyMap<string, CopySource>;
  /** The wanted chunks that have no segment at present. */
  readonly missing: ReadonlySet<string>;
  /** The creation time of the newest existing segment. New segments must be newer. */
  readonly newestMs: number;
  readonly counts: SegmentCounts;
  /** Receives the new segments. */
  readonly written: Member[];
}

/** Builds segments for the requested chunks. Returns whether all of them were attempted. */
async function buildSegments(
  { chunksToIndex, copySources, missing, newestMs, counts, written }: BuildJob,
  context: ReconcileContext,
): Promise<boolean> {
  if (chunksToIndex.size === 0) return true;
  let startBuild = context.dryRun ? undefined : context.startBuild;
  let untried = chunksToIndex.size;
  const write = async (round: readonly SourceChunk[]) => {
    if (startBuild === undefined) return;
    const segments = writeSegments(round, { ...context, startBuild }, newestMs);
    for await (const { file, chunks } of segments) {
      counts.written++;
      const weight = chunks.reduce((sum, { ref }) => sum + chunkWeight(ref), 0);
      written.push({ file, chunks: chunks.length, weight });
      for (const id of chunks.map(chunkId)) {
        if (!chunksToIndex.delete(id) || !missing.has(id)) continue;
        counts.made++;
        context.onCovered?.();
      }
      if (context.onWritten() || chunksToIndex.size === 0) continue;
      // The caller asked to stop. Later rounds still count the missing chunks, but build nothing.
      startBuild = undefined;
      return;
    }
    untried -= round.length;
  };
  const unseen = new Set(chunksToIndex);
  const round: SourceChunk[] = [];
  for await (const chunk of context.indexedChunks()) {
    const id = chunkId(chunk);
    if (!unseen.delete(id)) continue;
    if (missing.has(id)) {
      counts.missing++;
      counts.missingKb += chunk.ref.kb;
      context.onUncovered?.(chunk);
    }
    if (round.push({ ...chunk, copySource: copySources.get(id) }) === CHUNKS_PER_ROUND)
      await write(round.splice(0));
  }
  await write(round);
  return untried === 0;
}

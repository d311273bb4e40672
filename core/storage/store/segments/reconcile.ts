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
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Scratch } from "../../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { Labels } from "../../../model/labels.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { CopyableGroup } from "../../segment/reader.ts";
import type { ChunkLocation } from "../sink.ts";
import {
  type BuildContext,
  chunkWeight,
  MAX_SEGMENT_WEIGHT,
  type SourceChunk,
  type StartBuild,
  writeSegments,
} from "./build.ts";
import {
  inspectSegment,
  listSegments,
  removeSegment,
  SegmentGone,
  type SegmentStorage,
} from "./files.ts";
import {
  type ChunkIdentity,
  chunkId,
  type Partition,
  partitionPrefix,
  type SegmentFile,
} from "./keys.ts";
import { ChunkOwnership, type JoinVisitor, NONE } from "./ownership.ts";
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
  readonly indexedStreams: () => Iterable<IndexedStream>;
  readonly scratch: Scratch;
  /** Lists the index again. Returns true if that added files to `indexedStreams`. */
  readonly relistIndex: () => Promise<boolean>;
  /** The IDs of the chunks for which a writer is about to build segments. */
  readonly pending: ReadonlySet<string>;
  /** Called after each stored segment; false ends the work. */
  readonly onWritten: () => boolean;
}

export interface IndexedStream {
  readonly fingerprint: bigint;
  readonly chunks: readonly ChunkRef[];
  /** Valid until the next stream. */
  readLabels(): Labels;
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
/** With little memory, a round has fewer streams, but enough to fill a segment. */
const MIN_STREAMS_PER_ROUND = 16_384;
const ROUND_STREAMS_PER_BUFFER_BYTE = 1 / 512;
const CONCURRENT_FOOTERS = 8;

interface SegmentState {
  readonly file: SegmentFile;
  /** The number of indexed chunks for which this is the newest segment, and their `chunkWeight`. */
  owned: number;
  /** How many of those are in a segment that has just been written. */
  rewritten: number;
  /** The row groups from which chunks can be copied, by their numbers in `ChunkOwnership`. */
  readonly groups: CopyableGroup[];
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
  const ownership = new ChunkOwnership(context.scratch);
  try {
    return await reconcileWith(ownership, partition, context);
  } finally {
    ownership.close();
  }
}

async function reconcileWith(
  ownership: ChunkOwnership,
  partition: Partition,
  context: ReconcileContext,
): Promise<{ counts: SegmentCounts; isSettled: boolean }> {
  const { clock, graceMs, dryRun } = context;
  const counts = emptyCounts();
  const files = await listSegments(partitionPrefix(partition), context);
  const { segments, missing, pending } = await assignChunks(ownership, files, context, counts);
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
  const superseded = valid.filter(({ owned }) => owned === 0);
  const small = valid.filter((state) => state.weight > 0 && isSmall(state));
  const hasChunksToIndex = missing > 0 || invalid.some(({ owned }) => owned > 0);

  const isDayComplete = isPastGrace(Math.max(newestMs, (partition.day + 1) * DAY_MS));
  // Without a grace period this is a one-off run, so merge the small segments with the new chunks
  // right away.
  const mergeable =
    graceMs === 0 && hasChunksToIndex ? small : selectSegmentsToMerge(small, isDayComplete);
  const merged = context.merges ? mergeable : [];
  const rebuilt = new Set([...invalid, ...merged]);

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
    const job = { ownership, segments, rebuilt, missing, newestMs, counts, written };
    isComplete = await buildSegments(partition, job, context);
  } finally {
    // When purging, remove segments with deleted lines even if their replacement could not be
    // written.
    if (isComplete || context.onlyPurges || context.startBuild === undefined) await remove(invalid);
  }
  // With a grace period, merged inputs are kept until the next run, so that other processes can
  // list the replacement first. An input with an unreadable chunk is removed now, because it would
  // never count as superseded.
  const isRemovableNow = ({ owned, rewritten }: SegmentState) => graceMs === 0 || rewritten < owned;
  if (isComplete) await remove(merged.filter(isRemovableNow));
  await remove(superseded);

  const kept = valid.filter((state) => !merged.includes(state) && !superseded.includes(state));
  const members = kept
    .filter(({ isMergeable }) => isMergeable)
    .map(({ file, owned, weight }) => ({ file, chunks: owned, weight }))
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
  const isIdle = isComplete && counts.written === 0 && pending === 0;
  return { counts, isSettled: needsNoCleanup && isIdle && !needsSummary };
}

function isSmall({ file, weight }: Pick<SegmentState, "file" | "weight">): boolean {
  return weight < MAX_SEGMENT_WEIGHT / 2 && !file.isFull;
}

/**
 * Assigns each indexed chunk to the newest segment that lists it. Of the chunks without one, it
 * counts those that a writer is about to index as `pending`, and the others as `missing`.
 */
async function assignChunks(
  ownership: ChunkOwnership,
  listing: readonly SegmentFile[],
  context: ReconcileContext,
  counts: SegmentCounts,
) {
  const files = listing.filter(({ kind }) => kind === "chunks");
  const pacer = new Pacer(context.clock, context.signal, "background");
  for (const { fingerprint, chunks } of context.indexedStreams()) {
    for (const ref of chunks) ownership.addIndexed({ fingerprint, ref }, chunkWeight(ref));
    await pacer.step();
  }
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
      owned: 0,
      rewritten: 0,
      groups: [],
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
    const numbers = new Map<CopyableGroup, number>();
    // Segments come newest first, so the first one to list a chunk owns it.
    for (const { fingerprint, ref, rows, copyableGroup } of segment.chunks()) {
      const group = copyableGroup
        ? numbers.getOrInsertComputed(copyableGroup, () => state.groups.push(copyableGroup) - 1)
        : NONE;
      ownership.addListed({ fingerprint, ref }, { segment: segments.length - 1, group, rows });
    }
  }
  const uncovered = { missing: 0, pending: 0 };
  const visitor: JoinVisitor = {
    onChunk(chunk, segment, weight) {
      counts.chunks++;
      if (segment === NONE)
        return void uncovered[isPending(chunk, context) ? "pending" : "missing"]++;
      segments[segment]!.owned++;
      segments[segment]!.weight += weight;
    },
    onStray(segment) {
      segments[segment]!.strays++;
      counts.strays++;
    },
  };
  await ownership.join(visitor, () => pacer.step());
  return { segments, ...uncovered };
}

function isPending(chunk: ChunkIdentity, { pending }: ReconcileContext): boolean {
  return pending.size > 0 && pending.has(chunkId(chunk));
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
  readonly ownership: ChunkOwnership;
  /** By their numbers in `ownership`. */
  readonly segments: readonly SegmentState[];
  /** The segments whose chunks are indexed again. */
  readonly rebuilt: ReadonlySet<SegmentState>;
  /** The number of wanted chunks that have no segment at present. */
  readonly missing: number;
  /** The creation time of the newest existing segment. New segments must be newer. */
  readonly newestMs: number;
  readonly counts: SegmentCounts;
  /** Receives the new segments. */
  readonly written: Member[];
}

/** Builds segments for the requested chunks. Returns whether all of them were attempted. */
async function buildSegments(
  { tenant }: Partition,
  { ownership, segments, rebuilt, missing, newestMs, counts, written }: BuildJob,
  context: ReconcileContext,
): Promise<boolean> {
  let unwritten = [...rebuilt].reduce((sum, { owned }) => sum + owned, missing);
  if (unwritten === 0) return true;
  let startBuild = context.dryRun ? undefined : context.startBuild;
  let untried = unwritten;
  const round: SourceChunk[] = [];
  /** By their IDs, the present owners of the round's chunks. */
  const owners = new Map<string, SegmentState | undefined>();
  let streamCount = 0;
  const write = async (startRoundBuild: StartBuild) => {
    const buildContext = { ...context, startBuild: startRoundBuild };
    for await (const { file, chunks } of writeSegments(round, buildContext, newestMs)) {
      counts.written++;
      const weight = chunks.reduce((sum, { ref }) => sum + chunkWeight(ref), 0);
      written.push({ file, chunks: chunks.length, weight });
      for (const id of chunks.map(chunkId)) {
        const owner = owners.get(id);
        if (!owners.delete(id)) continue;
        unwritten--;
        if (owner !== undefined) {
          owner.rewritten++;
          continue;
        }
        counts.made++;
        context.onCovered?.();
      }
      if (context.onWritten() || unwritten === 0) continue;
      // The caller asked to stop. Later rounds still count the missing chunks, but build nothing.
      startBuild = undefined;
      return;
    }
    untried -= round.length;
  };
  const endRound = async () => {
    if (startBuild !== undefined) await write(startBuild);
    round.length = streamCount = 0;
    owners.clear();
  };
  const maxStreams = Math.max(
    MIN_STREAMS_PER_ROUND,
    ROUND_STREAMS_PER_BUFFER_BYTE * context.scratch.bufferBytes,
  );
  const pacer = new Pacer(context.clock, context.signal, "background");
  const assignments = ownership.assignments();
  let next = assignments.next().value;
  let position = 0;
  for (const { fingerprint, chunks, readLabels } of context.indexedStreams()) {
    let labels: Labels | undefined;
    for (const ref of chunks) {
      // A repeated chunk has no assignment.
      if (next?.position !== position++) continue;
      const { segment, group, rows } = next;
      next = assignments.next().value;
      const owner = segments[segment];
      const chunk = { tenant, fingerprint, ref };
      if (owner === undefined ? isPending(chunk, context) : !rebuilt.has(owner)) continue;
      if (owner === undefined) {
        counts.missing++;
        counts.missingKb += ref.kb;
        context.onUncovered?.(chunk);
      }
      if (startBuild === undefined) continue;
      if (labels === undefined) streamCount++;
      labels ??= readLabels();
      const copySource =
        owner && group !== NONE
          ? { file: owner.file, group: owner.groups[group]!, rows }
          : undefined;
      owners.set(chunkId(chunk), owner);
      if (round.push({ ...chunk, labels, copySource }) === CHUNKS_PER_ROUND) await endRound();
    }
    if (streamCount >= maxStreams) await endRound();
    await pacer.step();
  }
  await endRound();
  return untried === 0;
}

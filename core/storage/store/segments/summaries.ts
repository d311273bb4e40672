/**
 * Maintains the ID summaries of one tenant and day (see ../../segment/id-summary.ts).
 *
 * A summary has hashes of the IDs in its members, so it is removed as soon as one of them is. Its
 * parts are stored before its head and removed after it, and parts without a head are left over
 * from a crash. Only the holder of the compactor's lease or a one-off command writes them, and a
 * summary that lost a part to such a race is found incomplete and built again.
 */
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import type { MemoryHolder } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { Corrupt } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { newScanStats } from "../../../model/stats.ts";
import {
  IdSummaryBuilder,
  MAX_SUMMARY_CHUNKS,
  type SummaryObject,
} from "../../segment/id-summary-builder.ts";
import type { Segment } from "../../segment/reader.ts";
import { type BuildContext, putSegment } from "./build.ts";
import { inspectSegment, removeSegment, type SegmentStorage } from "./files.ts";
import { type Partition, partitionPrefix, type SegmentFile, SUMMARY_ENDS } from "./keys.ts";

/** Each part reads a range of every member, so the requests of a build grow with their square. */
const MAX_MEMBERS = 256;
/** A part takes about twice this much memory while it is built. */
const MAX_READ_BYTES = 16 << 20;
const MEMORY_PER_READ_BYTE = 2;
/** A member's footer and its entries in the head take this much memory for each chunk. */
const MEMORY_PER_CHUNK = 160;
/** Before the day is complete, a summary is replaced when it can grow by this fraction. */
const MIN_GROWTH = 1 / 2;
const MIN_FINAL_GROWTH = 1 / 16;
const CONCURRENT_FOOTERS = 8;

/** A segment that a summary could cover. */
export interface SummaryMember {
  readonly file: SegmentFile;
  readonly chunks: number;
}

interface StoredSummary {
  readonly head: SegmentFile;
  readonly parts: readonly SegmentFile[];
  readonly memberKeys: readonly string[];
}

export interface SummaryContext
  extends SegmentStorage,
    Pick<BuildContext, "clock" | "logger" | "meter"> {
  readonly verifies?: boolean;
  readonly dryRun?: boolean | undefined;
  readonly buildMemory?: MemoryHolder | undefined;
}

export class PartitionSummaries {
  /** The numbers of objects written and removed. */
  written = 0;
  removed = 0;
  readonly #partition: Partition;
  readonly #context: SummaryContext;
  /** The complete summaries, newest first, and the objects of all others. */
  #summaries: StoredSummary[] = [];
  #leftovers: SegmentFile[] = [];

  private constructor(partition: Partition, context: SummaryContext) {
    this.#partition = partition;
    this.#context = context;
  }

  /** `files` is the listing of the partition. */
  static async read(partition: Partition, files: readonly SegmentFile[], context: SummaryContext) {
    const summaries = new PartitionSummaries(partition, context);
    const prefix = partitionPrefix(partition);
    const parts = new Map(files.filter(({ kind }) => kind === "part").map((at) => [at.key, at]));
    for (const head of files.filter(({ kind }) => kind === "summary")) {
      const opened = await inspectSegment(head, context);
      const entry = opened instanceof Corrupt ? undefined : opened.footer.directory.summary;
      const ownParts = entry?.parts.flatMap((name) => parts.get(prefix + name) ?? []) ?? [];
      if (ownParts.length !== entry?.parts.length || !(await areIntact(ownParts, context))) {
        summaries.#leftovers.push(head);
        continue;
      }
      for (const { key } of ownParts) parts.delete(key);
      const memberKeys = entry.members.map((name) => prefix + name);
      summaries.#summaries.push({ head, parts: ownParts, memberKeys });
    }
    summaries.#leftovers.push(...parts.values());
    return summaries;
  }

  /** Removes the unusable summaries, and those that have a member outside `segmentKeys`. */
  async keepOnly(segmentKeys: ReadonlySet<string>): Promise<void> {
    const stale = this.#summaries.filter(
      ({ memberKeys }) => !memberKeys.every((key) => segmentKeys.has(key)),
    );
    await this.#remove(stale);
  }

  /** Whether `update` would write a summary, now or once the day is complete. */
  isBehind(members: readonly SummaryMember[]): boolean {
    return this.#plan(members, true) !== undefined;
  }

  /** Summarizes the members that no summary covers, if there are enough of them. */
  async update(members: readonly SummaryMember[], isDayComplete: boolean): Promise<void> {
    if (this.#context.dryRun) return;
    for (;;) {
      const plan = this.#plan(members, isDayComplete);
      if (plan === undefined) return;
      const { chosen, replaced } = plan;
      const { buildMemory: memory, clock } = this.#context;
      const readBytes = Math.min(MAX_READ_BYTES, (memory?.maxBytes ?? Infinity) / 4);
      const bytes = MEMORY_PER_READ_BYTE * readBytes + MEMORY_PER_CHUNK * countChunks(chosen);
      const reservation = await memory?.reserveForBackground(bytes, clock);
      const summary = await this.#write(chosen, readBytes).finally(() => reservation?.close());
      if (summary === undefined) return;
      this.#summaries.unshift(summary);
      await this.#remove(replaced);
    }
  }

  #plan(members: readonly SummaryMember[], isDayComplete: boolean) {
    const covered = new Set(this.#summaries.flatMap(({ memberKeys }) => memberKeys));
    const uncovered = members
      .filter(({ file }) => !covered.has(file.key))
      .sort((a, b) => a.file.lastEndMs - b.file.lastEndMs);
    const maxBytes = this.#context.buildMemory?.maxBytes ?? Infinity;
    const maxChunks = Math.min(MAX_SUMMARY_CHUNKS, maxBytes / 2 / MEMORY_PER_CHUNK);
    const fits = (chosen: readonly SummaryMember[]) =>
      chosen.length <= MAX_MEMBERS && countChunks(chosen) <= maxChunks;
    const { minSegments } = FAST_PATHS.idSummary.thresholds;
    const [newest] = this.#summaries;
    const earlier = members.filter(({ file }) => newest?.memberKeys.includes(file.key));
    if (newest !== undefined && uncovered.length > 0 && fits([...earlier, ...uncovered])) {
      const minAdded = isDayComplete
        ? MIN_FINAL_GROWTH * earlier.length
        : Math.max(minSegments, MIN_GROWTH * earlier.length);
      if (uncovered.length < minAdded) return undefined;
      return { chosen: [...earlier, ...uncovered], replaced: [newest] };
    }
    while (!fits(uncovered)) uncovered.pop();
    const isWorthwhile = uncovered.length >= Math.max(1, minSegments);
    return isWorthwhile ? { chosen: uncovered, replaced: [] } : undefined;
  }

  /** Returns undefined if a member turns out to be damaged or gone. */
  async #write(members: readonly SummaryMember[], readBytes: number) {
    const { codecs, clock, logger, signal } = this.#context;
    const pacer = new Pacer(clock, signal, "background");
    const access = { stats: newScanStats(), signal };
    const toName = ({ key }: SegmentFile) => key.slice(key.lastIndexOf("/") + 1);
    const files = members.map(({ file }) => file);
    const parts: SegmentFile[] = [];
    try {
      const segments = await mapConcurrent(files, CONCURRENT_FOOTERS, (file) => this.#open(file));
      const builder = new IdSummaryBuilder(segments, readBytes, codecs, () => pacer.step());
      const createdMs = Math.max(clock.nowMs(), (this.#summaries[0]?.head.createdMs ?? 0) + 1);
      // Parts may have equal bytes, so each gets a creation time of its own for its name.
      for (let part = 0; part < builder.partCount; part++)
        parts.push(
          await this.#put("part", createdMs + part, await builder.buildPart(part, access)),
        );
      const names = { parts: parts.map(toName), members: files.map(toName) };
      const head = await this.#put("summary", createdMs, await builder.buildHead(names));
      return { head, parts, memberKeys: files.map(({ key }) => key) };
    } catch (err) {
      if (!(err instanceof Corrupt)) throw err;
      logger.log("warn", "failed to summarize index segments", { err });
      this.#leftovers.push(...parts);
      await this.#remove([]);
      return undefined;
    }
  }

  async #open(file: SegmentFile): Promise<Segment> {
    const segment = await inspectSegment(file, this.#context);
    if (segment instanceof Corrupt) throw segment;
    return segment;
  }

  async #put(kind: "summary" | "part", createdMs: number, object: SummaryObject) {
    const { bytes, footerSize } = object;
    const dayMs = this.#partition.day * DAY_MS;
    const name = {
      ...this.#partition,
      createdMs: Math.floor(createdMs),
      firstEndMs: dayMs + SUMMARY_ENDS[kind],
      lastEndMs: dayMs,
      footerSize,
      isFull: false,
    };
    this.written++;
    return await putSegment(name, bytes, this.#context);
  }

  /** Removes these summaries and all leftovers. */
  async #remove(summaries: readonly StoredSummary[]): Promise<void> {
    this.#summaries = this.#summaries.filter((summary) => !summaries.includes(summary));
    const files = summaries.flatMap(({ head, parts }) => [head, ...parts]);
    for (const file of [...this.#leftovers.splice(0), ...files]) {
      if (this.#context.dryRun) return;
      await removeSegment(file, this.#context);
      this.removed++;
    }
  }
}

function countChunks(members: readonly SummaryMember[]): number {
  return members.reduce((sum, { chunks }) => sum + chunks, 0);
}

async function areIntact(parts: readonly SegmentFile[], context: SummaryContext): Promise<boolean> {
  for (const part of parts) {
    if (part.isMarkedDamaged) return false;
    if (context.verifies && (await inspectSegment(part, context, true)) instanceof Corrupt)
      return false;
  }
  return true;
}

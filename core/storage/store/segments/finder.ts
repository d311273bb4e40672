/**
 * Finds chunks in the index segments for one query. Lookups are synchronous, because a query may
 * make a hundred thousand. One that needs a listing or a footer fails and notes that. `load` then
 * fetches everything that was noted at once, and the caller tries its failed lookups again.
 */
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { IdSummary } from "../../segment/id-summary.ts";
import type { LocatedChunks, Segment } from "../../segment/reader.ts";
import type { SegmentFile } from "./keys.ts";

export type Opened = Segment | IdSummary;

export interface Listing {
  readonly files: readonly SegmentFile[];
  readonly listedMs: number;
  /** Set if the store failed, and `files` are those of an earlier listing. */
  readonly hasFailed: boolean;
}

/** What the finder needs of the catalog, for one tenant and query. */
export interface FinderSource {
  /** Returns a cached listing. With `isIncomplete`, it must be more recent than usual. */
  peekListing(day: number, isIncomplete: boolean): Listing | undefined;
  loadListing(day: number): Promise<Listing>;
  /** Returns null for a file that is known to be unusable. */
  peek(file: SegmentFile): Opened | null | undefined;
  open(file: SegmentFile): Promise<Opened | null>;
}

const CONCURRENT_LISTINGS = 64;
const CONCURRENT_FOOTERS = 32;

/** A file and, once it has been tried, its content. */
interface Candidate {
  readonly file: SegmentFile;
  opened: Opened | null | undefined;
}

interface Day {
  readonly segments: Candidate[];
  readonly summaries: Candidate[];
  /** Whether this query has no reason to list the day again. */
  isFinal: boolean;
  lastUsed?: Segment;
}

export class SegmentFinder {
  readonly #source: FinderSource;
  readonly #days = new Map<number, Day | undefined>();
  readonly #wantedDays = new Set<number>();
  readonly #wantedFiles = new Set<Candidate>();

  constructor(source: FinderSource) {
    this.#source = source;
  }

  /**
   * Locates `refs[first]`, together with those of the next chunks before `end` whose rows follow
   * its own.
   */
  findRun(
    fingerprint: bigint,
    refs: readonly ChunkRef[],
    first: number,
    end: number,
  ): LocatedChunks | undefined {
    const ref = refs[first]!;
    const { throughMs } = ref;
    const number = Math.floor(throughMs / DAY_MS);
    const day = this.#getDay(number);
    if (day === undefined) return undefined;
    // The chunks of one index file are mostly in one segment.
    const lastPosition = day.lastUsed?.findPosition(fingerprint, ref) ?? -1;
    if (lastPosition >= 0) return day.lastUsed!.locateRun(lastPosition, refs, first, end);
    let unopened: Candidate[] | undefined;
    for (let index = 0; index < day.segments.length; index++) {
      const candidate = day.segments[index]!;
      if (throughMs < candidate.file.firstEndMs || throughMs > candidate.file.lastEndMs) continue;
      const segment = this.#peek(candidate) as Segment | null | undefined;
      if (segment === undefined) (unopened ??= []).push(candidate);
      const position = segment?.findPosition(fingerprint, ref) ?? -1;
      // The segment is used only if no newer one, which would have replaced it, may have the chunk.
      if (position < 0 || unopened !== undefined) continue;
      day.lastUsed = segment!;
      return segment!.locateRun(position, refs, first, end);
    }
    for (const candidate of unopened ?? []) this.#wantedFiles.add(candidate);
    if (unopened === undefined && !day.isFinal) this.#refresh(number, day);
    return undefined;
  }

  /** Looks for a chunk in the day's ID summaries. "none" says that `findRun` must be asked. */
  findInSummary(
    fingerprint: bigint,
    ref: ChunkRef,
  ): { summary: IdSummary; position: number } | "none" | undefined {
    const day = this.#getDay(Math.floor(ref.throughMs / DAY_MS));
    if (day === undefined) return undefined;
    let isComplete = true;
    for (const candidate of day.summaries) {
      const summary = this.#peek(candidate) as IdSummary | null | undefined;
      const position = summary?.chunks.find(fingerprint, ref) ?? -1;
      if (position >= 0) return { summary: summary!, position };
      if (summary !== undefined) continue;
      this.#wantedFiles.add(candidate);
      isComplete = false;
    }
    return isComplete ? "none" : undefined;
  }

  /** Fetches what the failed lookups needed. Returns false if they needed nothing. */
  async load(): Promise<boolean> {
    const days = [...this.#wantedDays];
    const files = [...this.#wantedFiles];
    this.#wantedDays.clear();
    this.#wantedFiles.clear();
    await Promise.all([
      mapConcurrent(days, CONCURRENT_LISTINGS, async (number) => {
        const listing = this.#source.peekListing(number, true);
        const day = toDay(listing ?? (await this.#source.loadListing(number)), true);
        this.#days.set(number, keepOpened(day, this.#days.get(number)));
      }),
      mapConcurrent(files, CONCURRENT_FOOTERS, async (candidate) => {
        candidate.opened = await this.#source.open(candidate.file);
      }),
    ]);
    return days.length + files.length > 0;
  }

  #getDay(number: number): Day | undefined {
    let day = this.#days.get(number);
    if (day !== undefined || this.#days.has(number)) return day;
    const listing = this.#source.peekListing(number, false);
    if (listing === undefined) this.#wantedDays.add(number);
    else day = toDay(listing, this.#source.peekListing(number, true) === listing);
    this.#days.set(number, day);
    return day;
  }

  /** A chunk that no listed segment has may be in a newer one. */
  #refresh(number: number, day: Day): void {
    day.isFinal = true;
    this.#wantedDays.add(number);
  }

  #peek(candidate: Candidate): Opened | null | undefined {
    if (candidate.opened === undefined && !this.#wantedFiles.has(candidate))
      candidate.opened = this.#source.peek(candidate.file);
    return candidate.opened;
  }
}

function toDay({ files }: Listing, isFinal: boolean): Day {
  const select = (wanted: SegmentFile["kind"]) =>
    files.filter(({ kind }) => kind === wanted).map((file) => ({ file, opened: undefined }));
  return { segments: select("chunks"), summaries: select("summary"), isFinal };
}

/** The cache may have no room for a footer, so a query keeps those that it has opened. */
function keepOpened(day: Day, earlier: Day | undefined): Day {
  const candidates = [...(earlier?.segments ?? []), ...(earlier?.summaries ?? [])];
  const byKey = new Map(candidates.map((candidate) => [candidate.file.key, candidate]));
  const reuse = (candidate: Candidate) => byKey.get(candidate.file.key) ?? candidate;
  return { ...day, segments: day.segments.map(reuse), summaries: day.summaries.map(reuse) };
}

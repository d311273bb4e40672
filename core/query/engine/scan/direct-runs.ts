/**
 * A fast path for metric queries over very many small streams in the local ingester. Normally a
 * source returns a handle (a span) for every chunk, and for tiny chunks those objects cost more
 * than the query itself. The ingester can instead pass ranges of rows in its in-memory index
 * directly to the index scan. This module collects those ranges, called direct runs, and creates a
 * span only for the rows that must be read as text.
 */
import { numbersByLabels } from "../../../lib/labels/stream-numbers.ts";
import { getOrInsert } from "../../../model/maps.ts";
import type { DirectRun, RunListing, RunReceiver, Span } from "../../../ports/log-source.ts";
import type { SourceSpan } from "./scan-order.ts";

/** For a larger chunk, a span costs little next to its rows. */
const UNCACHED_LIMITS = { minStreams: 0, maxChunkRows: 1024 };
/** Results from direct runs are not cached, which pays only for very many tiny chunks. */
const CACHED_LIMITS = { minStreams: 1024, maxChunkRows: 64 };

export class DirectRuns {
  /** Whether the results from the spans of the query may be cached. */
  readonly usesCache: boolean;
  /** Pass this to the sources. */
  readonly receiver: RunReceiver;
  /** The spans of the rows that the index scan has left to the text scan. */
  readonly unreadSpans: SourceSpan[] = [];
  #listing: RunListing | undefined;
  #distinctRuns: readonly DirectRun[] | undefined;

  constructor({ usesCache }: { usesCache: boolean }) {
    this.usesCache = usesCache;
    this.receiver = {
      ...(usesCache ? CACHED_LIMITS : UNCACHED_LIMITS),
      accepts: () => true,
      attach: (listing) => {
        this.#listing ??= listing;
        return this.#listing === listing;
      },
    };
  }

  get runs(): readonly DirectRun[] {
    return this.#distinctRuns ?? this.#listing?.runs ?? [];
  }

  /**
   * Removes the runs that overlap a span of their stream, and so may have duplicates. Returns the
   * inputs with a span added for each such run, and the number of streams that have only runs.
   */
  resolveOverlaps(inputs: readonly SourceSpan[]) {
    const { runs } = this;
    let streamsWithoutSpans = this.#listing?.streamCount ?? 0;
    if (inputs.length === 0 || runs.length === 0) return { inputs, streamsWithoutSpans };
    // Streams with equal labels get the same number in both lists.
    const [inputNumbers, runNumbers] = numbersByLabels([
      inputs.map(({ stream }) => stream),
      runs.map(({ stream }) => stream),
    ]);
    const spansByStream = new Map<number, Span[]>();
    inputs.forEach(({ span }, position) => {
      getOrInsert(spansByStream, inputNumbers![position]!, () => []).push(span!);
    });
    const added: SourceSpan[] = [];
    this.#distinctRuns = runs.filter((run, position) => {
      const spans = spansByStream.get(runNumbers![position]!);
      if (spans === undefined) return true;
      if (runs[position - 1]?.stream !== run.stream) streamsWithoutSpans--;
      if (!overlapsAny(run, spans)) return true;
      added.push(this.#createSpan(run, "all"));
      return false;
    });
    return { inputs: inputs.concat(added), streamsWithoutSpans };
  }

  /** Leaves rows to the text scan. They ascend, and are counted from the start of the run. */
  keepForTextScan(run: DirectRun, rows: readonly number[] | "all"): void {
    this.unreadSpans.push(this.#createSpan(run, rows));
  }

  #createSpan(run: DirectRun, rows: readonly number[] | "all"): SourceSpan {
    const selected = rows === "all" ? Array.from({ length: run.rows }, (_, row) => row) : rows;
    const span = this.#listing!.selectRows(run, selected);
    // A direct run is from the newest chunk of its stream.
    return { stream: run.stream, span, age: Number.MAX_SAFE_INTEGER, chunk: undefined };
  }
}

function overlapsAny({ minTime, maxTime }: DirectRun, spans: readonly Span[]): boolean {
  return spans.some((span) => span.maxTime >= minTime && span.minTime <= maxTime);
}

/**
 * The first half of a metric query: the lines of a scan through the stages into range aggregations. What they
 * have collected is plain data, so the lines may be read in parts, here or elsewhere.
 */
import { rowsWithin } from "../chunk/merge.ts";
import type { Pacer } from "../concurrency/pacer.ts";
import { compileExtractor, type Extractor, type StreamExtractor } from "../logql/stages/extract.ts";
import type { Samples } from "../logql/stages/samples.ts";
import type { Block, StreamBlock, StreamId } from "../model/block.ts";
import type { MetricPart, MetricWork } from "./metric-work.ts";
import { Stretches } from "./operators/pipeline.ts";
import { LeafRun } from "./operators/range/leaf.ts";
import type { Read, Scan } from "./plan/scans.ts";
import type { QueryContext } from "./runtime/context.ts";

/** Reads all lines of a scan into the leaves that want them. */
export async function collect(
  { matchers, from, through, reads }: Scan,
  leaves: readonly LeafRun[],
  { context, pacer }: { context: QueryContext; pacer: Pacer },
): Promise<void> {
  const runs = reads.map((read) => {
    const stretches = new Stretches({ clock: context.clock, pacer });
    return new ReadRun(read, leaves, { context, stretches });
  });
  const request = {
    matchers,
    from,
    through,
    direction: "forward",
    stats: context.stats,
    ...(context.signal === undefined ? {} : { signal: context.signal }),
  } as const;
  for await (const block of context.scanner.scan(request)) {
    for (const run of runs) {
      const work = run.take(block);
      if (work !== undefined) await work;
      await pacer.step();
    }
  }
}

/** The same by itself: what the lines that `context` has of the scan come to. */
export async function collectPart(
  { scan, leaves, steps }: MetricWork,
  { context, pacer, hold }: { context: QueryContext; pacer: Pacer; hold: (bytes: number) => void },
): Promise<MetricPart> {
  const runs = leaves.map((leaf) => new LeafRun(leaf, steps, hold));
  await collect(scan, runs, { context, pacer });
  return partOf(scan, runs);
}

/** What the leaves of a scan have, of all of a plan. */
export function partOf(scan: Scan, runs: readonly LeafRun[]): MetricPart {
  const wanted = new Set(scan.reads.flatMap((read) => read.leaves));
  return [...wanted].map((leaf) => [leaf, runs[leaf]!.part()] as const);
}

/** One run of stages, and the leaves that take its samples. */
class ReadRun {
  readonly #read: Read;
  readonly #leaves: readonly LeafRun[];
  readonly #context: QueryContext;
  readonly #stretches: Stretches;
  readonly #extractor: Extractor;
  readonly #extractors = new Map<StreamId, StreamExtractor>();

  constructor(
    read: Read,
    leaves: readonly LeafRun[],
    { context, stretches }: { context: QueryContext; stretches: Stretches },
  ) {
    const { search, clock } = context;
    this.#read = read;
    this.#leaves = read.leaves.map((leaf) => leaves[leaf]!);
    this.#context = context;
    this.#stretches = stretches;
    this.#extractor = compileExtractor(read.aggregation, {
      search,
      now: () => clock.now(),
      counts: (block, row) => this.#leaves.some((leaf) => leaf.counts(block, row)),
    });
  }

  /** A promise when there is something to wait for. */
  take({ stream, block }: StreamBlock): Promise<void> | undefined {
    const range = rowsWithin(block, this.#read.from, this.#read.through);
    if (range.first === range.end) return undefined;
    let extractor = this.#extractors.get(stream);
    if (extractor === undefined) {
      extractor = this.#extractor.forStream(stream);
      this.#extractors.set(stream, extractor);
    }
    const samples = this.#stretches.samples(extractor, block, range);
    if (samples instanceof Promise) return samples.then((all) => this.#give(stream, block, all));
    this.#give(stream, block, samples);
    return undefined;
  }

  #give(stream: StreamId, block: Block, samples: Samples): void {
    this.#context.stats.postFilterLines += samples.count;
    for (const leaf of this.#leaves) leaf.take(stream, block, samples);
  }
}

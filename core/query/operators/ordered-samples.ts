/**
 * The samples of a range aggregation one after the other in time order, as an ingester sends them: who merges those of
 * several ingesters goes by it. What is held is one block of each stream that is being read.
 */
import { rowsWithin } from "../../chunk/merge.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { compileExtractor } from "../../logql/stages/extract.ts";
import type { LabelSet } from "../../logql/stages/label-set.ts";
import type { Samples } from "../../logql/stages/samples.ts";
import type { RangeAggregation } from "../../logql/syntax/ast.ts";
import type { Block, StreamBlock, StreamId } from "../../model/block.ts";
import { withMatchers } from "../plan/scans.ts";
import { indexMatchers } from "../plan/stream-matchers.ts";
import type { QueryContext } from "../runtime/context.ts";
import { Heap } from "./heap.ts";
import { Stretches } from "./pipeline.ts";

export interface OrderedSample {
  /** Unix nanoseconds. */
  readonly time: bigint;
  readonly value: number;
  readonly labels: LabelSet;
  readonly stream: StreamId;
  /** The line that it was taken from, a view. */
  readonly line: Uint8Array;
}

/** Failures of stages stay in the labels: whoever puts the samples together decides about them. */
export async function* orderedSamples(
  aggregation: RangeAggregation,
  { from, through }: { readonly from: bigint; readonly through: bigint },
  { scanner, search, clock, stats, signal }: QueryContext,
): AsyncGenerator<OrderedSample> {
  const { log } = aggregation.range;
  const pacer = new Pacer(clock, signal);
  const stretches = new Stretches({ clock, pacer });
  const extractor = compileExtractor(aggregation, {
    search,
    now: () => clock.now(),
    keepsFailures: true,
  });
  const open = new Heap<Cursor>((a, b) => a.time < b.time);
  const matchers = withMatchers(log.matchers, indexMatchers(log.stages));
  const request = { matchers, from, through, direction: "forward", stats } as const;
  for await (const block of scanner.scan(signal === undefined ? request : { ...request, signal })) {
    await pacer.step();
    const rows = rowsWithin(block.block, from, through);
    if (rows.first === rows.end) continue;
    // Later blocks begin no earlier than this one.
    const edge = rows.first > 0 ? from : block.block.times[0]!;
    for (let top = open.peek(); top !== undefined && top.time < edge; top = open.peek()) {
      yield take(open);
    }
    const samples = await stretches.samples(extractor.forStream(block.stream), block.block, rows);
    stats.postFilterLines += samples.count;
    if (samples.count > 0) open.push(new Cursor(block, samples));
  }
  while (open.size > 0) yield take(open);
}

function take(open: Heap<Cursor>): OrderedSample {
  const cursor = open.pop()!;
  const sample = cursor.sample();
  if (cursor.next()) open.push(cursor);
  return sample;
}

/** Where we are in the samples of a block. */
class Cursor {
  time: bigint;
  readonly #block: Block;
  readonly #stream: StreamId;
  readonly #samples: Samples;
  #at = 0;

  constructor({ stream, block }: StreamBlock, samples: Samples) {
    this.#block = block;
    this.#stream = stream;
    this.#samples = samples;
    this.time = block.times[samples.rows[0]!]!;
  }

  sample(): OrderedSample {
    const { rows, labels, values } = this.#samples;
    const { text, starts, ends } = this.#block;
    const row = rows[this.#at]!;
    return {
      time: this.time,
      value: values[this.#at]!,
      labels: Array.isArray(labels) ? labels[this.#at] : (labels as LabelSet),
      stream: this.#stream,
      line: text.subarray(starts[row]!, ends[row]!),
    };
  }

  /** False when there are no more. */
  next(): boolean {
    if (++this.#at === this.#samples.count) return false;
    this.time = this.#block.times[this.#samples.rows[this.#at]!]!;
    return true;
  }
}

/** Combines several log sources into one by merging their results. */

import { hashLabels } from "../../lib/labels/stream-interner.ts";
import { distinctStreams, numbersByLabels } from "../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../model/block.ts";
import type { LogSource, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import { mergeSortedStrings } from "../tsdb/strings.ts";

/**
 * Returns a source that queries the given ones sequentially. Pass them in the order in which data
 * moves between them, so that data in transit is not missed.
 */
export function joinSources(sources: readonly LogSource[]): LogSource {
  if (sources.length === 1) return sources[0]!;
  async function queryAll<T>(
    merge: (lists: T[][]) => T[],
    query: (source: LogSource) => Promise<T[]>,
  ) {
    const lists: T[][] = [];
    for (const source of sources) {
      const found = await query(source);
      if (found.length > 0) lists.push(found);
    }
    // Fast path: the result of a single source has no duplicates.
    return lists.length <= 1 ? (lists[0] ?? []) : merge(lists);
  }
  const concat = (lists: StreamSpans[][]) => lists.flat();
  return {
    streams: (select, hints) => queryAll(concat, (source) => source.streams(select, hints)),
    labelNames: (select) => queryAll(mergeSortedStrings, (source) => source.labelNames(select)),
    labelValues: (select, name) =>
      queryAll(mergeSortedStrings, (source) => source.labelValues(select, name)),
    series: (select) => queryAll(distinctStreams, (source) => source.series(select)),
    volume: (select) => queryAll(sumVolumes, (source) => source.volume(select)),
  };
}

function addVolumes(a: StreamVolume, b: StreamVolume): StreamVolume {
  return {
    stream: a.stream,
    chunks: a.chunks + b.chunks,
    entries: a.entries + b.entries,
    bytes: a.bytes + b.bytes,
  };
}

function numbersByHash(lists: readonly (readonly StreamId[])[]): number[][] {
  const numbers = new Map<bigint, number>();
  return lists.map((list) =>
    list.map((stream) => numbers.getOrInsertComputed(hashLabels(stream), () => numbers.size)),
  );
}

/** Sums volumes by stream. Each input list must contain a stream at most once. */
export function sumVolumes(results: readonly (readonly StreamVolume[])[]): StreamVolume[] {
  /**
   * Numbers the distinct streams in order of first appearance, which is also their position in
   * `sums`.
   */
  const lists = results.map((found) => found.map(({ stream }) => stream));
  const hasLabels = lists.every((list) => list[0]?.labels.length !== 0);
  const streamNumbers = hasLabels ? numbersByLabels(lists) : numbersByHash(lists);
  const sums: StreamVolume[] = [];
  results.forEach((found, list) => {
    found.forEach((volume, position) => {
      const number = streamNumbers[list]![position]!;
      // The next unused number means that the stream appears for the first time.
      sums[number] = number === sums.length ? volume : addVolumes(sums[number]!, volume);
    });
  });
  return sums;
}

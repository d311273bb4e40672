/** Groups lines into the streams of a result. */

import { comparePrinted } from "../../../lib/labels/compare-printed.ts";
import type { Labels } from "../../../model/labels.ts";
import type { ResultEntry, ResultStream } from "../../../model/result.ts";
import type { EntryLabels, LineEntry } from "../../../ports/query-service.ts";

interface Stream {
  readonly labels: Labels;
  readonly entries: ResultEntry[];
}

/**
 * Groups lines by their labels. Streams are sorted by their printed labels, or by first appearance
 * if sorting is turned off.
 */
export function groupLines(lines: readonly LineEntry[], sortByLabels = true): ResultStream[] {
  // With a unique field each line has its own set, and printing them all would dominate the query.
  const sets = [...new Set(lines.map(({ labels }) => labels))];
  sets.sort((a, b) => comparePrinted(a.labels, b.labels));
  const sorted: Stream[] = [];
  const streams = new Map<EntryLabels, Stream>();
  for (const set of sets) {
    const last = sorted.at(-1);
    if (last === undefined || comparePrinted(last.labels, set.labels) !== 0)
      sorted.push({ labels: set.labels, entries: [] });
    streams.set(set, sorted.at(-1)!);
  }
  const byAppearance: Stream[] = [];
  for (const { time, line, labels } of lines) {
    const stream = streams.get(labels)!;
    const { metadata, parsed } = labels;
    if (stream.entries.push({ time, line, metadata, parsed }) === 1) byAppearance.push(stream);
  }
  return sortByLabels ? sorted : byAppearance;
}

/** Groups lines into the streams of a result. */
import { compareText } from "../../../lib/bytes/text.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import type { Labels } from "../../../model/labels.ts";
import type { ResultEntry, ResultStream } from "../../../model/result.ts";
import type { LineEntry } from "../../../ports/query-service.ts";

/** Streams are sorted by their printed labels, or else come in the order of their first lines. */
export function groupLines(lines: readonly LineEntry[], sorts = true): ResultStream[] {
  const streams = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
  for (const { time, line, labels: set } of lines) {
    const { labels, metadata, parsed, key = printLabels(labels) } = set;
    let stream = streams.get(key);
    if (stream === undefined) streams.set(key, (stream = { labels, entries: [] }));
    stream.entries.push({ time, line, metadata, parsed });
  }
  const keys = [...streams.keys()];
  return (sorts ? keys.sort(compareText) : keys).map((key) => streams.get(key)!);
}

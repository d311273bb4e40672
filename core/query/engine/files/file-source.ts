/**
 * A LogSource that answers label, series and volume requests for local log files. It returns no
 * lines, because queries read those through file-scanner.ts.
 */
import { compareText } from "../../../lib/bytes/text.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import type { LogSource, Select } from "../../../ports/log-source.ts";
import { type FileStream, selectFiles } from "./file-reader.ts";

export function createFileSource(files: readonly FileStream[]): LogSource {
  const matching = ({ matchers }: Select) => selectFiles(files, matchers);
  const labels = (select: Select) => matching(select).flatMap(({ stream }) => stream.labels);
  const distinct = (texts: string[]) => [...new Set(texts)].filter(Boolean).sort(compareText);
  return {
    streams: async () => [],
    labelNames: async (select) => distinct(labels(select).map(([name]) => name)),
    labelValues: async (select, name) =>
      distinct(matching(select).map(({ stream }) => labelValue(stream.labels, name))),
    series: async (select) => matching(select).map(({ stream }) => stream),
    volume: async (select) =>
      matching(select).map(({ stream, bytes }) => ({ stream, chunks: 1, entries: 0, bytes })),
  };
}

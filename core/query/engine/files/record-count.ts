/**
 * Counts the records of exports that match a search by field. Most matches are proved by their
 * fields alone, so that only the few undecided records get labels and go through the pipeline.
 */

import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { joinEvents } from "../../../analysis/logfile/multiline.ts";
import type { RecordFormat } from "../../../analysis/logfile/records/record.ts";
import { compilePipeline } from "../../../logql/stages/pipeline.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { readsClock } from "../plan/label-usage.ts";
import { planLogScan } from "../plan/physical.ts";
import { ONE_GROUP } from "../plan/scans.ts";
import { type FileStream, readFileParts } from "./file-reader.ts";
import { LineSelector } from "./line-selector.ts";
import { createRecordSelector, type RecordSelector, readsRecords } from "./record-selector.ts";

/** Returns undefined unless the query reads records, and needs neither their times nor their order. */
export function createRecordCounter(
  query: LogExpr,
): ((file: FileStream) => Promise<number>) | undefined {
  const needsTimes = query.stages.some((stage) => isExtensionStage(stage) || readsClock(stage));
  if (!readsRecords(query) || needsTimes) return undefined;
  const consumer = planLogScan(query);
  const { log } = consumer;
  const leading = new LineSelector(consumer);
  const pipeline = compilePipeline(log, { output: ONE_GROUP });
  const bounds = new LineBounds();
  return async (file) => {
    const { stream } = file;
    let matches = 0;
    const addMatches = (count: number) => {
      matches += count;
    };
    let byFields:
      | { format: RecordFormat | undefined; select: RecordSelector | undefined }
      | undefined;
    for await (const { text, timestamper, isMultiline, csvRecords } of readFileParts(file)) {
      bounds.count = 0;
      if (csvRecords !== undefined) bounds.addAll(csvRecords);
      else {
        bounds.split(text);
        if (isMultiline) joinEvents(text, bounds, timestamper);
      }
      if (!isMultiline || csvRecords !== undefined) {
        leading.narrow(text, bounds, stream);
        const format = timestamper.labels.state.records;
        if (byFields === undefined || byFields.format !== format)
          byFields = {
            format,
            select: createRecordSelector(log, format, stream, addMatches),
          };
        byFields.select?.(text, bounds);
      }
      const { starts, ends, count: rows } = bounds;
      if (rows === 0) continue;
      const metadata = timestamper.labels.column(text, bounds, { hasRecordLabel: true });
      const block = { rows, times: new BigInt64Array(rows), text, starts, ends, metadata };
      addMatches(pipeline.forStream(stream).run(block, { first: 0, end: rows }).count);
    }
    return matches;
  };
}

/**
 * `query -c` and `-l`: prints match counts per file, or the names of matching files, as grep does.
 * The fast path counts matches directly in the raw bytes. When that is not possible, the caller
 * runs the full query and passes its result to `countResultLines`.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { labelValue } from "../../../core/lib/labels/labels.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { FAST_PATHS } from "../../../core/model/fast-paths.ts";
import { hasColours, selectFiles, sumBytes } from "../../../core/query/engine/files/file-reader.ts";
import {
  createExactSelector,
  type ExactSelector,
} from "../../../core/query/engine/files/prefixed-search.ts";
import { createRecordCounter } from "../../../core/query/engine/files/record-count.ts";
import { type InputFiles, selectWorker } from "../../query/files/input-files.ts";
import { Output, type OutputEntry } from "../../terminal/output.ts";

/** The number of matching lines by file name. */
type Counts = ReadonlyMap<string, number>;

/** Counts the matching lines of a query result per file name. Context lines are not counted. */
export async function countResultLines(
  lines: AsyncIterable<readonly OutputEntry[]>,
  { inputs }: InputFiles,
): Promise<Counts> {
  const counts = new Map(inputs.map(({ name }) => [name, 0]));
  for await (const batch of lines) {
    for (const entry of batch) {
      if (entry.match === false) continue;
      const name = inputs.length === 1 ? inputs[0]!.name : labelValue(entry.labels, "filename");
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  }
  return counts;
}

/**
 * Creates the line matcher for `countInRawBytes`. Returns undefined unless the LogQL query selects
 * every file and can be decided from the text of a line alone.
 */
export function createQueryCounter(
  query: string,
  { inputs }: InputFiles,
): ExactSelector | undefined {
  const expr = parseQuery(query);
  if (expr.kind !== "log" || selectFiles(inputs, expr.matchers).length < inputs.length)
    return undefined;
  const selector = createExactSelector(expr, {
    clock: systemClock,
    worker: selectWorker,
    inputBytes: sumBytes(inputs),
  });
  return selector && FAST_PATHS.fileSelector.take() ? selector : undefined;
}

/**
 * The fast path: counts matches per file without parsing timestamps or labels. Returns undefined if
 * the full query is needed. Pipes are excluded, because they could not be read again for that
 * fallback.
 */
export async function countInRawBytes(
  selector: ExactSelector | undefined,
  { inputs }: InputFiles,
  { ignoresColours }: { ignoresColours: boolean },
): Promise<Counts | undefined> {
  if (selector === undefined || inputs.some(({ isPipe, isMultiline }) => isPipe || isMultiline))
    return undefined;
  const counts = new Map(inputs.map(({ name }) => [name, 0]));
  const bounds = new LineBounds();
  for (const file of inputs) {
    const reader = await file.open();
    try {
      for (
        let text = await reader.nextUntimed();
        text !== undefined;
        text = await reader.nextUntimed()
      ) {
        if (ignoresColours && hasColours(text)) return undefined;
        await selector.select(text, bounds, file.stream);
        counts.set(file.name, counts.get(file.name)! + bounds.count);
      }
      file.done(reader);
    } finally {
      reader.close();
    }
  }
  return counts;
}

/** The fast path for a search by field in exports. Returns undefined if the full query is needed. */
export async function countRecords(
  query: string,
  { inputs }: InputFiles,
): Promise<Counts | undefined> {
  const expr = parseQuery(query);
  if (expr.kind !== "log") return undefined;
  const count = createRecordCounter(expr);
  if (count === undefined || !FAST_PATHS.fileSelector.take()) return undefined;
  const counts = new Map(inputs.map(({ name }) => [name, 0]));
  for (const file of selectFiles(inputs, expr.matchers))
    counts.set(file.name, counts.get(file.name)! + (await count(file)));
  return counts;
}

/** Prints the counts, or only the names of matching files. Returns the total number of matches. */
export async function printCounts(
  counts: Counts,
  { onlyNames }: { onlyNames: boolean },
): Promise<number> {
  const output = new Output();
  let found = 0;
  for (const [name, count] of counts) {
    found += count;
    if (onlyNames && count > 0) await output.line(name);
    else if (!onlyNames) await output.line(counts.size === 1 ? `${count}` : `${name}:${count}`);
  }
  await output.flush();
  return found;
}

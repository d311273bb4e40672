/**
 * `query -c` and `-l`: prints match counts per file, or the names of matching files, as grep does.
 */
import { bunSearch } from "../../../adapters/runtime/bun/byte-search.ts";
import { createLineCounter } from "../../../core/analysis/logfile/line-counter.ts";
import { labelValue } from "../../../core/lib/labels/labels.ts";
import { Output, type OutputEntry } from "../../terminal/output.ts";
import { hasColours } from "./input-file.ts";
import type { InputFiles } from "./input-files.ts";

type Counts = ReadonlyMap<string, number>;

export async function countEntries(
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
 * A fast path for files that can be reread. Returns undefined if the full query must do the
 * counting.
 */
export async function countLiteral(
  literal: string,
  ignoresCase: boolean,
  { inputs }: InputFiles,
): Promise<Counts | undefined> {
  const count = createLineCounter(literal, ignoresCase, bunSearch);
  if (count === undefined || inputs.some(({ isPipe }) => isPipe)) return undefined;
  const counts = new Map(inputs.map(({ name }) => [name, 0]));
  for (const file of inputs) {
    const reader = await file.open();
    try {
      for (
        let text = await reader.nextUntimed();
        text !== undefined;
        text = await reader.nextUntimed()
      ) {
        const lines = hasColours(text) ? undefined : count(text);
        if (lines === undefined) return undefined;
        counts.set(file.name, counts.get(file.name)! + lines);
      }
      file.done(reader);
    } finally {
      reader.close();
    }
  }
  return counts;
}

/** Returns the total number of matches. */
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

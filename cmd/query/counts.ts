/** `query -c` and `-l`: how many lines each file has for a query, or only which files have some, as grep prints them. */
import { bunSearch } from "../../adapters/bun/byte-search.ts";
import { labelValue } from "../../core/labels/labels.ts";
import { lineCounter } from "../../core/logfile/line-counter.ts";
import { Output, type OutputEntry } from "../common/output.ts";
import type { PlainFiles } from "./plain-files.ts";

type Counts = ReadonlyMap<string, number>;

export async function countEntries(
  lines: AsyncIterable<readonly OutputEntry[]>,
  { texts }: PlainFiles,
): Promise<Counts> {
  const counts = new Map(texts.map(({ name }) => [name, 0]));
  for await (const batch of lines) {
    for (const entry of batch) {
      if (entry.match === false) continue;
      const name = texts.length === 1 ? texts[0]!.name : labelValue(entry.labels, "filename");
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  }
  return counts;
}

/** Fast path for files that can be read again. Undefined when the query has to do the counting after all. */
export async function countLiteral(
  literal: string,
  ignoresCase: boolean,
  { texts }: PlainFiles,
): Promise<Counts | undefined> {
  const count = lineCounter(literal, ignoresCase, bunSearch);
  if (count === undefined || texts.some(({ isPipe, wrapping }) => isPipe || wrapping.hasColours))
    return undefined;
  const counts = new Map(texts.map(({ name }) => [name, 0]));
  for (const file of texts) {
    const reader = await file.open();
    try {
      for (
        let text = await reader.nextUntimed();
        text !== undefined;
        text = await reader.nextUntimed()
      ) {
        const lines = count(text);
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

/** Gives the number of lines that were found. */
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

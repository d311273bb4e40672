/** What a query asks of a skip file, be its blocks in a bucket or in memory. */
import { bareName } from "../logql/stages/names.ts";
import type { StreamId } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import type { Outline, OutlineNeed } from "../model/outline.ts";
import type { Clock } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { Select } from "../ports/log-source.ts";
import { type AnyFilters, candidatesOf, type Filters } from "./block-filters.ts";
import type { SkipFile } from "./skip-file.ts";
import { wantedBy } from "./text-filter.ts";

/** Dozens of outlines are asked for at once: each of this size is decoded in a turn of its own. */
const TURN_BYTES = 16 << 10;

export interface Consulting {
  readonly select: Select;
  readonly codecs: Codecs;
  readonly clock: Clock;
}

/** Whether a skip file could tell of some blocks that they are of no use. */
export function isSelective(select: Select): boolean {
  return wantedBy(select).length > 0 || select.test !== undefined || !!select.pairs?.length;
}

/** Which part of the blocks the filters leave. Where that is none, all count as skipped. */
export function shareLeft(filters: AnyFilters, select: Select): number {
  const wanted = wantedBy(select);
  if (wanted.length === 0) return 1;
  const { length } = candidatesOf(filters, wanted);
  if (length === 0 && select.stats !== undefined) select.stats.blocksSkipped += filters.length;
  return length && length / filters.length;
}

/** Numbers of the blocks that may have what is looked for. The others count as skipped. */
export async function blocksLeft(
  skip: SkipFile | { readonly filters: Filters },
  stream: StreamId,
  consulting: Consulting,
): Promise<readonly number[]> {
  const { test, stats, pairs = [] } = consulting.select;
  let left: readonly number[] = candidatesOf(skip.filters, wantedBy(consulting.select));
  if ("outline" in skip && pairs.some((some) => lacksAll(skip, stream, some))) left = [];
  if (left.length > 0 && test !== undefined && "outline" in skip) {
    const outline = await inTurn(skip, test.need, consulting);
    const rows = outline && test.wanted(stream, outline);
    if (rows !== undefined) left = skip.withRows(left, rows);
  }
  if (stats !== undefined) stats.blocksSkipped += skip.filters.length - left.length;
  return left;
}

function lacksAll(skip: SkipFile, { labels }: StreamId, pairs: Labels): boolean {
  // Where the stream has a name, the label is the stream's, and metadata of that name is another label.
  const isOfStream = (name: string) =>
    labels.some(([own]) => own === name || own === bareName(name));
  return pairs.every((pair) => !isOfStream(pair[0]) && !skip.mayHave(pair));
}

/** The outline in place of the blocks, which count as skipped. Undefined when it lacks what is needed. */
export async function outlineInstead(
  skip: SkipFile,
  need: OutlineNeed,
  consulting: Consulting,
): Promise<Outline | undefined> {
  const { stats } = consulting.select;
  const outline = await inTurn(skip, need, consulting);
  if (outline !== undefined && stats !== undefined) stats.blocksSkipped += skip.blocks;
  return outline;
}

async function inTurn(
  skip: SkipFile,
  need: OutlineNeed,
  { clock, codecs, select }: Consulting,
): Promise<Outline | undefined> {
  if (skip.unread(need) >= TURN_BYTES) await clock.sleep(0, select.signal);
  return await skip.outline(need, codecs);
}

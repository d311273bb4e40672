/**
 * An owner's first page has only its expected share of the query's limit, since it would otherwise
 * scan and send several times what is needed. If the lines are spread unevenly, it is continued.
 */

import type { Block } from "../../model/block.ts";
import type { Direction } from "../../ports/query-service.ts";
import { rowsWithin } from "../../storage/chunk/merge.ts";
import type { Listing, Page, PageRequest } from "./snapshot.ts";

interface Options {
  readonly direction: Direction;
  readonly request: PageRequest;
}

const END_OF_TIME = 2n ** 63n - 1n;

/** Returns pages that together have the first `limit` lines, unless one has reached `maxBytes`. */
export async function extendPages(
  owners: readonly Listing[],
  { direction, request }: Options,
): Promise<Map<Listing, Page>> {
  const pages = await Promise.all(owners.map(({ page }) => page!));
  const blocks = listBlocks(pages);
  const extend = async (listing: Listing, index: number): Promise<[Listing, Page]> => {
    const page = pages[index]!;
    const limit = page.isShare ? request.limit! - countBefore(blocks, page.end!, direction) : 0;
    if (limit <= 0) return [listing, page];
    const next = await listing.snapshot.page([], { ...request, limit, start: { time: page.end! } });
    const joined = new Map(page.blocks);
    for (const [position, added] of next.blocks) {
      const before = joined.get(position) ?? [];
      joined.set(position, direction === "forward" ? before.concat(added) : added.concat(before));
    }
    return [listing, { ...next, blocks: joined }];
  };
  return new Map(await Promise.all(owners.map(extend)));
}

/** Whether the pages have the first `limit` lines of their streams. */
export function reachLimit(pages: readonly Page[], { direction, request }: Options): boolean {
  const blocks = listBlocks(pages);
  const limit = request.limit || Infinity;
  return pages.every(
    ({ end }) => end === undefined || countBefore(blocks, end, direction) >= limit,
  );
}

function listBlocks(pages: readonly Page[]): Block[] {
  return pages.flatMap(({ blocks }) => [...blocks.values()].flat());
}

function countBefore(blocks: readonly Block[], time: bigint, direction: Direction): number {
  const [from, through] = direction === "forward" ? [-END_OF_TIME, time] : [time + 1n, END_OF_TIME];
  let count = 0;
  for (const block of blocks) {
    const { first, end } = rowsWithin(block, from, through);
    count += end - first;
  }
  return count;
}

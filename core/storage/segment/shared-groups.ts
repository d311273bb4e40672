/**
 * Lets another thread read row groups. It gets their descriptions as plain data, and asks the thread
 * that has opened the segments for the stored bytes.
 */

import { MemoryCache } from "../../lib/cache/cache.ts";
import type { IndexAccess, RowGroup } from "../../ports/chunk-index.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ReadInput } from "../../ports/workers.ts";
import type { GroupEntry } from "./footer.ts";
import { GroupReader } from "./group-reader.ts";
import { IdIndex, type IdLayout } from "./id-index.ts";
import { readExactly, SectionReader } from "./section-reader.ts";

/** The searches of one task may need the same section, so each task has a cache of this size. */
export const SHARED_CACHE_BYTES = 4 << 20;

interface SharedSegment {
  readonly size: number;
  readonly offsets: Uint32Array;
  readonly ids: IdLayout;
}

export interface SharedGroups {
  readonly segments: readonly SharedSegment[];
  readonly groups: readonly { readonly segment: number; readonly entry: GroupEntry }[];
}

/** The groups must come from `openSegment`. The inputs of `read` are their segments. */
export function shareGroups(
  rowGroups: readonly RowGroup[],
  access: IndexAccess,
): { shared: SharedGroups; read: ReadInput } {
  const readers: SectionReader[] = [];
  const segments: SharedSegment[] = [];
  const groups = rowGroups.map((group) => {
    const { entry, sections, ids } = (group as GroupReader).describe();
    if (!readers.includes(sections)) {
      readers.push(sections);
      segments.push({ size: sections.source.size, offsets: sections.offsets, ids });
    }
    return { segment: readers.indexOf(sections), entry };
  });
  const read: ReadInput = (segment, offset, length) =>
    readExactly(readers[segment]!.source, offset, length, access);
  return { shared: { segments, groups }, read };
}

export function openSharedGroups(
  { segments, groups }: SharedGroups,
  read: ReadInput,
  codecs: Codecs,
): RowGroup[] {
  const cache = new MemoryCache().region("shared_groups", { maxBytes: SHARED_CACHE_BYTES });
  const opened = segments.map(({ size, offsets, ids }, number) => {
    const source = { id: `${number}`, size, codecs, cache, read: read.bind(undefined, number) };
    const sections = new SectionReader(source, offsets);
    return { sections, ids: new IdIndex(ids, sections) };
  });
  return groups.map(({ segment, entry }) => {
    const { sections, ids } = opened[segment]!;
    return new GroupReader(entry, sections, ids);
  });
}

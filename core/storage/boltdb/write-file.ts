/**
 * Writes a BoltDB file. Each bucket (a named key-value collection) becomes a B+ tree. All pages are
 * planned first, so that their numbers are known, and then written in order: each bucket's leaves
 * and branches, and finally the root page that lists the buckets. The file has no free pages, and
 * bbolt can continue writing to it.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { EntryList } from "./entry-list.ts";
import {
  BRANCH_PAGE,
  BUCKET_FLAG,
  ELEMENT_BYTES,
  encodeMetaPage,
  FREE_LIST_PAGE,
  LEAF_PAGE,
  PAGE_HEADER_BYTES,
  writePageHeader,
  writeU64le,
} from "./meta.ts";

const PAGE_SIZE = 4096;
/** Pages 0 and 1 are the meta pages, and page 2 is the free list. */
const FIRST_PAGE = 3;
/** A page's element count has 16 bits. */
const MAX_PAGE_ELEMENTS = 0xffff;

export interface NewBucket {
  readonly name: string;
  /** The list must be sorted. */
  readonly entries: EntryList;
}

/** Receives part of the file. The bytes are valid until the call resolves. */
export type Sink = (piece: Uint8Array) => void | Promise<void>;

const FLUSH_BYTES = 1 << 20;

/** The layout of a page that is yet to be written. */
interface PagePlan {
  readonly kind: typeof LEAF_PAGE | typeof BRANCH_PAGE;
  /**
   * The page holds the items `[first, end)`. For a leaf these are entries; for a branch they are
   * pages of the level below.
   */
  readonly first: number;
  readonly end: number;
  readonly number: number;
  /** The bytes used, including the header. It exceeds `PAGE_SIZE` if the page overflows. */
  readonly size: number;
  /** The first entry in this page's subtree. */
  readonly firstEntry: number;
}

/** Encodes the buckets as a BoltDB file, and passes it to `sink` piece by piece. */
export async function writeBoltFile(buckets: readonly NewBucket[], sink: Sink): Promise<void> {
  let nextPage = FIRST_PAGE;
  const bucketList = new EntryList();
  const planned = buckets
    .toSorted((a, b) => compareText(a.name, b.name))
    .map(({ name, entries }) => {
      const levels = planLevels(entries, nextPage);
      const root = levels.at(-1)![0]!;
      nextPage = root.number + countPages(root);
      bucketList.add(
        (key) => key.text(name),
        (header) => {
          writeU64le(header, root.number);
          // The bucket's sequence number.
          writeU64le(header, 0);
        },
      );
      return { entries, levels };
    });
  bucketList.sort();
  // The buckets are listed in a single leaf, which overflows if there are many tenants.
  const rootPage = planLevels(bucketList, nextPage, Infinity)[0]![0]!;
  const pages = nextPage + countPages(rootPage);
  const out = new ByteWriter(FLUSH_BYTES + 2 * PAGE_SIZE);
  out.raw(encodeMetaPage(0, { pageSize: PAGE_SIZE, root: nextPage, pages }));
  out.raw(encodeMetaPage(1, { pageSize: PAGE_SIZE, root: nextPage, pages }));
  writePageHeader(out, { number: 2, kind: FREE_LIST_PAGE, count: 0, overflow: 0 });
  padToPage(out);
  for (const { entries, levels } of planned) {
    for (const [level, plans] of levels.entries()) {
      for (const plan of plans) {
        if (plan.kind === LEAF_PAGE) writeLeaf(out, plan, entries);
        else writeBranch(out, plan, entries, levels[level - 1]!);
        if (out.size < FLUSH_BYTES) continue;
        await sink(out.view());
        out.reset();
      }
    }
  }
  writeLeaf(out, rootPage, bucketList, BUCKET_FLAG);
  await sink(out.view());
}

/** Plans the leaves, then levels of branches until one root remains. */
function planLevels(
  entries: EntryList,
  firstNumber: number,
  minLeafElements = 1,
): readonly (readonly PagePlan[])[] {
  let number = firstNumber;
  const allocate = (plan: Omit<PagePlan, "number">): PagePlan => {
    const numbered = { ...plan, number };
    number += countPages(numbered);
    return numbered;
  };
  const elementSize = (index: number) =>
    ELEMENT_BYTES + entries.keySize(index) + entries.valueSize(index);
  const leaves = splitIntoPages(entries.count, elementSize, minLeafElements).map(
    ({ first, end, size }) => allocate({ kind: LEAF_PAGE, first, end, size, firstEntry: first }),
  );
  const levels = [leaves];
  for (let childLevel = leaves; childLevel.length > 1; childLevel = levels.at(-1)!) {
    const childSize = (index: number) =>
      ELEMENT_BYTES + entries.keySize(childLevel[index]!.firstEntry);
    // A branch has at least two children, so each level is smaller than the one below.
    const branches = splitIntoPages(childLevel.length, childSize, 2).map(({ first, end, size }) =>
      allocate({ kind: BRANCH_PAGE, first, end, size, firstEntry: childLevel[first]!.firstEntry }),
    );
    levels.push(branches);
  }
  return levels;
}

/**
 * Distributes elements over pages in order. Every page gets at least `minElements` elements, even
 * if that makes it overflow.
 */
function splitIntoPages(
  count: number,
  elementSize: (index: number) => number,
  minElements: number,
): { first: number; end: number; size: number }[] {
  const pages: { first: number; end: number; size: number }[] = [];
  let first = 0;
  let size = PAGE_HEADER_BYTES;
  for (let index = 0; index < count; index++) {
    const elementBytes = elementSize(index);
    const isFull = size + elementBytes > PAGE_SIZE || index - first === MAX_PAGE_ELEMENTS;
    if (isFull && index - first >= minElements && count - index >= minElements) {
      pages.push({ first, end: index, size });
      first = index;
      size = PAGE_HEADER_BYTES;
    }
    size += elementBytes;
  }
  pages.push({ first, end: count, size });
  return pages;
}

function countPages({ size }: Pick<PagePlan, "size">): number {
  return Math.ceil(size / PAGE_SIZE);
}

function writeLeaf(out: ByteWriter, plan: PagePlan, entries: EntryList, flags = 0): void {
  const { first, end, number } = plan;
  const count = end - first;
  writePageHeader(out, { number, kind: LEAF_PAGE, count, overflow: countPages(plan) - 1 });
  let keyOffset = ELEMENT_BYTES * count;
  for (let index = first; index < end; index++) {
    const keySize = entries.keySize(index);
    const valueSize = entries.valueSize(index);
    for (const value of [flags, keyOffset, keySize, valueSize]) out.u32le(value);
    // A key's offset is counted from the element that describes it, and the next element starts
    // `ELEMENT_BYTES` later.
    keyOffset += keySize + valueSize - ELEMENT_BYTES;
  }
  for (let index = first; index < end; index++) entries.write(index, out);
  padToPage(out);
}

function writeBranch(
  out: ByteWriter,
  plan: PagePlan,
  entries: EntryList,
  childLevel: readonly PagePlan[],
): void {
  const children = childLevel.slice(plan.first, plan.end);
  const { number } = plan;
  const overflow = countPages(plan) - 1;
  writePageHeader(out, { number, kind: BRANCH_PAGE, count: children.length, overflow });
  let keyOffset = ELEMENT_BYTES * children.length;
  for (const child of children) {
    const keySize = entries.keySize(child.firstEntry);
    out.u32le(keyOffset);
    out.u32le(keySize);
    writeU64le(out, child.number);
    keyOffset += keySize - ELEMENT_BYTES;
  }
  for (const child of children) entries.writeKey(child.firstEntry, out);
  padToPage(out);
}

function padToPage(out: ByteWriter): void {
  out.zeros(PAGE_SIZE * Math.ceil(out.size / PAGE_SIZE) - out.size);
}

/**
 * Reads a BoltDB file without loading all of it into memory. The file holds named key-value
 * collections ("buckets"). Each is a B+ tree whose branch pages point to leaf pages, which hold the
 * entries.
 *
 * Freed pages keep their old content, so only the trees show which leaves are in use. The first
 * pass therefore loads the pages that point to other pages, and the second visits the leaves that
 * they reach.
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { Corrupt } from "../../model/errors.ts";
import {
  BRANCH_PAGE,
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  LEAF_PAGE,
  META_PAGES_BYTES,
  type Meta,
  PAGE_HEADER_BYTES,
  readMeta,
} from "./meta.ts";
import { type ByteSource, readPageHeader, scanPages } from "./scan-pages.ts";

/**
 * An entry within the page `bytes`: the key runs from `keyStart` to `valueStart`, and the value
 * from there to `end`. The object is reused for the next entry.
 */
export interface BoltEntry {
  bytes: Uint8Array;
  keyStart: number;
  valueStart: number;
  end: number;
}

/** Visits every entry of every bucket once, in page order. Throws Corrupt. */
export async function readBoltFile(
  source: ByteSource,
  visit: (bucket: string, entry: BoltEntry) => void,
): Promise<void> {
  const meta = readMeta(await readHead(source));
  const tree = new Tree(meta, await readTreePages(source, meta));
  const entry: BoltEntry = { bytes: new Uint8Array(), keyStart: 0, valueStart: 0, end: 0 };
  const buckets = tree.readBuckets();
  const visitLeaf = (bucket: string, page: Uint8Array): void =>
    forEachEntry(page, entry, (isBucket) => {
      if (!isBucket) visit(bucket, entry);
    });
  for (const { name, inline } of buckets) if (inline !== undefined) visitLeaf(name, inline);
  let remaining = tree.leaves.size;
  if (remaining === 0) return;
  await scanPages(source, {
    ...meta,
    shouldVisit: (_, number) => tree.leaves.has(number),
    visit: (page, number) => {
      remaining--;
      const { kind } = readPageHeader(page);
      if (kind !== LEAF_PAGE) throw new Corrupt(`page ${number} is of kind ${kind}, want a leaf`);
      visitLeaf(buckets[tree.leaves.get(number)!]!.name, page);
    },
  });
  if (remaining > 0) throw new Corrupt(`${remaining} overflow pages extend past the last page`);
}

async function readHead(source: ByteSource): Promise<Uint8Array> {
  const head = new Uint8Array(META_PAGES_BYTES);
  let size = 0;
  for await (const buffer of source()) {
    // Fast path: most files arrive as one buffer.
    if (size === 0 && buffer.length >= META_PAGES_BYTES) return buffer;
    const part = buffer.subarray(0, META_PAGES_BYTES - size);
    head.set(part, size);
    size += part.length;
    if (size === META_PAGES_BYTES) break;
  }
  return head.subarray(0, size);
}

/** Reads the pages that point to others: branches, and leaves that contain buckets. */
async function readTreePages(source: ByteSource, meta: Meta): Promise<Map<number, Uint8Array>> {
  const treePages = new Map<number, Uint8Array>();
  await scanPages(source, {
    ...meta,
    shouldVisit: (page, number) => {
      const { kind, count, number: storedNumber } = readPageHeader(page);
      if (number === meta.root) return true;
      // An overflow page has no header, so it does not start with its own number.
      if (storedNumber !== number) return false;
      if (kind === BRANCH_PAGE) return true;
      // The byte after the header holds the flags of the first element.
      return kind === LEAF_PAGE && count > 0 && page[PAGE_HEADER_BYTES] === BUCKET_FLAG;
    },
    visit: (page, number) => void treePages.set(number, page.slice()),
  });
  return treePages;
}

interface Bucket {
  readonly name: string;
  /** The only page of a small bucket, stored inline in its parent. */
  readonly inline?: Uint8Array;
}

/** Walks the pages loaded by the first pass to find the buckets and their leaves. */
class Tree {
  /**
   * Maps the page number of each leaf to the index of its bucket. It is filled when the buckets are
   * read.
   */
  readonly leaves = new Map<number, number>();
  readonly #meta: Meta;
  readonly #treePages: ReadonlyMap<number, Uint8Array>;
  readonly #seen = new Set<number>();

  constructor(meta: Meta, treePages: ReadonlyMap<number, Uint8Array>) {
    this.#meta = meta;
    this.#treePages = treePages;
  }

  /** Returns the file's buckets and records their leaf pages in `leaves`. Call it only once. */
  readBuckets(): readonly Bucket[] {
    const buckets: Bucket[] = [];
    const entry: BoltEntry = { bytes: new Uint8Array(), keyStart: 0, valueStart: 0, end: 0 };
    for (const number of this.#findLeaves(this.#meta.root)) {
      const page = this.#treePages.get(number);
      if (page === undefined) throw new Corrupt(`page ${number} has no buckets`);
      forEachEntry(page, entry, (isBucket) => {
        const { bytes, keyStart, valueStart, end } = entry;
        const name = fromUtf8(bytes, keyStart, valueStart);
        if (!isBucket || end - valueStart < BUCKET_HEADER_BYTES)
          throw new Corrupt(`${name} is not a bucket`);
        const view = new DataView(bytes.buffer, bytes.byteOffset + valueStart, BUCKET_HEADER_BYTES);
        const root = Number(view.getBigUint64(0, true));
        // A root page of 0 marks an inline bucket, whose page follows the bucket header.
        if (root === 0) {
          buckets.push({ name, inline: bytes.subarray(valueStart + BUCKET_HEADER_BYTES, end) });
          return;
        }
        const bucketIndex = buckets.push({ name }) - 1;
        for (const leaf of this.#findLeaves(root)) this.leaves.set(leaf, bucketIndex);
      });
    }
    return buckets;
  }

  /**
   * Returns the page numbers of the leaves under `root`. Throws Corrupt if a page is reached twice,
   * which could be a cycle.
   */
  #findLeaves(root: number): number[] {
    const leaves: number[] = [];
    const stack = [root];
    while (stack.length > 0) {
      const number = stack.pop()!;
      // Pages 0 and 1 are the meta pages.
      if (number < 2 || number >= this.#meta.pages) {
        throw new Corrupt(`page ${number} is out of range, ${this.#meta.pages} are in use`);
      }
      if (this.#seen.has(number)) throw new Corrupt(`page ${number} is in the tree twice`);
      this.#seen.add(number);
      const page = this.#treePages.get(number);
      // The first pass loaded every branch, so a page that it skipped is taken for a leaf.
      if (page === undefined || readPageHeader(page).kind !== BRANCH_PAGE) leaves.push(number);
      else stack.push(...readChildren(page).reverse());
    }
    return leaves;
  }
}

function readChildren(page: Uint8Array): number[] {
  const { count } = readPageHeader(page);
  checkElementCount(page, count);
  const view = new DataView(page.buffer, page.byteOffset, page.length);
  // The child's page number is in the last 8 bytes of its element.
  return Array.from({ length: count }, (_, index) =>
    Number(view.getBigUint64(PAGE_HEADER_BYTES + ELEMENT_BYTES * index + 8, true)),
  );
}

/** Points `entry` at each element of a leaf page in turn, and calls `visit`. */
function forEachEntry(
  page: Uint8Array,
  entry: BoltEntry,
  visit: (isBucket: boolean) => void,
): void {
  if (page.length < PAGE_HEADER_BYTES) throw new Corrupt(`a page has ${page.length} bytes`);
  const { count } = readPageHeader(page);
  checkElementCount(page, count);
  const view = new DataView(page.buffer, page.byteOffset, page.length);
  entry.bytes = page;
  for (let index = 0; index < count; index++) {
    const elementOffset = PAGE_HEADER_BYTES + ELEMENT_BYTES * index;
    // An element is four 32-bit fields: flags, distance to the key, key size and value size.
    entry.keyStart = elementOffset + view.getUint32(elementOffset + 4, true);
    entry.valueStart = entry.keyStart + view.getUint32(elementOffset + 8, true);
    entry.end = entry.valueStart + view.getUint32(elementOffset + 12, true);
    if (entry.end > page.length) {
      throw new Corrupt(`an entry ends at ${entry.end} of a page of ${page.length} bytes`);
    }
    visit(view.getUint32(elementOffset, true) === BUCKET_FLAG);
  }
}

function checkElementCount(page: Uint8Array, count: number): void {
  if (PAGE_HEADER_BYTES + ELEMENT_BYTES * count <= page.length) return;
  throw new Corrupt(`${count} entries claimed in a page of ${page.length} bytes`);
}

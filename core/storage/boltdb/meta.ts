/**
 * Reads and writes the meta pages of a BoltDB file, and defines the format's constants. BoltDB is
 * the key-value file format of Loki's older index. A file consists of fixed-size pages. The first
 * two are the meta pages, which say where the data starts. FORMAT.md shows the layout.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";

export const PAGE_HEADER_BYTES = 16;
/** The size of an element: the fixed-size descriptor that a page has for each of its keys. */
export const ELEMENT_BYTES = 16;
/** The size of a bucket header: root page and sequence. */
export const BUCKET_HEADER_BYTES = 16;

/** Kinds of page. */
export const BRANCH_PAGE = 1;
export const LEAF_PAGE = 2;
const META_PAGE = 4;
export const FREE_LIST_PAGE = 16;

/** Flag of a leaf element whose value is a bucket. */
export const BUCKET_FLAG = 1;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** The bytes of a meta page that its checksum covers. The checksum follows them. */
const CHECKSUMMED_BYTES = 56;
const MIN_PAGE_SIZE = 512;
const MAX_PAGE_SIZE = 65_536;
/** This many bytes contain both meta pages at any page size. */
export const META_PAGES_BYTES = MAX_PAGE_SIZE + PAGE_HEADER_BYTES + CHECKSUMMED_BYTES + 8;

/** The offsets of a meta page's fields, counted from the end of the page header. */
const FIELD_OFFSET = { magic: 0, version: 4, pageSize: 8, root: 16, pages: 40, transaction: 48 };

export interface Meta {
  readonly pageSize: number;
  /** The root page of the top-level bucket. */
  readonly root: number;
  /** The number of pages in use. Every page number is below it. */
  readonly pages: number;
  readonly transaction: bigint;
}

/**
 * Returns the newest valid meta page, or throws Corrupt. `head` is the first `META_PAGES_BYTES` of the
 * file, or the whole file if it is shorter.
 */
export function readMeta(head: Uint8Array): Meta {
  const first = parseMetaPage(head, 0);
  // The second meta page starts one page into the file. If the first is damaged, the page size is
  // unknown, so try every possible size.
  const sizes = first === undefined ? allPageSizes() : [first.pageSize];
  const second = sizes.map((size) => parseMetaPage(head, size)).find((meta) => meta !== undefined);
  const newest = first === undefined || isNewer(second, first) ? second : first;
  if (newest === undefined)
    throw new Corrupt("not a bolt file: neither of its meta pages is valid");
  return newest;
}

function isNewer(meta: Meta | undefined, than: Meta): boolean {
  return meta !== undefined && meta.transaction > than.transaction;
}

function allPageSizes(): number[] {
  const sizes: number[] = [];
  for (let size = MIN_PAGE_SIZE; size <= MAX_PAGE_SIZE; size *= 2) sizes.push(size);
  return sizes;
}

function parseMetaPage(head: Uint8Array, pageOffset: number): Meta | undefined {
  const start = pageOffset + PAGE_HEADER_BYTES;
  if (start + CHECKSUMMED_BYTES + 8 > head.length) return undefined;
  const view = new DataView(head.buffer, head.byteOffset + start, CHECKSUMMED_BYTES + 8);
  if (view.getUint32(FIELD_OFFSET.magic, true) !== MAGIC) return undefined;
  if (view.getUint32(FIELD_OFFSET.version, true) !== VERSION) return undefined;
  if (
    view.getBigUint64(CHECKSUMMED_BYTES, true) !==
    computeChecksum(head.subarray(start, start + CHECKSUMMED_BYTES))
  ) {
    return undefined;
  }
  const pageSize = view.getUint32(FIELD_OFFSET.pageSize, true);
  // The second meta page must lie exactly one page into the file.
  if (!allPageSizes().includes(pageSize) || (pageOffset !== 0 && pageOffset !== pageSize))
    return undefined;
  return {
    pageSize,
    root: Number(view.getBigUint64(FIELD_OFFSET.root, true)),
    pages: Number(view.getBigUint64(FIELD_OFFSET.pages, true)),
    transaction: view.getBigUint64(FIELD_OFFSET.transaction, true),
  };
}

/** Encodes meta page 0 or 1, with the free list on page 2. */
export function encodeMetaPage(number: 0 | 1, meta: Omit<Meta, "transaction">): Uint8Array {
  const out = new ByteWriter(meta.pageSize);
  writePageHeader(out, { number, kind: META_PAGE, count: 0, overflow: 0 });
  const start = out.size;
  out.u32le(MAGIC);
  out.u32le(VERSION);
  out.u32le(meta.pageSize);
  out.u32le(0); // Flags
  writeU64le(out, meta.root);
  writeU64le(out, 0); // Sequence of the root bucket
  writeU64le(out, 2); // Page of the free list
  writeU64le(out, meta.pages);
  writeU64le(out, number); // Transaction ID
  const sum = computeChecksum(out.view(start));
  out.u32le(Number(sum & 0xffffffffn));
  out.u32le(Number(sum >> 32n));
  out.zeros(meta.pageSize - out.size);
  return out.take();
}

export interface PageHeader {
  readonly number: number;
  readonly kind: number;
  /** The number of entries in a leaf page, or of children in a branch page. */
  readonly count: number;
  /** The number of overflow pages that follow. */
  readonly overflow: number;
}

export function writePageHeader(out: ByteWriter, page: PageHeader): void {
  writeU64le(out, page.number);
  out.u32le(page.kind | (page.count << 16));
  out.u32le(page.overflow);
}

/** Writes an integer below 2^53 as 64 bits, little-endian. */
export function writeU64le(out: ByteWriter, value: number): void {
  out.u32le(value % 2 ** 32);
  out.u32le(Math.floor(value / 2 ** 32));
}

/** Computes the 64-bit FNV-1a hash. */
function computeChecksum(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

/**
 * Streams the pages of a BoltDB file in file order. Content too large for one page continues in the
 * following "overflow" pages, which are joined to it here. The stale header of a freed page may
 * claim overflow pages that have since been reused, so overflow pages are never skipped.
 */
import { Corrupt } from "../../model/errors.ts";
import { PAGE_HEADER_BYTES, type PageHeader } from "./meta.ts";

/** Opens a file as a sequence of buffers of any size. It may be called repeatedly. */
export type ByteSource = () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface PageVisitor {
  readonly pageSize: number;
  /** The number of pages in use. Anything after them is ignored. */
  readonly pages: number;
  /** Decides from the first physical page whether `visit` should receive this page. */
  shouldVisit(page: Uint8Array, number: number): boolean;
  /** Receives a page with its overflow pages. The bytes are valid only during the call. */
  visit(page: Uint8Array, number: number): void;
}

interface PartialPage {
  readonly number: number;
  readonly bytes: Uint8Array;
  filled: number;
}

/** Passes each selected page to the visitor. Throws Corrupt if the file is truncated. */
export async function scanPages(source: ByteSource, visitor: PageVisitor): Promise<void> {
  const { pageSize, pages } = visitor;
  const assembler = new OverflowAssembler(visitor);
  // Collects a page that is split across buffers. `buffered` is the number of its bytes so far.
  const carryOver = new Uint8Array(pageSize);
  let buffered = 0;
  let number = 0;
  for await (const buffer of source()) {
    let offset = 0;
    if (buffered > 0) {
      offset = Math.min(buffer.length, pageSize - buffered);
      carryOver.set(buffer.subarray(0, offset), buffered);
      buffered += offset;
      if (buffered < pageSize) continue;
      assembler.add(carryOver, number++);
      buffered = 0;
    }
    for (; number < pages && offset + pageSize <= buffer.length; offset += pageSize) {
      assembler.add(buffer.subarray(offset, offset + pageSize), number++);
    }
    if (number >= pages) break;
    carryOver.set(buffer.subarray(offset));
    buffered = buffer.length - offset;
  }
  if (number < pages) {
    throw new Corrupt(`bolt file is truncated: ${pages} pages are in use, ${number} are there`);
  }
}

export function readPageHeader(page: Uint8Array): PageHeader {
  const view = new DataView(page.buffer, page.byteOffset, PAGE_HEADER_BYTES);
  return {
    number: Number(view.getBigUint64(0, true)),
    kind: view.getUint16(8, true),
    count: view.getUint16(10, true),
    overflow: view.getUint32(12, true),
  };
}

/** Assembles pages that span several physical pages. */
class OverflowAssembler {
  readonly #visitor: PageVisitor;
  #partialPages: PartialPage[] = [];

  constructor(visitor: PageVisitor) {
    this.#visitor = visitor;
  }

  add(page: Uint8Array, number: number): void {
    if (this.#partialPages.length > 0) this.#appendOverflow(page);
    if (!this.#visitor.shouldVisit(page, number)) return;
    const { pageSize, pages } = this.#visitor;
    const { overflow } = readPageHeader(page);
    if (overflow === 0) {
      this.#visitor.visit(page, number);
      return;
    }
    // A page that overflows past the end is stale. If it is in use, the caller reports it as
    // missing.
    if (number + overflow >= pages) return;
    const bytes = new Uint8Array((overflow + 1) * pageSize);
    bytes.set(page);
    this.#partialPages.push({ number, bytes, filled: pageSize });
  }

  #appendOverflow(page: Uint8Array): void {
    for (const partial of this.#partialPages) {
      partial.bytes.set(page, partial.filled);
      partial.filled += page.length;
      if (partial.filled === partial.bytes.length)
        this.#visitor.visit(partial.bytes, partial.number);
    }
    this.#partialPages = this.#partialPages.filter(({ bytes, filled }) => filled < bytes.length);
  }
}

/**
 * Streams the pages of a bolt file in file order. A large page overflows into the pages after it. A
 * freed page may still claim overflow pages that are now in use.
 */
import { Corrupt } from "../../model/errors.ts";
import { PAGE_HEADER_BYTES } from "./meta.ts";

/** Opens a file as a sequence of buffers of any size. It may be called repeatedly. */
export type ByteSource = () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface PageHeader {
  readonly number: number;
  readonly kind: number;
  readonly count: number;
  readonly overflow: number;
}

export interface PageVisitor {
  readonly pageSize: number;
  /** The number of pages in use. Anything after them is ignored. */
  readonly pages: number;
  wants(page: Uint8Array, number: number): boolean;
  /** Receives a page with its overflow pages. The bytes are valid only during the call. */
  visit(page: Uint8Array, number: number): void;
}

interface PartialPage {
  readonly number: number;
  readonly bytes: Uint8Array;
  filled: number;
}

export async function scanPages(source: ByteSource, visitor: PageVisitor): Promise<void> {
  const { pageSize, pages } = visitor;
  const assembler = new OverflowAssembler(visitor);
  const rest = new Uint8Array(pageSize);
  let buffered = 0;
  let number = 0;
  for await (const buffer of source()) {
    let at = 0;
    if (buffered > 0) {
      at = Math.min(buffer.length, pageSize - buffered);
      rest.set(buffer.subarray(0, at), buffered);
      buffered += at;
      if (buffered < pageSize) continue;
      assembler.add(rest, number++);
      buffered = 0;
    }
    for (; number < pages && at + pageSize <= buffer.length; at += pageSize) {
      assembler.add(buffer.subarray(at, at + pageSize), number++);
    }
    if (number >= pages) break;
    rest.set(buffer.subarray(at));
    buffered = buffer.length - at;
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
  #open: PartialPage[] = [];

  constructor(visitor: PageVisitor) {
    this.#visitor = visitor;
  }

  add(page: Uint8Array, number: number): void {
    if (this.#open.length > 0) this.#appendOverflow(page);
    if (!this.#visitor.wants(page, number)) return;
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
    this.#open.push({ number, bytes, filled: pageSize });
  }

  #appendOverflow(page: Uint8Array): void {
    for (const run of this.#open) {
      run.bytes.set(page, run.filled);
      run.filled += page.length;
      if (run.filled === run.bytes.length) this.#visitor.visit(run.bytes, run.number);
    }
    this.#open = this.#open.filter(({ bytes, filled }) => filled < bytes.length);
  }
}

/**
 * Verifies every byte of an index file: sections are contiguous, padding is zero and all checksums
 * match. Bucket checks need this because a reader verifies only what it uses.
 */
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { CHECKSUM_BYTES, HEADER_BYTES, LIST_ALIGN, SERIES_ALIGN, TOC_BYTES } from "./layout.ts";
import { readSeriesBody, verifySection } from "./section.ts";
import { readToc, readVersion } from "./toc.ts";

/** Throws Corrupt if the layout is invalid. The file must be one that IndexReader can open. */
export function verifyLayout(bytes: ReadableBytes): void {
  const window = new ByteWindow(bytes);
  // The obsolete version 1 has different layout rules, so it is not checked.
  if (readVersion(window) === 1) return;
  const { toc } = readToc(window);
  const skipSection = (offset: number, name: string) =>
    verifySection(window, offset, name).end + CHECKSUM_BYTES;
  const checkAdjacent = (end: number, next: number, name: string) => {
    if (end !== next) throw new Corrupt(`${name} ends at ${end}, what follows begins at ${next}`);
  };
  checkAdjacent(HEADER_BYTES, toc.symbols, "header");
  checkAdjacent(skipSection(toc.symbols, "symbol table"), toc.series, "symbol table");
  verifyList(window, { from: toc.series, end: toc.labelIndices, align: SERIES_ALIGN }, (offset) => {
    readSeriesBody(window, offset, toc.labelIndices);
    return window.position;
  });
  verifyList(window, { from: toc.labelIndices, end: toc.postings, align: LIST_ALIGN }, (offset) =>
    skipSection(offset, "label index"),
  );
  verifyList(
    window,
    { from: toc.postings, end: toc.labelIndicesTable, align: LIST_ALIGN },
    (offset) => skipSection(offset, "postings list"),
  );
  checkAdjacent(
    skipSection(toc.labelIndicesTable, "label index table"),
    toc.postingsTable,
    "label index table",
  );
  checkAdjacent(
    skipSection(toc.postingsTable, "postings table"),
    toc.fingerprintOffsets,
    "postings table",
  );
  const end = skipSection(toc.fingerprintOffsets, "fingerprint table");
  checkAdjacent(end, bytes.length - TOC_BYTES, "fingerprint table");
}

/**
 * Verifies the items in [from, end) and the zero padding that aligns each to a multiple of `align`.
 * `verifyItem` returns the offset after the item.
 */
function verifyList(
  window: ByteWindow,
  { from, end, align }: { from: number; end: number; align: number },
  verifyItem: (offset: number) => number,
): void {
  let offset = from;
  while (offset < end) {
    const start = Math.min(end, align * Math.ceil(offset / align));
    for (; offset < start; offset++) {
      const byte = window.seek(offset, 1).u8();
      if (byte !== 0) throw new Corrupt(`byte ${offset} between lists is ${byte}, not 0`);
    }
    if (offset === end) return;
    offset = verifyItem(offset);
    if (offset > end) throw new Corrupt(`a list ends at ${offset}, after the lists at ${end}`);
  }
}

/** Checks an index file against its name, its checksums and its table's time range. */
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { openIndexFile } from "../store/index/stored-index.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { GZIP_SUFFIX, parseFileName } from "../tsdb/table.ts";
import { verifyLayout } from "../tsdb/verify.ts";
import type { Finding, FindingKind } from "./finding.ts";
import { type IndexObject, readTenantSeries, type TenantSeries } from "./index-walk.ts";

/**
 * The known gzip headers, in hex. Loki and lokits write the first. The second is Go's header
 * without a timestamp, and the third is zlib's.
 */
const GZIP_HEADERS = ["1f8b080000096e8800ff", "1f8b08000000000000ff", "1f8b0800000000000003"];

/**
 * Returns the file's problems. Readable series are passed to `onSeries` even if other sections are
 * corrupt.
 */
export async function checkIndex(
  indexFile: IndexObject,
  stored: Uint8Array,
  codecs: Codecs,
  onSeries: (series: TenantSeries) => void,
): Promise<Finding[]> {
  const { key } = indexFile;
  const findings: Finding[] = [];
  const report = (kind: FindingKind, what: string) => findings.push({ kind, key, what });
  if (stored.length === 0) {
    report("truncated", "index file is empty");
    return findings;
  }
  try {
    const reader = await openIndexFile(indexFile, stored, codecs);
    const outOfRange = readSeries(reader, indexFile, onSeries);
    if (outOfRange > 0) report("damaged", `${outOfRange} chunks lie outside of the table's day`);
    reader.verify();
    verifyLayout(reader.bytes);
    const mismatch = findNameMismatch(reader, indexFile);
    if (mismatch !== undefined) report("damaged", mismatch);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    report("damaged", describeCorruption(error));
  }
  // The checksum of a gzip stream covers what is in it and not its header.
  if (findings.length === 0 && key.endsWith(GZIP_SUFFIX) && !hasKnownHeader(stored)) {
    report("unusual", "the gzip header is not one that Loki writes; the content is intact");
  }
  return findings;
}

/**
 * Passes every series to `onSeries`, and returns the number of chunks outside the table's time
 * range.
 */
function readSeries(
  reader: IndexReader,
  indexFile: IndexObject,
  onSeries: (series: TenantSeries) => void,
): number {
  const startMs = indexFile.day * DAY_MS;
  let outOfRange = 0;
  for (const series of readTenantSeries(reader, indexFile)) {
    for (const { fromMs, throughMs } of series.chunks) {
      if (throughMs < startMs || fromMs >= startMs + indexFile.days * DAY_MS) outOfRange++;
    }
    onSeries(series);
  }
  return outOfRange;
}

function findNameMismatch(reader: IndexReader, { file }: IndexObject): string | undefined {
  const name = parseFileName(file);
  if (name?.kind !== "compacted") return undefined;
  const { fromMs, throughMs, checksum } = reader;
  if (name.checksum !== checksum) {
    return `checksum is ${checksum.toString(16)}, the name says ${name.checksum.toString(16)}`;
  }
  if (name.fromMs === fromMs && name.throughMs === throughMs) return undefined;
  return `bounds are ${fromMs} to ${throughMs}, the name says ${name.fromMs} to ${name.throughMs}`;
}

function hasKnownHeader(stored: Uint8Array): boolean {
  return GZIP_HEADERS.includes(stored.subarray(0, GZIP_HEADERS[0]!.length / 2).toHex());
}

/** Returns the message without the key, which the finding already has. */
function describeCorruption(error: Corrupt): string {
  return error.cause instanceof Corrupt ? error.cause.message : error.message;
}

/** Reports the time range, tenants, label cardinality and chunk totals of one index file. */

import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { openIndexFile } from "../store/index/stored-index.ts";
import type { SeriesRefs } from "../tsdb/reader.ts";
import { TENANT_LABEL } from "../tsdb/table.ts";

export interface IndexReport {
  readonly key: string;
  /** The stored size of the index file, in bytes. */
  readonly size: number;
  /** The optional fields are absent if the file cannot be opened. */
  readonly uncompressedSize?: number;
  readonly version?: number;
  /** The checksum of the table of contents, which appears in compacted file names. */
  readonly checksum?: number;
  readonly fromMs?: number;
  readonly throughMs?: number;
  readonly series?: number;
  readonly symbols?: number;
  /** Empty for a single-tenant file. */
  readonly tenants?: readonly string[];
  readonly labels?: readonly { readonly name: string; readonly values: number }[];
  readonly chunks?: number;
  readonly entries?: number;
  /** The total uncompressed size of the referenced chunks. */
  readonly bytes?: number;
  readonly problems: readonly string[];
}

/** `onSeries` receives each series in file order. */
export async function inspectIndex(
  key: string,
  stored: Uint8Array,
  codecs: Codecs,
  onSeries?: (series: SeriesRefs) => Promise<void> | void,
): Promise<IndexReport> {
  const summary = { key, size: stored.length };
  try {
    const reader = await openIndexFile({ key }, stored, codecs);
    const { version, checksum, fromMs, throughMs, bytes, symbolCount: symbols } = reader;
    const head = { uncompressedSize: bytes.length, version, checksum, fromMs, throughMs, symbols };
    const sum = { chunks: 0, entries: 0, kb: 0 };
    let problem: string | undefined;
    try {
      reader.verify();
      for (const series of reader.wholeSeries()) {
        sum.chunks += series.chunks.length;
        for (const { entries, kb } of series.chunks) {
          sum.entries += entries;
          sum.kb += kb;
        }
        await onSeries?.(series);
      }
    } catch (error) {
      problem = describeCorruption(error);
    }
    const names = reader.labelNames().filter((name) => name !== TENANT_LABEL);
    return {
      ...summary,
      ...head,
      series: reader.seriesCount(),
      tenants: reader.labelValues(TENANT_LABEL),
      labels: names.map((name) => ({ name, values: reader.labelValues(name).length })),
      chunks: sum.chunks,
      entries: sum.entries,
      bytes: sum.kb * 1024,
      problems: problem === undefined ? [] : [problem],
    };
  } catch (error) {
    return { ...summary, problems: [describeCorruption(error)] };
  }
}

function describeCorruption(error: unknown): string {
  if (error instanceof Corrupt) return error.message;
  throw error;
}

/** Formats the chunk and index reports of `lokits compact inspect` as text and JSON. */

import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { printLabels, toObject } from "../../../core/lib/labels/labels.ts";
import type { Block } from "../../../core/model/block.ts";
import { readRowMetadata } from "../../../core/model/build-block.ts";
import { msToNs, printNanos } from "../../../core/model/time.ts";
import type { ChunkReport } from "../../../core/storage/repair/inspect-chunk.ts";
import type { IndexReport } from "../../../core/storage/repair/inspect-index.ts";
import type { SeriesRefs } from "../../../core/storage/tsdb/reader.ts";
import { formatTextTable } from "../../terminal/text-table.ts";
import { formatByteCount, formatHex32, formatHex64 } from "./bucket-tools.ts";

export function chunkToJson(report: ChunkReport): object {
  const { fingerprint, labels, fromMs, throughMs, checksum, blocks, problems, ...rest } = report;
  return {
    kind: "chunk",
    ...rest,
    checksum: formatHex32(checksum),
    ...(fingerprint !== undefined && { fingerprint: formatHex64(fingerprint) }),
    ...(labels && { labels: toObject(labels) }),
    ...boundsToJson(fromMs, throughMs),
    entries: blocks.reduce((sum, { entries }) => sum + entries, 0),
    blocks: blocks.map(({ minTime, maxTime, ...block }) => {
      return { ...block, from: printNanos(minTime), through: printNanos(maxTime) };
    }),
    problems,
  };
}

export function* formatChunk(report: ChunkReport): Generator<string> {
  const { key, labels, fingerprint, symbols, blocks } = report;
  const entries = blocks.reduce((sum, block) => sum + block.entries, 0);
  const uncompressedBytes = blocks.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0);
  yield `chunk        ${key}`;
  if (report.tenant !== undefined) yield `tenant       ${report.tenant}`;
  if (labels !== undefined) yield `stream       ${printLabels(labels)}`;
  if (fingerprint !== undefined) yield `fingerprint  ${formatHex64(fingerprint)}`;
  yield* formatBounds(report.fromMs, report.throughMs);
  if (report.format !== undefined) yield `format       ${report.format}, ${report.encoding}`;
  yield `size         ${report.size} bytes, checksum ${formatHex32(report.checksum)}`;
  yield `content      ${entries} entries, ${uncompressedBytes} bytes, ${blocks.length} blocks`;
  if (symbols !== undefined)
    yield `symbols      ${symbols.count}, ${symbols.bytes} bytes, ${symbols.size} compressed`;
  const rows = blocks.map((block, index) => [
    String(index),
    String(block.offset),
    String(block.entries),
    String(block.size),
    String(block.uncompressedSize),
    printNanos(block.minTime),
    printNanos(block.maxTime),
    block.problem ?? "ok",
  ]);
  // A leading space right-aligns the column.
  const titles = [" block", " offset", " entries", " size", " content", "from", "through", "state"];
  if (rows.length > 0) yield* formatTextTable(titles, rows);
  for (const problem of report.problems) yield `DAMAGED      ${problem}`;
}

export function* formatBlockLines(
  { rows, times, text, starts, ends, metadata }: Block,
  json: boolean,
) {
  for (let row = 0; row < rows; row++) {
    const line = fromUtf8(text, starts[row]!, ends[row]!);
    const rowMetadata = metadata === undefined ? [] : readRowMetadata({ metadata }, row);
    const timestamp = printNanos(times[row]!);
    if (json)
      yield JSON.stringify({
        timestamp,
        line,
        ...(rowMetadata.length > 0 && { metadata: toObject(rowMetadata) }),
      });
    else
      yield `${timestamp} ${rowMetadata.length > 0 ? `${printLabels(rowMetadata)} ` : ""}${line}`;
  }
}

export function indexToJson({
  checksum,
  fromMs,
  throughMs,
  problems,
  ...rest
}: IndexReport): object {
  return {
    kind: "index",
    ...rest,
    ...(checksum !== undefined && { checksum: formatHex32(checksum) }),
    ...boundsToJson(fromMs, throughMs),
    problems,
  };
}

export function* formatIndex(report: IndexReport): Generator<string> {
  const { key, size, version, tenants = [], labels = [] } = report;
  yield `index file   ${key}`;
  if (version !== undefined) {
    yield `version      ${version}, checksum ${formatHex32(report.checksum!)}`;
    yield* formatBounds(report.fromMs, report.throughMs);
    yield `size         ${size} bytes, ${report.uncompressedSize} decompressed`;
    yield `tenants      ${tenants.length > 0 ? tenants.join(", ") : "one, named by its folder"}`;
    yield `series       ${report.series}, ${report.symbols} symbols`;
    yield `chunks       ${report.chunks}, ${report.entries} entries, ${formatByteCount(report.bytes!)}`;
  }
  const rows = labels.map(({ name, values }) => [name, String(values)]);
  if (rows.length > 0) yield* formatTextTable(["label", " values"], rows);
  for (const problem of report.problems) yield `DAMAGED      ${problem}`;
}

export function* formatSeries({ labels, fingerprint, chunks }: SeriesRefs, json: boolean) {
  if (json) {
    const chunkRefs = chunks.map(({ fromMs, throughMs, checksum, ...ref }) => {
      return { ...boundsToJson(fromMs, throughMs), checksum: formatHex32(checksum), ...ref };
    });
    yield JSON.stringify({
      series: toObject(labels),
      fingerprint: formatHex64(fingerprint),
      chunks: chunkRefs,
    });
    return;
  }
  yield `${formatHex64(fingerprint)} ${printLabels(labels)}`;
  for (const { fromMs, throughMs, checksum, kb, entries } of chunks) {
    yield `  ${formatMillis(fromMs)} ${formatMillis(throughMs)} ${formatHex32(checksum)} ${entries} entries, ${kb} KiB`;
  }
}

function boundsToJson(fromMs: number | undefined, throughMs: number | undefined): object {
  if (fromMs === undefined || throughMs === undefined) return {};
  return { from: formatMillis(fromMs), through: formatMillis(throughMs) };
}

function* formatBounds(fromMs: number | undefined, throughMs: number | undefined) {
  if (fromMs === undefined || throughMs === undefined) return;
  yield `time         ${formatMillis(fromMs)} to ${formatMillis(throughMs)}`;
}

export function formatMillis(ms: number): string {
  return printNanos(msToNs(ms));
}

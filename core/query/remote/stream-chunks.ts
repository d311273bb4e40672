/**
 * Encodes lokits' extension to the index gateway's GetChunkRef response, which adds each stream's
 * labels and chunk sizes. It saves a second call for the labels, and lets a querier plan its scan
 * with actual sizes.
 */

import type { STREAM_CHUNKS } from "../../cluster/rpc/logproto.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import type { MessageOf } from "../../lib/bytes/proto-message.ts";
import { encodeLabelTable, LabelTable } from "../../lib/labels/label-table.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { IndexedSeries } from "../../storage/tsdb/series-cache.ts";
import { estimateLabelBytes, type StreamCache } from "./stream-cache.ts";

type StreamChunks = Pick<MessageOf<typeof STREAM_CHUNKS>, "labels" | "labelTable" | "table">;

/**
 * The record sizes of `table`, which is big-endian. Each label set has one stream record, followed
 * by its chunk records.
 *  Stream: fingerprint (u64), chunk count (u32).
 *  Chunk: fromMs, throughMs (f64 each), checksum, KiB, entries (u32 each).
 */
const STREAM_BYTES = 12;
const CHUNK_BYTES = 28;
/** The offsets of the fields that follow the first one in each record. */
const CHUNK_COUNT_OFFSET = 8;
const THROUGH_MS_OFFSET = 8;
const CHECKSUM_OFFSET = 16;
const KB_OFFSET = 20;
const ENTRIES_OFFSET = 24;

/** `minTableStreams` is that of the request. */
export function encodeStreamChunks(
  series: readonly IndexedSeries[],
  minTableStreams: number,
): StreamChunks {
  const size = series.reduce(
    (sum, { chunks }) => sum + STREAM_BYTES + CHUNK_BYTES * chunks.length,
    0,
  );
  const table = new Uint8Array(size);
  const view = toDataView(table);
  let offset = 0;
  for (const { stream, chunks } of series) {
    view.setBigUint64(offset, stream.fingerprint);
    view.setUint32(offset + CHUNK_COUNT_OFFSET, chunks.length);
    offset += STREAM_BYTES;
    for (const ref of chunks) {
      view.setFloat64(offset, ref.fromMs);
      view.setFloat64(offset + THROUGH_MS_OFFSET, ref.throughMs);
      view.setUint32(offset + CHECKSUM_OFFSET, ref.checksum);
      view.setUint32(offset + KB_OFFSET, ref.kb);
      view.setUint32(offset + ENTRIES_OFFSET, ref.entries);
      offset += CHUNK_BYTES;
    }
  }
  const sets = series.map(({ stream }) => stream.labels);
  return minTableStreams > 0 && sets.length >= minTableStreams
    ? { labels: [], labelTable: encodeLabelTable(sets), table }
    : { labels: sets.map(printLabels), labelTable: undefined, table };
}

/** Estimates the memory of the message's labels, also once they are decoded. */
export function estimateLabelsBytes({ labels, labelTable }: StreamChunks): number {
  if (labelTable !== undefined) return 4 * (labelTable.pairs.length + labelTable.lists.length);
  return labels.reduce((sum, text) => sum + estimateLabelBytes(text), 0);
}

export function decodeStreamChunks(
  { labels, labelTable, table }: StreamChunks,
  streamCache: StreamCache,
): IndexedSeries[] {
  const view = toDataView(table);
  let end = 0;
  // Consumes `bytes` bytes of the table and returns the offset at which they start.
  const take = (bytes: number) => {
    end += bytes;
    if (end > table.length) throw new Corrupt("the chunk table of an index gateway is truncated");
    return end - bytes;
  };
  const readSeries = (getStream: (fingerprint: bigint) => StreamId): IndexedSeries => {
    const header = take(STREAM_BYTES);
    const fingerprint = view.getBigUint64(header);
    const chunks: ChunkRef[] = [];
    const chunkCount = view.getUint32(header + CHUNK_COUNT_OFFSET);
    for (let offset = take(CHUNK_BYTES * chunkCount); offset < end; offset += CHUNK_BYTES) {
      chunks.push({
        fromMs: view.getFloat64(offset),
        throughMs: view.getFloat64(offset + THROUGH_MS_OFFSET),
        checksum: view.getUint32(offset + CHECKSUM_OFFSET),
        kb: view.getUint32(offset + KB_OFFSET),
        entries: view.getUint32(offset + ENTRIES_OFFSET),
      });
    }
    return { stream: getStream(fingerprint), chunks };
  };
  if (labelTable === undefined) {
    return labels.map((text) =>
      readSeries((fingerprint) => {
        const stream = streamCache.fromText(text);
        // Keep the stored fingerprint, which differs from the hash of the labels if Loki resolved a
        // collision.
        return stream.fingerprint === fingerprint ? stream : { ...stream, fingerprint };
      }),
    );
  }
  const streams = new LabelTable(labelTable);
  const getStream = streams.nextStream.bind(streams);
  const series: IndexedSeries[] = [];
  while (streams.hasNext) series.push(readSeries(getStream));
  return series;
}

/**
 * The protobuf messages for query statistics, which ingesters, queriers and frontends attach to
 * their responses. Each field is `[field number, type]`. Integer times are nanoseconds, and doubles
 * are seconds.
 */
import { message } from "../../lib/bytes/proto-message.ts";
import { bool, double, int, nanoseconds } from "../../lib/bytes/proto-scalars.ts";

const CHUNK = message({
  headChunkBytes: [4, int],
  headChunkLines: [5, int],
  decompressedBytes: [6, int],
  decompressedLines: [7, int],
  compressedBytes: [8, int],
  totalDuplicates: [9, int],
  postFilterLines: [10, int],
  headChunkStructuredMetadataBytes: [11, int],
  decompressedStructuredMetadataBytes: [12, int],
});

const STORE = message({
  totalChunksRef: [1, int],
  totalChunksDownloaded: [2, int],
  chunksDownloadTime: [3, int],
  chunk: [4, CHUNK],
  chunkRefsFetchTime: [5, int],
  congestionControlLatency: [6, int],
  pipelineWrapperFilteredLines: [7, int],
  /** Statistics of Loki's newer storage; empty if it is unused. */
  dataobj: [8, message({})],
  queryReferencedStructured: [13, bool],
  queryUsedV2Engine: [14, bool],
});

export const INGESTER_STATS = message({
  totalReached: [1, int],
  totalChunksMatched: [2, int],
  totalBatches: [3, int],
  totalLinesSent: [4, int],
  store: [5, STORE],
  recvWaitTime: [6, double],
});

export const INDEX_QUERY_STATS = message({
  totalChunks: [1, int],
  postFilterChunks: [2, int],
  shardsDuration: [3, int],
  usedBloomFilters: [4, bool],
  totalStreams: [5, int],
  chunkRefsLookupTime: [6, double],
  bloomFilterTime: [7, double],
});

const CACHE = message({
  entriesFound: [1, int],
  entriesRequested: [2, int],
  entriesStored: [3, int],
  bytesReceived: [4, int],
  bytesSent: [5, int],
  requests: [6, int],
  downloadTime: [7, int],
  queryLengthServed: [8, int],
});

export const RESULT_STATS = message({
  summary: [
    1,
    message({
      bytesProcessedPerSecond: [1, int],
      linesProcessedPerSecond: [2, int],
      totalBytesProcessed: [3, int],
      totalLinesProcessed: [4, int],
      execTime: [5, double],
      queueTime: [6, double],
      subqueries: [7, int],
      totalEntriesReturned: [8, int],
      splits: [9, int],
      shards: [10, int],
      totalPostFilterLines: [11, int],
      totalStructuredMetadataBytesProcessed: [12, int],
    }),
  ],
  querier: [2, message({ store: [1, STORE], querierExecTime: [2, double] })],
  ingester: [3, INGESTER_STATS],
  caches: [
    4,
    message({
      chunk: [1, CACHE],
      index: [2, CACHE],
      result: [3, CACHE],
      statsResult: [4, CACHE],
      volumeResult: [5, CACHE],
      seriesResult: [6, CACHE],
      labelResult: [7, CACHE],
      instantMetricResult: [8, CACHE],
    }),
  ],
  index: [5, INDEX_QUERY_STATS],
});

/** The statistics that a querier sends to the frontend with a response. */
export const QUERIER_STATS = message({
  wallTime: [1, nanoseconds],
  fetchedSeriesCount: [2, int],
  fetchedChunkBytes: [3, int],
});

/**
 * The protobuf messages for pushing to and querying an ingester. Each field is `[field number,
 * type]`. Times are Unix nanoseconds, except for `from` and `through` pairs, which are
 * milliseconds. Older peers omit the fields that Loki 3.x added.
 */

import { mapOf, message, repeated } from "../../lib/bytes/proto-message.ts";
import {
  bool,
  bytes,
  double,
  int,
  int64,
  nanoseconds,
  string,
  uint,
  uint64,
} from "../../lib/bytes/proto-scalars.ts";
import { REPLICA_STATUS } from "./replica.ts";
import { INDEX_QUERY_STATS, INGESTER_STATS } from "./stats.ts";

export const LABEL_PAIR = message({ name: [1, string], value: [2, string] });

const ENTRY = message({
  timestamp: [1, nanoseconds],
  line: [2, string],
  structuredMetadata: [3, repeated(LABEL_PAIR)],
  parsed: [4, repeated(LABEL_PAIR)],
});

export const STREAM = message({
  labels: [1, string],
  entries: [2, repeated(ENTRY)],
  /** XXH64 of the labels, from distributors. */
  hash: [3, uint64],
});

export const PUSH_REQUEST = message({ streams: [1, repeated(STREAM)], format: [2, string] });

export const EMPTY = message({});

export const STREAM_RATES_RESPONSE = message({
  streamRates: [
    1,
    repeated(
      message({
        streamHash: [1, uint64],
        streamHashNoShard: [2, uint64],
        /** Bytes per second. */
        rate: [3, int],
        tenant: [4, string],
        pushes: [5, uint],
      }),
    ),
  ],
});

/** The parsed query as JSON, equivalent to the query text in the same message. */
export const PLAN = bytes;

const CHUNK_REF = message({
  fingerprint: [1, uint64],
  userId: [2, string],
  from: [3, int],
  through: [4, int],
  checksum: [5, uint],
});

export const CHUNK_REF_GROUP = message({ refs: [1, repeated(CHUNK_REF)] });

/** A pending delete request, which queries must apply as a filter. */
const DELETE = message({ selector: [1, string], start: [2, int64], end: [3, int64] });

export const DIRECTIONS = { forward: 0, backward: 1 } as const;

export const QUERY_REQUEST = message({
  selector: [1, string],
  limit: [2, uint],
  start: [3, nanoseconds],
  end: [4, nanoseconds],
  direction: [5, uint],
  /** The query shards to read, in the form `3_of_16`. */
  shards: [7, repeated(string)],
  deletes: [8, repeated(DELETE)],
  plan: [9, PLAN],
  storeChunks: [10, CHUNK_REF_GROUP],
  /**
   * A lokits extension that Loki ignores. `log` is a serialised log query and `release` identifies
   * its format. The ingester may omit rows that this query would drop.
   */
  reader: [1000, message({ release: [1, string], log: [2, bytes] })],
});

export const QUERY_RESPONSE = message({
  streams: [1, repeated(STREAM)],
  stats: [2, INGESTER_STATS],
  warnings: [3, repeated(string)],
});

export const SAMPLE_QUERY_REQUEST = message({
  selector: [1, string],
  start: [2, nanoseconds],
  end: [3, nanoseconds],
  shards: [4, repeated(string)],
  deletes: [5, repeated(DELETE)],
  plan: [6, PLAN],
  storeChunks: [10, CHUNK_REF_GROUP],
});

const SERIES = message({
  labels: [1, string],
  samples: [2, repeated(message({ timestamp: [1, int64], value: [2, double], hash: [3, uint64] }))],
  streamHash: [3, uint64],
});

export const SAMPLE_QUERY_RESPONSE = message({
  series: [1, repeated(SERIES)],
  stats: [2, INGESTER_STATS],
  warnings: [3, repeated(string)],
});

export const LABEL_REQUEST = message({
  name: [1, string],
  /** Whether to return the label's values instead of label names. */
  values: [2, bool],
  start: [3, nanoseconds],
  end: [4, nanoseconds],
  query: [5, string],
});

export const LABEL_RESPONSE = message({ values: [1, repeated(string)] });

export const SERIES_REQUEST = message({
  start: [1, nanoseconds],
  end: [2, nanoseconds],
  // The stream selectors to match.
  groups: [3, repeated(string)],
  shards: [4, repeated(string)],
});

export const SERIES_IDENTIFIER = message({ labels: [1, mapOf(string)] });

export const SERIES_RESPONSE = message({ series: [1, repeated(SERIES_IDENTIFIER)] });

export const TAIL_REQUEST = message({
  query: [1, string],
  delayFor: [3, uint],
  limit: [4, uint],
  start: [5, nanoseconds],
  plan: [6, PLAN],
  /** A lokits extension: a log query. The ingester may omit the rows that it would drop. */
  filter: [1000, string],
});

export const TAIL_RESPONSE = message({
  stream: [1, STREAM],
  droppedStreams: [
    2,
    repeated(message({ from: [1, nanoseconds], to: [2, nanoseconds], labels: [3, string] })),
  ],
});

export const TAILERS_COUNT_RESPONSE = message({ count: [1, uint] });

export const CHUNK_IDS_REQUEST = message({
  matchers: [1, string],
  start: [2, nanoseconds],
  end: [3, nanoseconds],
  /** A lokits extension that other ingesters ignore. */
  wantsStatus: [1000, bool],
});

export const CHUNK_IDS_RESPONSE = message({
  chunkIDs: [1, repeated(string)],
  status: [1000, REPLICA_STATUS],
});

export const INDEX_STATS_REQUEST = message({
  from: [1, int],
  through: [2, int],
  matchers: [3, string],
  /** A lokits extension that requests `sizes`. */
  wantsSizes: [1000, bool],
});

export const INDEX_STATS_RESPONSE = message({
  streams: [1, int],
  chunks: [2, int],
  bytes: [3, int],
  entries: [4, int],
  /** The size of each stream, as core/query/remote/volume-sums.ts describes. */
  sizes: [1000, message({ table: [1, bytes] })],
});

export const CACHING_OPTIONS = message({ disabled: [1, bool] });

export const VOLUME_REQUEST = message({
  from: [1, int],
  through: [2, int],
  matchers: [3, string],
  limit: [4, int],
  /** Milliseconds. */
  step: [5, int],
  targetLabels: [6, repeated(string)],
  aggregateBy: [7, string],
  cachingOptions: [8, CACHING_OPTIONS],
});

export const VOLUME_RESPONSE = message({
  volumes: [1, repeated(message({ name: [1, string], volume: [3, int] }))],
  limit: [2, int],
});

export const DETECTED_LABELS_REQUEST = message({
  start: [1, nanoseconds],
  end: [2, nanoseconds],
  query: [3, string],
});

export const LABEL_TO_VALUES_RESPONSE = message({
  labels: [1, mapOf(LABEL_RESPONSE)],
});

export const STREAM_PASS = message({
  index: [1, uint],
  count: [2, uint],
  maxStreams: [3, uint],
  isTentative: [4, bool],
});

const BY_STREAM = message({
  totals: [1, bool],
  pass: [2, STREAM_PASS],
  /** From this many streams on, the response may have a `labelTable`. 0 is never. */
  minTableStreams: [3, uint],
});

export const CHUNK_REFS_REQUEST = message({
  from: [1, int],
  through: [2, int],
  matchers: [3, string],
  filters: [4, repeated(PLAN)],
  plan: [5, PLAN],
  /**
   * A lokits extension that other gateways ignore: requests `streams`, or `volumes` with `totals`,
   * in place of `refs`.
   */
  byStream: [1000, BY_STREAM],
});

const STREAM_TOTALS = message({
  labels: [1, string],
  chunks: [2, int],
  entries: [3, int],
  bytes: [4, int],
});

/** `table` is described in core/query/remote/stream-chunks.ts. */
export const STREAM_CHUNKS = message({
  labels: [1, repeated(string)],
  table: [2, bytes],
  /** In place of the streams, if they are more than the request's pass allows: their number. */
  tooManyStreams: [3, uint],
  /** In place of `labels`; see core/lib/labels/label-table.ts. */
  labelTable: [4, message({ names: [1, repeated(string)], pairs: [2, bytes], lists: [3, bytes] })],
});

export const CHUNK_REFS_RESPONSE = message({
  refs: [1, repeated(CHUNK_REF)],
  stats: [2, INDEX_QUERY_STATS],
  streams: [1000, STREAM_CHUNKS],
  volumes: [1001, message({ streams: [1, repeated(STREAM_TOTALS)] })],
});

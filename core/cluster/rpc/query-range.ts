/**
 * The messages that Loki 3.x sends between frontend and querier in place of HTTP when
 * `frontend.encoding` is protobuf. Each field is `[field number, type]`.
 */

import { mapOf, message, repeated } from "../../lib/bytes/proto-message.ts";
import {
  bool,
  bytes,
  double,
  int,
  nanoseconds,
  string,
  uint,
} from "../../lib/bytes/proto-scalars.ts";
import { SHARDS_REQUEST, SHARDS_RESPONSE } from "./index-gateway.ts";
import {
  CACHING_OPTIONS,
  CHUNK_REF_GROUP,
  DETECTED_LABELS_REQUEST,
  INDEX_STATS_REQUEST,
  INDEX_STATS_RESPONSE,
  LABEL_REQUEST,
  PLAN,
  SERIES_IDENTIFIER,
  STREAM,
  VOLUME_REQUEST,
  VOLUME_RESPONSE,
} from "./logproto.ts";
import { RESULT_STATS } from "./stats.ts";

const HEADER_LIST = repeated(message({ name: [1, string], values: [2, repeated(string)] }));

const RANGE_REQUEST = message({
  query: [1, string],
  limit: [2, uint],
  /** `step` and `interval` are in milliseconds. */
  step: [3, int],
  startTs: [4, nanoseconds],
  endTs: [5, nanoseconds],
  direction: [6, uint],
  path: [7, string],
  shards: [8, repeated(string)],
  interval: [9, int],
  plan: [10, PLAN],
  storeChunks: [11, CHUNK_REF_GROUP],
  cachingOptions: [12, CACHING_OPTIONS],
});

const INSTANT_REQUEST = message({
  query: [1, string],
  limit: [2, uint],
  timeTs: [3, nanoseconds],
  direction: [4, uint],
  path: [5, string],
  shards: [6, repeated(string)],
  plan: [7, PLAN],
  storeChunks: [8, CHUNK_REF_GROUP],
  cachingOptions: [9, CACHING_OPTIONS],
});

const SERIES_REQUEST = message({
  match: [1, repeated(string)],
  startTs: [2, nanoseconds],
  endTs: [3, nanoseconds],
  path: [4, string],
  shards: [5, repeated(string)],
});

const DETECTED_FIELDS_REQUEST = message({
  start: [1, nanoseconds],
  end: [2, nanoseconds],
  query: [3, string],
  lineLimit: [4, uint],
  limit: [5, uint],
  step: [6, int],
  values: [7, bool],
  name: [8, string],
});

export const PATTERNS_REQUEST = message({
  query: [1, string],
  start: [2, nanoseconds],
  end: [3, nanoseconds],
  step: [4, int],
});

/** Exactly one request field is set. `metadata` holds the HTTP headers. */
export const TYPED_REQUEST = message({
  series: [1, SERIES_REQUEST],
  labels: [2, LABEL_REQUEST],
  stats: [3, INDEX_STATS_REQUEST],
  instant: [4, INSTANT_REQUEST],
  streams: [5, RANGE_REQUEST],
  volume: [6, VOLUME_REQUEST],
  metadata: [7, mapOf(string)],
  shardsRequest: [8, SHARDS_REQUEST],
  detectedFields: [9, DETECTED_FIELDS_REQUEST],
  patternsRequest: [10, PATTERNS_REQUEST],
  detectedLabels: [11, DETECTED_LABELS_REQUEST],
});

const SAMPLE_STREAM = message({
  labels: [1, repeated(message({ name: [1, bytes], value: [2, bytes] }))],
  samples: [2, repeated(message({ value: [1, double], timestampMs: [2, int] }))],
});

const METRIC_RESPONSE = message({
  status: [1, string],
  data: [2, message({ resultType: [1, string], result: [2, repeated(SAMPLE_STREAM)] })],
  errorType: [3, string],
  error: [4, string],
  headers: [5, HEADER_LIST],
  warnings: [6, repeated(string)],
});

const STREAMS_RESPONSE = message({
  status: [1, string],
  data: [2, message({ resultType: [1, string], result: [2, repeated(STREAM)] })],
  errorType: [3, string],
  error: [4, string],
  direction: [5, uint],
  limit: [6, uint],
  version: [7, uint],
  statistics: [8, RESULT_STATS],
  headers: [9, HEADER_LIST],
  warnings: [10, repeated(string)],
});

const SERIES_RESPONSE = message({
  status: [1, string],
  data: [2, repeated(SERIES_IDENTIFIER)],
  version: [3, uint],
  headers: [4, HEADER_LIST],
  statistics: [5, RESULT_STATS],
});

const LABELS_RESPONSE = message({
  status: [1, string],
  data: [2, repeated(string)],
  version: [3, uint],
  headers: [4, HEADER_LIST],
  statistics: [5, RESULT_STATS],
});

const DETECTED_FIELD = message({
  label: [1, string],
  type: [2, string],
  cardinality: [3, int],
  parsers: [4, repeated(string)],
  jsonPath: [6, repeated(string)],
});

const DETECTED_FIELDS = message({
  fields: [1, repeated(DETECTED_FIELD)],
  limit: [2, uint],
  values: [3, repeated(string)],
});

const DETECTED_LABEL = message({ label: [1, string], cardinality: [2, int], sketch: [3, bytes] });
const DETECTED_LABELS = message({ detectedLabels: [1, repeated(DETECTED_LABEL)] });

const PATTERN = message({
  pattern: [1, string],
  /** Each sample is a timestamp in Unix milliseconds and a line count. */
  samples: [2, repeated(message({ timestamp: [1, int], value: [2, int] }))],
  level: [3, string],
});
export const PATTERNS = message({ series: [1, repeated(PATTERN)] });
export const STREAM_PATTERNS = message({
  series: [1, repeated(PATTERN)],
  labels: [2, string],
  /** Always set: an ingester counts only while it owns the stream. A querier of the release before reads it. */
  isShare: [3, bool],
});

export const STATUS = message({
  code: [1, int],
  message: [2, string],
  details: [3, repeated(message({ type: [1, string], value: [2, bytes] }))],
});

export const TYPED_RESPONSE = message({
  status: [1, STATUS],
  series: [2, SERIES_RESPONSE],
  labels: [3, LABELS_RESPONSE],
  stats: [4, message({ response: [1, INDEX_STATS_RESPONSE], headers: [2, HEADER_LIST] })],
  prom: [5, message({ response: [1, METRIC_RESPONSE], statistics: [2, RESULT_STATS] })],
  streams: [6, STREAMS_RESPONSE],
  volume: [7, message({ response: [1, VOLUME_RESPONSE], headers: [2, HEADER_LIST] })],
  shardsResponse: [10, message({ response: [1, SHARDS_RESPONSE], headers: [2, HEADER_LIST] })],
  detectedFields: [11, message({ response: [1, DETECTED_FIELDS], headers: [2, HEADER_LIST] })],
  patterns: [12, message({ response: [1, PATTERNS], headers: [2, HEADER_LIST] })],
  detectedLabels: [13, message({ response: [1, DETECTED_LABELS], headers: [2, HEADER_LIST] })],
});

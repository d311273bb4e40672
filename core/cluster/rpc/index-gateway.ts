/**
 * The protobuf messages of the index gateway's gRPC service. Each field is `[field number, type]`.
 * `from` and `through` are a time range in Unix milliseconds. Messages shared with ingesters are in
 * logproto.ts.
 */

import { message, repeated } from "../../lib/bytes/proto-message.ts";
import { int, string, uint64 } from "../../lib/bytes/proto-scalars.ts";
import { CHUNK_REF_GROUP, INDEX_STATS_RESPONSE, LABEL_PAIR } from "./logproto.ts";
import { RESULT_STATS } from "./stats.ts";

export const INDEX_SERIES_REQUEST = message({
  from: [1, int],
  through: [2, int],
  matchers: [3, string],
});

export const INDEX_SERIES_RESPONSE = message({
  series: [1, repeated(message({ labels: [1, repeated(LABEL_PAIR)] }))],
});

export const INDEX_LABEL_VALUES_REQUEST = message({
  metricName: [1, string],
  labelName: [2, string],
  from: [3, int],
  through: [4, int],
  matchers: [5, string],
});

export const INDEX_LABEL_NAMES_REQUEST = message({
  metricName: [1, string],
  from: [2, int],
  through: [3, int],
  matchers: [4, string],
});

export const SHARDS_REQUEST = message({
  from: [1, int],
  through: [2, int],
  query: [3, string],
  targetBytesPerShard: [4, int],
});

export const SHARDS_RESPONSE = message({
  shards: [
    1,
    repeated(
      message({
        /** The shard's range of stream fingerprints. Both bounds are inclusive. */
        bounds: [1, message({ min: [1, uint64], max: [2, uint64] })],
        stats: [2, INDEX_STATS_RESPONSE],
      }),
    ),
  ],
  statistics: [2, RESULT_STATS],
  chunkGroups: [3, repeated(CHUNK_REF_GROUP)],
});

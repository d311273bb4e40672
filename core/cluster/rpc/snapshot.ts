/**
 * The protobuf messages with which a querier reads a snapshot of an ingester's lines. Loki has no
 * such call. Each streaming call serves one query: the ingester holds the snapshot from the first
 * request until the call ends, and serves requests in order. The fields of a request select the
 * operation:
 *
 * - `opening` lists the matching streams, by default with digests (hashes) for comparing replicas
 * - `windows` (time ranges of those streams) returns the lines in the ranges
 * - `windows` with `work` (an encoded query plan) returns the aggregate of those lines
 *
 * Requests and responses may be split into several messages, ending with `isLast`. An empty
 * response is a keepalive.
 */
import { CHUNK_REF } from "./logproto.ts";
import { message, repeated } from "./message.ts";
import { bool, bytes, int64, string, uint } from "./scalars.ts";

/**
 * The size at which data is split into several messages. It is well below gRPC's message size
 * limits.
 */
export const MESSAGE_BYTES = 256 << 10;
/** A busy ingester sends a message at least this often. */
export const KEEPALIVE_INTERVAL_MS = 400;

const OPENING = message({
  /**
   * The version of the query plan format. Older lokits releases send their release number here,
   * which never equals a format version.
   */
  release: [1, string],
  selector: [2, string],
  from: [3, int64],
  through: [4, int64],
  shards: [5, repeated(string)],
  // Field 6 is reserved: earlier releases send it.
  /** Set if the querier will only fetch lines. The listed spans are then disjoint, without digests. */
  linesOnly: [7, bool],
  /** An encoded pipeline that replaces the selector's. Rows that it drops are not sent. */
  log: [8, bytes],
});

/** A time range of one stream. `stream` is an index into the streams of the first response. */
const WINDOW = message({ stream: [1, uint], minTime: [2, int64], maxTime: [3, int64] });

export const SNAPSHOT_REQUEST = message({
  opening: [1, OPENING],
  windows: [2, repeated(WINDOW)],
  work: [3, bytes],
  isLast: [4, bool],
});

/**
 * Summarises a run of one stream's lines. `storedAs` identifies their chunk if it has been flushed.
 */
export const SNAPSHOT_SPAN = message({
  minTime: [1, int64],
  maxTime: [2, int64],
  lineBytes: [3, uint],
  digests: [4, bytes],
  storedAs: [5, CHUNK_REF],
});

const STREAM = message({
  labels: [1, string],
  spans: [2, repeated(SNAPSHOT_SPAN)],
  /** With `linesOnly`, the rows of the blocks that the spans overlap. Absent before 0.5.0. */
  rows: [3, uint],
});

export const SNAPSHOT_RESPONSE = message({
  streams: [1, repeated(STREAM)],
  /** A fragment of the encoded result. */
  result: [2, bytes],
  /** The rows of one requested window, in push format. */
  window: [3, uint],
  rows: [4, bytes],
  isLast: [5, bool],
});

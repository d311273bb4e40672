/**
 * The messages with which a querier has another aggregate a share of a query's stored chunks. Both
 * directions are split into messages of bounded size. Loki has no such call.
 */
import { message } from "../../lib/bytes/proto-message.ts";
import { bytes, string } from "../../lib/bytes/proto-scalars.ts";

export const SHARE_REQUEST = message({
  /** The version of the query plan format, and the encoded plan. Only the first message has them. */
  release: [1, string],
  work: [2, bytes],
  /** The labels of this message's streams, one line each. */
  labels: [3, string],
  /** For each item, its stream's line and its time range. `lineBytes` has its number of chunks. */
  windows: [4, bytes],
  /** The chunks of all items, as `FlushedChunks`. */
  chunks: [5, bytes],
});

/** A fragment of the encoded result. */
export const SHARE_RESPONSE = message({ result: [1, bytes] });

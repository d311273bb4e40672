/**
 * Our own call from a querier to an ingester, for one metric query. The ingester keeps its lines as they are at the first
 * question until the call ends, and answers one question after the other:
 *
 *     opening              →  its streams, with digests of their lines
 *     windows, with work   →  what the lines in them come to
 *     windows              →  those lines
 *
 * Questions and answers are several messages each, of which the last says so. An empty answer says that the ingester is at work.
 */
import { CHUNK_REF } from "./logproto.ts";
import { message, repeated } from "./message.ts";
import { bool, bytes, int64, string, uint } from "./scalars.ts";

/** Far below what clients and servers may send at once. */
export const MESSAGE_BYTES = 256 << 10;
/** An ingester that is asked something is silent for no longer. */
export const ALIVE_MS = 400;

const OPENING = message({
  /** The version of plan messages. Earlier releases send their release number, which matches none. */
  release: [1, string],
  selector: [2, string],
  from: [3, int64],
  through: [4, int64],
  shards: [5, repeated(string)],
  // Field 6 is reserved: earlier releases send it.
});

/** A stream is known by its place in the first answer. */
const WINDOW = message({ stream: [1, uint], minTime: [2, int64], maxTime: [3, int64] });

export const SNAPSHOT_QUESTION = message({
  opening: [1, OPENING],
  windows: [2, repeated(WINDOW)],
  work: [3, bytes],
  isLast: [4, bool],
});

export const SNAPSHOT_SPAN = message({
  minTime: [1, int64],
  maxTime: [2, int64],
  lineBytes: [3, uint],
  digests: [4, bytes],
  storedAs: [5, CHUNK_REF],
});

const STREAM = message({ labels: [1, string], spans: [2, repeated(SNAPSHOT_SPAN)] });

export const SNAPSHOT_ANSWER = message({
  streams: [1, repeated(STREAM)],
  /** A piece of the result. */
  result: [2, bytes],
  /** Rows of one of the question's windows, as a push has them. */
  window: [3, uint],
  rows: [4, bytes],
  isLast: [5, bool],
});

/**
 * The messages with which a querier reads a snapshot of an ingester's lines. Loki has no such call.
 * Each streaming call serves one scan: the ingester holds the snapshot until the call ends, and
 * serves requests in order. The fields of a request select the operation:
 *
 * - `opening` returns a summary of each matching stream, the chunks of the streams that the ingester
 *   owns, and its status. With `page`, a second response has the first lines of those streams, up to
 *   their share of the limit, and only the chunks that matter for that page. From `minUnlisted`
 *   streams on, only those with a stored chunk or with lines in a page are described. Without a
 *   page, the others get an outline.
 * - `describe` returns the chunks of some streams, with their digests.
 * - `windows` (time ranges of streams) with `work`, an encoded plan, returns their aggregate. Streams
 *   that were only outlined are named by `outlined` instead.
 * - `windows` with `page` returns their first lines in time order. With a `start` in place of
 *   windows, it continues the page of the owned streams.
 * - `windows` alone returns the lines of each, or as many as fit into `maxBytes`.
 *
 * Requests and responses may be split into several messages, ending with `isLast`. An empty
 * response is a keepalive. A query may list 100,000 streams, so lists are packed into columns.
 */

import {
  type MessageInit,
  type MessageOf,
  message,
  repeated,
} from "../../lib/bytes/proto-message.ts";
import { bool, bytes, int64, string, uint } from "../../lib/bytes/proto-scalars.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { CopySummaries, type Digest, SUMMARY_BYTES } from "../../model/digests.ts";
import { Corrupt } from "../../model/errors.ts";
import { joinRecords } from "../../model/records.ts";
import type { StreamWindow } from "../../ports/log-source.ts";
import { STREAM_PASS } from "./logproto.ts";
import { REPLICA_STATUS } from "./replica.ts";

/**
 * The size at which data is split into several messages. It is well below gRPC's message size
 * limits.
 */
export const MESSAGE_BYTES = 256 << 10;
/** A busy ingester sends a message at least this often. */
export const KEEPALIVE_INTERVAL_MS = 400;

const OPENING = message({
  /** The version of the query plan format. */
  release: [1, string],
  /** The stream selector, and the line filters that each wanted line passes. */
  selector: [2, string],
  from: [3, int64],
  through: [4, int64],
  shards: [5, repeated(string)],
  /** An encoded pipeline that replaces the selector's. Rows that it drops are not sent. */
  log: [6, bytes],
  isBackward: [7, bool],
  pass: [8, STREAM_PASS],
  /** 0 has all owned streams described. */
  minUnlisted: [9, uint],
});

const TIME = message({ time: [1, int64] });

/** A `limit` of 0 is none. */
const PAGE = message({ limit: [1, uint], maxBytes: [2, uint], start: [3, TIME] });

export const SNAPSHOT_REQUEST = message({
  opening: [1, OPENING],
  windows: [2, bytes],
  work: [3, bytes],
  isLast: [4, bool],
  describe: [5, bool],
  page: [6, PAGE],
  /** For each window; 0 is no limit. */
  maxBytes: [7, uint],
  /** For `describe`. */
  omitsDigests: [8, bool],
  /** A bitmap of positions. */
  outlined: [9, bytes],
  /** For `describe`: the streams are read here in place of their owners' copies. */
  standsIn: [10, bool],
});

const STREAMS = message({
  /** The labels of each stream, one line each. */
  labels: [1, string],
  numbers: [2, bytes],
  /** One for each chunk, if they were requested. */
  digests: [3, repeated(bytes)],
  /** The hash of each stream's labels. */
  hashes: [4, bytes],
});

/** Set if a page is incomplete. It then has exactly the lines that come before this timestamp. */
const PAGE_END = message({
  time: [1, int64],
  /** The page has ended at the ingester's share of the limit. */
  isShare: [2, bool],
});

export const SNAPSHOT_RESPONSE = message({
  /** Streams are identified by their position among all summaries. */
  summaries: [1, bytes],
  streams: [2, STREAMS],
  status: [3, REPLICA_STATUS],
  /** The recently flushed chunks, which may not be in a visible index yet, as `FlushedChunks`. */
  flushed: [4, bytes],
  /** A fragment of the encoded result. */
  result: [5, bytes],
  /** Lines as `encodeColumns` writes them. In place of labels, each stream has its position, or its window's. */
  rows: [6, bytes],
  /** The windows that did not fit, as pieces of the requested ones, with their sizes. */
  unsent: [7, bytes],
  pageEnd: [8, PAGE_END],
  isLast: [9, bool],
  /** The only response to an opening that selects more streams than its pass allows: their number. */
  tooManyStreams: [10, uint],
  /** See `StreamOutlines`. */
  outlines: [11, bytes],
  /** With the status: the streams of all tenants in the ingester's memory. */
  heldStreams: [12, uint],
});

export type SnapshotRequest = MessageOf<typeof SNAPSHOT_REQUEST>;
export type SnapshotResponse = MessageOf<typeof SNAPSHOT_RESPONSE>;

export function decodeSummaries(messages: readonly Uint8Array[]): CopySummaries {
  return new CopySummaries(joinRecords(messages, SUMMARY_BYTES));
}

/** An in-memory chunk. Its bounds are rounded up to milliseconds. */
export interface ChunkDescription {
  readonly minMs: number;
  readonly maxMs: number;
  readonly lineBytes: number;
  readonly version: Digest;
  readonly storedAs: Pick<ChunkRef, "fromMs" | "throughMs" | "checksum"> | undefined;
  /** Empty if the ingester keeps none, and undefined if they were not requested. */
  readonly digests: Uint8Array | undefined;
}

export interface StreamDescription {
  readonly position: number;
  readonly labels: string;
  readonly hash: bigint | undefined;
  /** The earliest time among the lines of the latest append in the stream's summary. */
  readonly latestFirstMs: number;
  readonly chunks: readonly ChunkDescription[];
}

const NOT_STORED = { fromMs: 0, throughMs: 0, checksum: -1 };
const NUMBERS_PER_CHUNK = 8;

export function encodeStreams(streams: readonly StreamDescription[]): MessageInit<typeof STREAMS> {
  const numbers: number[] = [];
  const allDigests: Uint8Array[] = [];
  for (const { position, latestFirstMs, chunks } of streams) {
    numbers.push(position, latestFirstMs, chunks.length);
    for (const { minMs, maxMs, lineBytes, version, storedAs = NOT_STORED, digests } of chunks) {
      const { fromMs, throughMs, checksum } = storedAs;
      numbers.push(minMs, maxMs, lineBytes, version.a, version.b, fromMs, throughMs, checksum);
      if (digests !== undefined) allDigests.push(digests);
    }
  }
  return {
    labels: streams.map(({ labels }) => labels).join("\n"),
    numbers: new Uint8Array(new Float64Array(numbers).buffer),
    digests: allDigests,
    hashes: new Uint8Array(BigUint64Array.from(streams, ({ hash }) => hash!).buffer),
  };
}

export function decodeStreams(encoded: MessageOf<typeof STREAMS>): StreamDescription[] {
  const numbers = new Float64Array(joinRecords([encoded.numbers], 8));
  const hashes = new BigUint64Array(joinRecords([encoded.hashes], 8));
  let offset = 0;
  let chunkCount = 0;
  return encoded.labels.split("\n").map((labels, index) => {
    const position = numbers[offset++]!;
    const latestFirstMs = numbers[offset++]!;
    const end = offset + 1 + NUMBERS_PER_CHUNK * numbers[offset++]!;
    if (!(end <= numbers.length)) throw new Corrupt("a list of streams is cut short");
    const chunks: ChunkDescription[] = [];
    for (; offset < end; offset += NUMBERS_PER_CHUNK) {
      const checksum = numbers[offset + 7]!;
      chunks.push({
        minMs: numbers[offset]!,
        maxMs: numbers[offset + 1]!,
        lineBytes: numbers[offset + 2]!,
        version: { a: numbers[offset + 3]!, b: numbers[offset + 4]! },
        storedAs:
          checksum < 0
            ? undefined
            : { fromMs: numbers[offset + 5]!, throughMs: numbers[offset + 6]!, checksum },
        digests: encoded.digests[chunkCount++],
      });
    }
    return { position, labels, hash: hashes[index], latestFirstMs, chunks };
  });
}

/** A window with the estimated size of its lines. */
export interface SizedStreamWindow extends StreamWindow {
  readonly lineBytes?: number;
}

export const WINDOW_BYTES = 24;

export function encodeWindows(windows: readonly SizedStreamWindow[]): Uint8Array {
  const times = new BigInt64Array((WINDOW_BYTES / 8) * windows.length);
  const words = new Uint32Array(times.buffer);
  windows.forEach(({ stream, lineBytes = 0, minTime, maxTime }, index) => {
    words[6 * index] = stream;
    words[6 * index + 1] = lineBytes;
    times[3 * index + 1] = minTime;
    times[3 * index + 2] = maxTime;
  });
  return new Uint8Array(times.buffer);
}

export function decodeWindows(encoded: Uint8Array): Required<SizedStreamWindow>[] {
  const times = new BigInt64Array(joinRecords([encoded], WINDOW_BYTES));
  const words = new Uint32Array(times.buffer);
  const windows = [];
  for (let index = 0; 3 * index < times.length; index++) {
    windows.push({
      stream: words[6 * index]!,
      lineBytes: words[6 * index + 1]!,
      minTime: times[3 * index + 1]!,
      maxTime: times[3 * index + 2]!,
    });
  }
  return windows;
}

/** The error of an ingester that has no room for another large snapshot. The querier retries. */
export const SNAPSHOTS_BUSY = "other queries have selected too many streams";

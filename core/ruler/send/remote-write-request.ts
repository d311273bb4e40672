/**
 * Remote write 1.0, https://prometheus.io/docs/specs/prw/remote_write_spec/: a snappy block of
 *
 *   WriteRequest { 1: TimeSeries { 1: Label { 1: name, 2: value }…, 2: Sample { 1: double, 2: milliseconds }… }… }
 */
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import type { Point } from "../evaluation/context.ts";

export const WRITE_HEADERS = {
  "content-encoding": "snappy",
  "content-type": "application/x-protobuf",
  "user-agent": "lokits",
  "x-prometheus-remote-write-version": "0.1.0",
};

/** The NaN that marks a series as stale. A JavaScript number would not preserve its bits. */
const STALE_BITS = 0x7ff0000000000002n;

export function encodeWriteRequest(points: readonly Point[]): Uint8Array {
  const request = new ProtoWriter();
  for (const { labels, value, timeMs } of points) {
    const series = new ProtoWriter();
    const sample = new ProtoWriter();
    for (const [name, text] of labels)
      series.message(1, new ProtoWriter().string(1, name).string(2, text));
    if (value === "stale") sample.fixed64(1, STALE_BITS);
    else sample.double(1, value);
    request.message(1, series.message(2, sample.int64(2, BigInt(timeMs))));
  }
  return snappyEncodeBlock(request.take());
}

/**
 * Encodes the samples of recording rules as a Prometheus remote write 1.0 request, which is a
 * snappy-compressed protobuf message: https://prometheus.io/docs/specs/prw/remote_write_spec/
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

/** Protobuf field numbers, by message. */
const REQUEST = { timeSeries: 1 };
const SERIES = { label: 1, sample: 2 };
const LABEL = { name: 1, value: 2 };
const SAMPLE = { value: 1, timeMs: 2 };

/** The NaN that marks a series as stale. A JavaScript number would not preserve its bits. */
const STALE_BITS = 0x7ff0000000000002n;

export function encodeWriteRequest(points: readonly Point[]): Uint8Array {
  const request = new ProtoWriter();
  for (const { labels, value, timeMs } of points) {
    const series = new ProtoWriter();
    const sample = new ProtoWriter();
    for (const [name, text] of labels) {
      const label = new ProtoWriter().string(LABEL.name, name).string(LABEL.value, text);
      series.message(SERIES.label, label);
    }
    if (value === "stale") sample.fixed64(SAMPLE.value, STALE_BITS);
    else sample.double(SAMPLE.value, value);
    sample.int64(SAMPLE.timeMs, BigInt(timeMs));
    series.message(SERIES.sample, sample);
    request.message(REQUEST.timeSeries, series);
  }
  return snappyEncodeBlock(request.take());
}

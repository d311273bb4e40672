/**
 * The OpenTelemetry log record that the JSON and protobuf decoders produce, and the mapping of its
 * fields to structured metadata.
 */
import type { OtlpMap, OtlpValue } from "./otlp-value.ts";

/** A nanosecond timestamp as two 32-bit halves. Zero means that it is not set. */
export type TimestampHalves = readonly [low: number, high: number];

export interface OtlpRecord {
  readonly time: TimestampHalves;
  /** When the collector observed the record. */
  readonly observedTime: TimestampHalves;
  readonly severityNumber: number;
  readonly severityText: string;
  /** A byte range for a string body, otherwise the decoded value. */
  readonly body: { readonly bytes: Uint8Array; start: number; end: number } | OtlpValue;
  readonly attributes: OtlpMap;
  /** The number of attributes that the sender dropped. */
  readonly droppedAttributes: number;
  readonly flags: number;
  /** The trace and span IDs are hexadecimal, or "" if absent. */
  readonly traceId: string;
  readonly spanId: string;
  readonly eventName: string;
}

const NO_TIME: TimestampHalves = [0, 0];
const NO_ATTRIBUTES: OtlpMap = new Map();

export function createEmptyRecord() {
  return {
    time: NO_TIME,
    observedTime: NO_TIME,
    body: null as OtlpRecord["body"],
    attributes: NO_ATTRIBUTES,
    severityNumber: 0,
    severityText: "",
    droppedAttributes: 0,
    flags: 0,
    traceId: "",
    spanId: "",
    eventName: "",
  };
}

/** Joining the halves here creates one BigInt, where arithmetic would create four. */
const OBSERVED_TIME = new BigUint64Array(1);
const OBSERVED_HALVES = new Uint32Array(OBSERVED_TIME.buffer);

/** Adds the record's non-attribute fields as metadata. */
export function addFieldsAsMetadata(record: OtlpRecord, metadata: Map<string, string>): void {
  const { time, observedTime, severityNumber, severityText, droppedAttributes, flags } = record;
  // Without a timestamp, the observed time becomes the entry's time instead.
  if (isTimeSet(time) && isTimeSet(observedTime)) {
    [OBSERVED_HALVES[0], OBSERVED_HALVES[1]] = observedTime;
    metadata.set("observed_timestamp", String(OBSERVED_TIME[0]));
  }
  if (severityNumber !== 0) metadata.set("severity_number", String(severityNumber));
  if (severityText !== "") metadata.set("severity_text", severityText);
  if (record.traceId !== "") metadata.set("trace_id", record.traceId);
  if (record.spanId !== "") metadata.set("span_id", record.spanId);
  if (flags !== 0) metadata.set("flags", String(flags));
  if (droppedAttributes !== 0) metadata.set("dropped_attributes_count", String(droppedAttributes));
  if (record.eventName !== "") metadata.set("event_name", record.eventName);
}

/** Formats a trace or span ID as hexadecimal. An all-zero ID counts as absent and becomes "". */
export function hexId(bytes: Uint8Array, start: number, end: number): string {
  for (let at = start; at < end; at++)
    if (bytes[at] !== 0) return bytes.subarray(start, end).toHex();
  return "";
}

export function isTimeSet(time: TimestampHalves): boolean {
  return time[0] !== 0 || time[1] !== 0;
}

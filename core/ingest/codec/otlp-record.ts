/** The OTLP log record that both decoders produce, and its mapping to metadata. */
import { toHex } from "../../lib/bytes/text.ts";
import type { OtlpMap, OtlpValue } from "./otlp-value.ts";

/** A time in two halves of 32 bits; 0 for none. */
export type Lanes = readonly [low: number, high: number];

export interface OtlpRecord {
  readonly time: Lanes;
  readonly observed: Lanes;
  readonly severityNumber: number;
  readonly severityText: string;
  /** A byte range for a string body, otherwise the decoded value. */
  readonly body: { readonly bytes: Uint8Array; start: number; end: number } | OtlpValue;
  readonly attributes: OtlpMap;
  readonly dropped: number;
  readonly flags: number;
  /** In hexadecimal, "" for none. */
  readonly traceId: string;
  readonly spanId: string;
  readonly eventName: string;
}

const NO_TIME: Lanes = [0, 0];
const NO_ATTRIBUTES: OtlpMap = new Map();

export function createEmptyRecord() {
  return {
    time: NO_TIME,
    observed: NO_TIME,
    body: null as OtlpRecord["body"],
    attributes: NO_ATTRIBUTES,
    severityNumber: 0,
    severityText: "",
    dropped: 0,
    flags: 0,
    traceId: "",
    spanId: "",
    eventName: "",
  };
}

/** Adds the record's non-attribute fields as metadata. */
export function addFields(record: OtlpRecord, into: Map<string, string>): void {
  const { time, observed, severityNumber, severityText, dropped, flags } = record;
  // Without a timestamp, the observed time becomes the entry's time instead.
  if (isSet(time) && isSet(observed)) {
    into.set("observed_timestamp", String((BigInt(observed[1]) << 32n) | BigInt(observed[0])));
  }
  if (severityNumber !== 0) into.set("severity_number", String(severityNumber));
  if (severityText !== "") into.set("severity_text", severityText);
  if (record.traceId !== "") into.set("trace_id", record.traceId);
  if (record.spanId !== "") into.set("span_id", record.spanId);
  if (flags !== 0) into.set("flags", String(flags));
  if (dropped !== 0) into.set("dropped_attributes_count", String(dropped));
  if (record.eventName !== "") into.set("event_name", record.eventName);
}

/** An id's hexadecimal text; an id of zeros is none. */
export function hexId(bytes: Uint8Array, start: number, end: number): string {
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return toHex(bytes, start, end);
  return "";
}

export function isSet(time: Lanes): boolean {
  return time[0] !== 0 || time[1] !== 0;
}

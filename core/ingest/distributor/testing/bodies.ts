/** Test helpers that build valid and invalid push bodies and decode each format. */

import { ProtoWriter } from "../../../lib/bytes/proto.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { runStepsSync, type Steps } from "../../../lib/concurrency/steps.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { decodeJsonInSteps } from "../../codec/decode-json.ts";
import { decodeProto } from "../../codec/decode-proto.ts";
import { decodeOtlpJsonInSteps } from "../../codec/otlp-json.ts";
import { decodeOtlpProtoInSteps } from "../../codec/otlp-proto.ts";
import { compileOtlpRules } from "../../codec/otlp-rules.ts";
import { OtlpStreamsBuilder } from "../../codec/otlp-streams.ts";

export const decodeJson = (body: Uint8Array) => runStepsSync(decodeJsonInSteps(body));
const createOtlpDecoder =
  (decode: (bytes: Uint8Array, builder: OtlpStreamsBuilder) => Steps) => (bytes: Uint8Array) => {
    const builder = new OtlpStreamsBuilder(compileOtlpRules(DEFAULT_LIMITS.otlp), 7n);
    runStepsSync(decode(bytes, builder));
    return builder.take();
  };
/**
 * A synchronous decoder for each push format. OTLP records without a timestamp get the time 7 ns.
 */
export const DECODERS = {
  json: decodeJson,
  proto: decodeProto,
  "otlp json": createOtlpDecoder(decodeOtlpJsonInSteps),
  "otlp proto": createOtlpDecoder(decodeOtlpProtoInSteps),
};
export type BodyFormat = keyof typeof DECODERS;

export function repeatBytes(count: number, bytes: Uint8Array | string): Uint8Array {
  const pattern = typeof bytes === "string" ? utf8(bytes) : bytes;
  const result = new Uint8Array(pattern.length * count);
  for (let index = 0; index < count; index++) result.set(pattern, index * pattern.length);
  return result;
}

export function surround(before: string, middle: Uint8Array | string, after: string): Uint8Array {
  const parts = [utf8(before), typeof middle === "string" ? utf8(middle) : middle, utf8(after)];
  const result = new Uint8Array(parts.reduce((size, { length }) => size + length, 0));
  let at = 0;
  for (const part of parts) {
    result.set(part, at);
    at += part.length;
  }
  return result;
}

/** Encodes the bytes as a length-delimited protobuf field. */
export const protoField = (field: number, bytes: Uint8Array) =>
  new ProtoWriter().bytes(field, bytes).take();
/** Wraps `inner` in one message per field number, outermost first. */
export function nestedProtoFields(fields: readonly number[], inner: Uint8Array): Uint8Array {
  return fields.reduceRight((bytes, field) => protoField(field, bytes), inner);
}
/** Wraps comma-separated JSON log records in an OTLP request. */
export const otlpJsonRequest = (record: string) =>
  `{"resourceLogs":[{"scopeLogs":[{"logRecords":[${record}]}]}]}`;
/** Wraps a protobuf log record in an OTLP request. */
export const otlpProtoRequest = (record: Uint8Array) => nestedProtoFields([1, 2, 2], record);
/** Encodes one attribute of a protobuf log record. */
export const otlpProtoAttribute = (key: string, value: Uint8Array) =>
  protoField(6, new ProtoWriter().string(1, key).bytes(2, value).take());

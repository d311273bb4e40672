/**
 * Generates OTLP log records: short lines with about twenty metadata pairs, three of which have
 * high cardinality.
 */
import { ProtoWriter } from "../../core/lib/bytes/proto.ts";
import { fromHex } from "../../core/lib/bytes/text.ts";

/** The protobuf field numbers of OTLP's `LogRecord`. */
const FIELD = {
  time: 1,
  severityNumber: 2,
  severityText: 3,
  body: 5,
  attributes: 6,
  traceId: 9,
  spanId: 10,
  observedTime: 11,
};
const SEVERITY_INFO = 9;

const SERVICES = 8;
const RESOURCE_ATTRIBUTES = [
  "host.name",
  "os.type",
  "k8s.node.name",
  "k8s.pod.uid",
  "container.id",
  "container.image.name",
  "service.version",
  "telemetry.sdk.name",
  "telemetry.sdk.language",
  "telemetry.sdk.version",
];

/**
 * Returns a unique, random-looking hex string. Multiplying by an odd constant permutes the 32-bit
 * integers.
 */
const hexId = (number: number) =>
  (Math.imul(number + 1, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0");

/** Four consecutive records share a trace. */
export function getTraceId(record: number): string {
  return hexId(record >> 2).repeat(4);
}

/**
 * Encodes an `ExportLogsServiceRequest` with `count` records, numbered from `first`. Record n is
 * timestamped n microseconds after `fromMs`.
 */
export function encodeOtlpRequest(
  first: number,
  count: number,
  fromMs: number,
): Uint8Array<ArrayBuffer> {
  const request = new ProtoWriter();
  const perService = count / SERVICES;
  for (let service = 0; service < SERVICES; service++) {
    const resource = new ProtoWriter().message(1, attribute("service.name", `shop-${service}`));
    for (const name of RESOURCE_ATTRIBUTES)
      resource.message(1, attribute(name, `${name}-${hexId(service)}`));
    const scope = new ProtoWriter().message(1, new ProtoWriter().string(1, "shop.orders"));
    for (let index = 0; index < perService; index++)
      scope.message(2, encodeRecord(first + service * perService + index, fromMs));
    request.message(1, new ProtoWriter().message(1, resource).message(2, scope));
  }
  return request.take();
}

function encodeRecord(number: number, fromMs: number): ProtoWriter {
  const time = BigInt(fromMs) * 1_000_000n + BigInt(number) * 1000n;
  const line = `order ${hexId(number)} shipped to customer ${number % 977} in ${number % 131} ms`;
  return new ProtoWriter()
    .fixed64(FIELD.time, time)
    .fixed64(FIELD.observedTime, time + 5n)
    .uint(FIELD.severityNumber, SEVERITY_INFO)
    .string(FIELD.severityText, "INFO")
    .message(FIELD.body, new ProtoWriter().string(1, line))
    .message(FIELD.attributes, attribute("http.method", number % 3 === 0 ? "POST" : "GET"))
    .message(FIELD.attributes, attribute("http.route", `/api/v1/${number % 20}`))
    .message(FIELD.attributes, attribute("thread.name", `worker-${number % 7}`))
    .bytes(FIELD.traceId, fromHex(getTraceId(number)))
    .bytes(FIELD.spanId, fromHex(hexId(number).repeat(2)));
}

function attribute(name: string, text: string): ProtoWriter {
  return new ProtoWriter().string(1, name).message(2, new ProtoWriter().string(1, text));
}

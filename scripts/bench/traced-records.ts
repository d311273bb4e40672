/** Log records as a collector of OpenTelemetry sends them: short lines, each with about twenty pairs of metadata, three of them its own. */
import { ProtoWriter } from "../../core/lib/bytes/proto.ts";
import { fromHex } from "../../core/lib/bytes/text.ts";

const SERVICES = 8;
const OF_RESOURCE = [
  ...["host.name", "os.type", "k8s.node.name", "k8s.pod.uid", "container.id"],
  ...["container.image.name", "service.version"],
  ...["telemetry.sdk.name", "telemetry.sdk.language", "telemetry.sdk.version"],
];

/** Looks like chance, and is another for each number. */
const id = (number: number) =>
  (Math.imul(number + 1, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0");

/** Four records in a row are of one trace. */
export function traceIdOf(record: number): string {
  return id(record >> 2).repeat(4);
}

/** `ExportLogsServiceRequest` of `count` records from the number `first` on, a microsecond apart after `fromMs`. */
export function tracedBody(first: number, count: number, fromMs: number): Uint8Array<ArrayBuffer> {
  const request = new ProtoWriter();
  const each = count / SERVICES;
  for (let service = 0; service < SERVICES; service++) {
    const resource = new ProtoWriter().message(1, attribute("service.name", `shop-${service}`));
    for (const name of OF_RESOURCE) resource.message(1, attribute(name, `${name}-${id(service)}`));
    const scope = new ProtoWriter().message(1, new ProtoWriter().string(1, "shop.orders"));
    for (let at = 0; at < each; at++)
      scope.message(2, recordOf(first + service * each + at, fromMs));
    request.message(1, new ProtoWriter().message(1, resource).message(2, scope));
  }
  return request.take();
}

function recordOf(number: number, fromMs: number): ProtoWriter {
  const time = BigInt(fromMs) * 1_000_000n + BigInt(number) * 1000n;
  const line = `order ${id(number)} shipped to customer ${number % 977} in ${number % 131} ms`;
  return new ProtoWriter()
    .fixed64(1, time)
    .fixed64(11, time + 5n)
    .uint(2, 9)
    .string(3, "INFO")
    .message(5, new ProtoWriter().string(1, line))
    .message(6, attribute("http.method", number % 3 === 0 ? "POST" : "GET"))
    .message(6, attribute("http.route", `/api/v1/${number % 20}`))
    .message(6, attribute("thread.name", `worker-${number % 7}`))
    .bytes(9, fromHex(traceIdOf(number)))
    .bytes(10, fromHex(id(number).repeat(2)));
}

function attribute(name: string, text: string): ProtoWriter {
  return new ProtoWriter().string(1, name).message(2, new ProtoWriter().string(1, text));
}

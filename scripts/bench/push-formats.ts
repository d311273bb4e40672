/**
 * Measures the CPU time that a server takes for the same lines in each format of push. The pushes are
 * those of the production workload. Usage: bun scripts/bench/push-formats.ts [--streams N] [--seconds N]
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ProtoWriter } from "../../core/lib/bytes/proto.ts";
import { parseLabels } from "../../core/lib/labels/parse-labels.ts";
import { measureCpuMs } from "../harness/processes.ts";
import { NODES, NodeAgents, sampleServices } from "./fleet/node-agents.ts";
import { encodePushes, type PushBody } from "./fleet/pushes.ts";
import { Lokits } from "./fleet/subjects.ts";
import { type Entry, Workload } from "./fleet/workload.ts";
import { post } from "./load.ts";

interface Format {
  readonly path: string;
  readonly type: string;
  readonly encode: typeof encodePushes;
}

const LOKI_PATH = "/loki/api/v1/push";
const OTLP_PATH = "/otlp/v1/logs";
const FORMATS: Record<string, Format> = {
  protobuf: { path: LOKI_PATH, type: "application/x-protobuf", encode: encodePushes },
  json: { path: LOKI_PATH, type: "application/json", encode: encodeJson },
  otlp: { path: OTLP_PATH, type: "application/x-protobuf", encode: encodeOtlp },
  "otlp-json": { path: OTLP_PATH, type: "application/json", encode: encodeOtlpJson },
};
/** All resource attributes become labels, so that every format stores the same streams and rows. */
const SETTINGS = {
  limits_config: {
    discover_log_levels: true,
    otlp_config: {
      resource_attributes: { attributes_config: [{ action: "index_label", regex: ".+" }] },
    },
  },
};
/** The numbers of OTLP's protobuf fields. A `child` is a resource's scope, or a scope's record. */
const FIELD = {
  resourceLogs: 1,
  resource: 1,
  child: 2,
  attribute: 1,
  key: 1,
  value: 2,
  text: 1,
  time: 1,
  body: 5,
  traceId: 9,
  spanId: 10,
};
const SAMPLE_LINES = 120_000;
const WARM_UP_SECONDS = 30;

const { values: flags } = parseArgs({
  options: {
    streams: { type: "string", default: "2000" },
    seconds: { type: "string", default: "90" },
    formats: { type: "string", default: Object.keys(FORMATS).join() },
  },
});
const seed = 1;
const samples = sampleServices(new Workload({ seed, lines: SAMPLE_LINES, days: 1 }));
const lokits = await Lokits.open();
let firstMs: number | undefined;
for (const name of flags.formats.split(",")) {
  const cpuMs = await measure(FORMATS[name]!);
  firstMs ??= cpuMs;
  console.log(`${name}: ${Math.round(cpuMs)} ms, ${(cpuMs / firstMs).toFixed(2)} times the first`);
}

async function measure({ path, type, encode }: Format): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "lokits-formats-"));
  const size = { seed, streams: Number(flags.streams), gbPerDay: 100, podSeconds: 21_600 };
  const agents = new NodeAgents(samples, size, Math.floor(Date.now() / 1000) - 3600);
  const generate = (seconds: number) =>
    Array.from({ length: NODES * seconds }, () => agents.nextBatch(1, encode).bodies).flat();
  const server = await lokits.start({ folder }, SETTINGS);
  const send = async (bodies: PushBody[]) => {
    const queue = bodies.values();
    const runClient = async () => {
      for (const body of queue) await post(server.url + path, body, { "Content-Type": type });
    };
    await Promise.all(Array.from({ length: 8 }, runClient));
  };
  const child = server.processes.get("all")!;
  try {
    await send(generate(WARM_UP_SECONDS));
    const bodies = generate(Number(flags.seconds));
    return await measureCpuMs(child.pid, () => send(bodies));
  } finally {
    await child.end("SIGKILL");
    rmSync(folder, { recursive: true });
  }
}

function groupByStream(entries: Iterable<Entry>) {
  const streams = Map.groupBy(entries, ({ labels }) => labels);
  return Array.from(streams, ([text, rows]) => ({ labels: parseLabels(text), rows }));
}

function toNanoseconds({ seconds, nanos }: Entry): bigint {
  return BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
}

function* encodeJson(entries: Iterable<Entry>): Generator<PushBody> {
  const streams = groupByStream(entries).map(({ labels, rows }) => ({
    stream: Object.fromEntries(labels),
    values: rows.map((row) => {
      const value = [`${toNanoseconds(row)}`, row.line];
      return row.metadata.trace_id === undefined ? value : [...value, row.metadata];
    }),
  }));
  yield new TextEncoder().encode(JSON.stringify({ streams }));
}

function* encodeOtlpJson(entries: Iterable<Entry>): Generator<PushBody> {
  const resourceLogs = groupByStream(entries).map(({ labels, rows }) => {
    const attributes = labels.map(([key, stringValue]) => ({ key, value: { stringValue } }));
    const logRecords = rows.map((row) => ({
      timeUnixNano: `${toNanoseconds(row)}`,
      body: { stringValue: row.line },
      traceId: row.metadata.trace_id,
      spanId: row.metadata.span_id,
    }));
    return { resource: { attributes }, scopeLogs: [{ logRecords }] };
  });
  yield new TextEncoder().encode(JSON.stringify({ resourceLogs }));
}

function* encodeOtlp(entries: Iterable<Entry>): Generator<PushBody> {
  const request = new ProtoWriter();
  const toValue = (text: string) => new ProtoWriter().string(FIELD.text, text);
  for (const { labels, rows } of groupByStream(entries)) {
    const resource = new ProtoWriter();
    for (const [name, value] of labels) {
      const pair = new ProtoWriter().string(FIELD.key, name).message(FIELD.value, toValue(value));
      resource.message(FIELD.attribute, pair);
    }
    const scope = new ProtoWriter();
    for (const row of rows) {
      const { trace_id: traceId, span_id: spanId } = row.metadata;
      const record = new ProtoWriter().fixed64(FIELD.time, toNanoseconds(row));
      record.message(FIELD.body, toValue(row.line));
      if (traceId !== undefined) record.bytes(FIELD.traceId, Uint8Array.fromHex(traceId));
      if (spanId !== undefined) record.bytes(FIELD.spanId, Uint8Array.fromHex(spanId));
      scope.message(FIELD.child, record);
    }
    const logs = new ProtoWriter().message(FIELD.resource, resource).message(FIELD.child, scope);
    request.message(FIELD.resourceLogs, logs);
  }
  yield request.take();
}

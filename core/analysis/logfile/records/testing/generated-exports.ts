/** Writes generated events in each export format and reads them back, for tests and the fuzzer. */
import { utf8 } from "../../../../lib/bytes/text.ts";
import { messageLevel } from "../../../../lib/log-format/message-level.ts";
import { BadRequest } from "../../../../model/errors.ts";
import { Random } from "../../../../sim/random.ts";
import { LineBounds, rowTexts } from "../../line-splitter.ts";
import { LineTimestamper } from "../../line-timestamper.ts";
import { LogReader } from "../../log-reader.ts";
import { joinEvents } from "../../multiline.ts";
import { isHeader, mergeFields } from "../record.ts";

export interface LogEvent {
  readonly ms: number;
  readonly status: number;
  readonly msg: string;
}

const PIECES = ["cart", " ", '"', "\\", "\n", ",", ";", "}{", "]", "결제", "😀", "\t", "#", '","'];

export function generateEvents(random: Random): LogEvent[] {
  return Array.from({ length: random.int(2, 12) }, (_, index) => ({
    ms: Date.UTC(2024, 4, 14, 9, 30 + index),
    status: random.pick([200, 502]),
    msg: `a${Array.from({ length: random.int(0, 6) }, () => random.pick(PIECES)).join("")}z`,
  }));
}

const iso = ({ ms }: LogEvent) => new Date(ms).toISOString();
const nanos = ({ ms }: LogEvent) => `${ms}000000`;
const levelOf = ({ status }: LogEvent) => (status >= 500 ? "error" : "info");
const fieldsOf = (event: LogEvent) => ({
  level: levelOf(event),
  status: event.status,
  msg: event.msg,
});
const timed = (event: LogEvent) => ({ time: iso(event), ...fieldsOf(event) });
const jsonOf = (event: LogEvent) => JSON.stringify(fieldsOf(event));
const logfmtOf = (event: LogEvent) =>
  `level=${levelOf(event)} status=${event.status} msg=${JSON.stringify(event.msg)}`;
const cloudWatch = (event: LogEvent) => ({ timestamp: event.ms, message: `${jsonOf(event)}\n` });
const cell = (text: string) => `"${text.replaceAll('"', '""')}"`;

type Writer = (events: readonly LogEvent[], random: Random) => string;

const document =
  (build: (events: readonly LogEvent[]) => unknown): Writer =>
  (events, random) =>
    JSON.stringify(build(events), undefined, random.pick([0, 2]));
const batches =
  (build: (events: readonly LogEvent[]) => unknown): Writer =>
  (events, random) =>
    [events.slice(0, 1), events.slice(1)]
      .map((batch) => document(build)(batch, random))
      .join(random.pick(["", "\n"]));
const lines =
  (print: (event: LogEvent, index: number) => string | object, ...header: string[]): Writer =>
  (events, random) => {
    const rows = events
      .map(print)
      .map((row) => (typeof row === "string" ? row : JSON.stringify(row)));
    return [...header, ...rows, ...random.pick([[], [""]])].join(random.pick(["\n", "\r\n"]));
  };

export const EXPORT_WRITERS: Readonly<Record<string, Writer>> = {
  array: document((events) => events.map(timed)),
  Firehose: (events) => events.map((event) => JSON.stringify(timed(event))).join(""),
  CloudWatch: document((events) => ({ events: events.map(cloudWatch), nextToken: "x" })),
  "CloudWatch subscription": batches((events) => ({
    logGroup: "g",
    logEvents: events.map(cloudWatch),
  })),
  "CloudWatch through jq": (events) =>
    events.map((event) => JSON.stringify(cloudWatch(event), undefined, 2)).join("\n"),
  "Logs Insights": document((events) => ({
    results: events.map((event) => [
      { field: "@timestamp", value: iso(event).replace("T", " ").slice(0, -1) },
      { field: "@message", value: jsonOf(event) },
    ]),
  })),
  Elasticsearch: document((events) => ({
    took: 1,
    hits: { hits: events.map((event) => ({ _id: "1", _source: timed(event) })) },
  })),
  "Google Cloud": document((events) =>
    events.map((event) => ({
      jsonPayload: fieldsOf(event),
      severity: "INFO",
      timestamp: iso(event),
    })),
  ),
  "Loki's API": document((events) => ({
    status: "success",
    data: {
      result: [
        { stream: { app: "a" }, values: events.map((event) => [nanos(event), logfmtOf(event)]) },
      ],
    },
  })),
  OTLP: batches((events) => {
    const logRecords = events.map((event) => ({
      timeUnixNano: nanos(event),
      severityNumber: event.status >= 500 ? 18 : 9,
      body: { kvlistValue: { values: [{ key: "msg", value: { stringValue: event.msg } }] } },
      attributes: [{ key: "status", value: { intValue: String(event.status) } }],
    }));
    return { resourceLogs: [{ resource: {}, scopeLogs: [{ scope: {} }, { logRecords }] }] };
  }),
  "Fluent Bit": lines((event) => ({ date: event.ms / 1000, log: logfmtOf(event) })),
  logcli: lines((event) => ({ labels: {}, line: jsonOf(event), timestamp: iso(event) })),
  Splunk: lines((event) => ({ result: { _raw: jsonOf(event), _time: iso(event) } })),
  Lambda: lines((event) => `${iso(event)}\t0f3a9c11\tINFO\t${jsonOf(event)}`),
  "Grafana's text": lines(
    (event) => `${event.ms}\t${iso(event)}\t${jsonOf(event)}`,
    'Common labels: {"a":"b"}',
    "",
  ),
  "CSV of lines": lines(
    (event) => `${event.ms},${cell(`${jsonOf(event)}\n`)}`,
    "timestamp,message",
  ),
  "CSV of fields": lines(
    (event) => [cell(event.msg), levelOf(event), event.status, iso(event)].join(";"),
    "sep=;",
    "msg;Level;status;Created At",
  ),
  "W3C access log": lines((event, index) => {
    const time = iso(event).replace("T", " ").slice(0, 19);
    // The columns change at every record.
    return index % 2 === 0
      ? `#Fields: date time sc-status\n${time} ${event.status}`
      : `#Fields: sc-status c-ip date time\n${event.status} ::1 ${time}`;
  }, "#Version: 1.0"),
  "ALB access log": lines(
    (event) =>
      `h2 ${iso(event)} app/a/1 1.1.1.1:1 - -1 -1 -1 ${event.status} - 1 2 "GET http://a/ HTTP/2.0" "a \\" b"`,
  ),
};

/** Reads a file that arrives in pieces of random size, after `firstReadBytes` at once. */
export async function readExport(
  text: string,
  random: Random,
  { firstReadBytes = 1 << 16, maxReadBytes = 40 } = {},
) {
  const bytes = utf8(text);
  const open = async () => {
    let offset = 0;
    const read = (into: Uint8Array) => {
      const size = Math.min(
        into.length,
        offset === 0 ? firstReadBytes : random.int(1, maxReadBytes),
      );
      const piece = bytes.subarray(offset, offset + size);
      into.set(piece);
      offset += piece.length;
      return piece.length;
    };
    return { read, close() {} };
  };
  const file = { name: "export", modifiedMs: Date.UTC(2025, 0), size: bytes.length, open };
  const reader = await LogReader.open(file, { zone: "Asia/Seoul", bufferBytes: 1 << 16 });
  const records: { line: string; ms: number; level: string; json: string }[] = [];
  const bounds = new LineBounds();
  for (let batch = await reader.next(); batch !== undefined; batch = await reader.next()) {
    // A worker thread continues from a copy of the state.
    const timestamper = new LineTimestamper(structuredClone(reader.timestamper.state));
    bounds.split(batch);
    if (reader.isMultiline) joinEvents(batch, bounds, timestamper);
    const times = new BigInt64Array(bounds.count);
    timestamper.fill(batch, bounds, times);
    const lineAt = rowTexts(batch, bounds);
    timestamper.labels.read(batch, bounds, ({ message }, row, record) => {
      const line = lineAt(row);
      if (reader.records !== undefined && isHeader(line, reader.records)) return;
      const ms = Number(times[row]! / 1_000_000n);
      records.push({
        line,
        ms,
        level: record?.level ?? messageLevel(message),
        json: record ? mergeFields(message, record) : message,
      });
    });
  }
  return { records, reader };
}

/** Returns an export with a few parts removed, repeated or replaced. */
export function generateDamagedExport(seed: number, index: number): string {
  const random = new Random(seed * 1_000_003 + index);
  let text = random.pick(Object.values(EXPORT_WRITERS))(generateEvents(random), random);
  for (let edits = random.int(1, 4); edits > 0; edits--) {
    const start = random.int(0, text.length + 1);
    const end = start + random.pick([0, 1, 5, 50]);
    const piece = random.pick([
      ...PIECES,
      "",
      "[",
      '{"a":',
      "null",
      ":",
      "\0",
      text.slice(start, end),
    ]);
    text = text.slice(0, start) + piece.repeat(random.pick([1, 1, 2, 3000])) + text.slice(end);
  }
  return random.chance(0.2) ? text.slice(0, random.int(0, text.length + 1)) : text;
}

export async function runExportFuzzCase(
  seed: number,
  index: number,
): Promise<{ kind: string; error?: unknown }> {
  try {
    await readExport(generateDamagedExport(seed, index), new Random(index), {
      maxReadBytes: 1 << 16,
    });
    return { kind: "read" };
  } catch (error) {
    return { kind: error instanceof BadRequest ? "rejected" : "crashed", error };
  }
}

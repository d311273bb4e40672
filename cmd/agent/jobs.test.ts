/**
 * Tests pipelines with their real dependencies, such as a GeoIP database, and with malformed lines.
 */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { withHarness } from "./testing/harness.ts";

const MAXMIND_TYPE = { oneByteNumber: 0xa1, string: 0x40, map: 0xe0 };

/** Encodes short strings, small maps and one-byte numbers in the MaxMind DB format. */
function encodeMaxMindValue(value: string | number | object): number[] {
  if (typeof value === "number") return [MAXMIND_TYPE.oneByteNumber, value];
  if (typeof value === "string") return [MAXMIND_TYPE.string + value.length, ...Buffer.from(value)];
  return [
    MAXMIND_TYPE.map + Object.keys(value).length,
    ...Object.entries(value).flat().flatMap(encodeMaxMindValue),
  ];
}

/** Builds a one-node search tree that maps the lower half of all addresses to the record. */
function buildGeoIpDatabase(record: object): Uint8Array {
  // A branch is a 24-bit number. The node count (1) means "no data", and 16 more is the first record.
  const branchToRecord = [0, 0, 17];
  const emptyBranch = [0, 0, 1];
  const separator = new Uint8Array(16);
  const tree = [...branchToRecord, ...emptyBranch, ...separator];
  const metadata = encodeMaxMindValue({
    node_count: 1,
    record_size: 24,
    ip_version: 4,
    build_epoch: 1,
  });
  return Uint8Array.from([
    ...tree,
    ...encodeMaxMindValue(record),
    ...Buffer.from("\xab\xcd\xefMaxMind.com", "latin1"),
    ...metadata,
  ]);
}

test("the geoip stage adds labels for addresses found in its database", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines, server }) => {
    writeFileSync(
      `${folder}/db`,
      buildGeoIpDatabase({ city: { names: { en: "Oslo" } }, postal: { code: "0150" } }),
    );
    writeFileSync(logPath, "10.1.2.3\n203.0.113.1\nunknown\n");
    const scrape = `pipeline_stages:
  - regex: {expression: "(?P<ip>.*)"}
  - geoip: {db: ${folder}/db, db_type: city, source: ip}`;
    await withAgent(() => expectLines("10.1.2.3", "203.0.113.1", "unknown"), { scrape });
    assert.deepEqual(server.received('geoip_city_name="Oslo", geoip_postal_code="0150"'), [
      "10.1.2.3",
    ]);
  }));

test("malformed lines pass through a pipeline unchanged", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    const deeplyNested = `{"a":${"[".repeat(100_000)}${"]".repeat(100_000)}}`;
    const lines = [
      deeplyNested,
      '{"a":5}',
      `{"a":"${"9".repeat(400)}"}`,
      '{"a":"\\ud800"}',
      'a="open',
      "null",
      "last",
    ];
    writeFileSync(logPath, `${lines.join("\n")}\n`);
    const scrape = `pipeline_stages:
  - json: {expressions: {a: , size: "length(a)"}}
  - logfmt: {mapping: {a: }}
  - timestamp: {source: a, format: UnixNs}
  - template: {source: b, template: "{{ div 1 .size }}{{ fromJson .Entry | toJson }}"}
  - metrics: {a: {type: histogram, config: {buckets: [1]}}}
  - match: {selector: '{job="t"} | json | a > 1', stages: [structured_metadata: {a: }]}`;
    await withAgent(() => expectLines(...lines), { scrape });
  }));

test("the docker stage joins partial lines per stream, unless disabled", () =>
  withHarness(async ({ logPath, runAgentOnce, server }) => {
    const partialLines = [
      { log: "a".repeat(16_384), stream: "stdout" },
      { log: "x\n", stream: "stderr" },
      { log: "end\n", stream: "stdout" },
    ];
    for (const settings of ["{}", "{join_partial_lines: false}"]) {
      for (const part of partialLines) appendFileSync(logPath, `${JSON.stringify(part)}\n`);
      await runAgentOnce({ scrape: `pipeline_stages: [docker: ${settings}]` });
    }
    assert.deepEqual(
      server.received("stdout").map(({ length }) => length),
      // The first run joins the long line with "end\n". The second sends them separately.
      [16_384 + 4, 16_384, 4],
    );
  }));

test("the replace stage extracts its first match, drop reads 1kb as 1,024 bytes, and timestamp ignores a value that overflows 64 bits", () =>
  withHarness(async ({ logPath, runAgentOnce, expectLines, server }) => {
    const kept = ["1700000000000000000 id=a id=b", "9223372036854775808", "x".repeat(1024)];
    writeFileSync(logPath, [...kept, "x".repeat(1025)].join("\n"));
    const scrape = `pipeline_stages:
  - drop: {longer_than: 1kb}
  - replace: {expression: "id=(?P<id>.)", replace: "{{ .Value }}"}
  - structured_metadata: {id: }
  - regex: {expression: "^(?P<time>[0-9]+)"}
  - timestamp: {source: time, format: UnixNs}`;
    await runAgentOnce({ scrape });
    await expectLines(...kept);
    assert.deepEqual(server.lines[0]!.metadata, ["id", "a"]);
    // A line whose time cannot be parsed gets the previous line's time plus one nanosecond.
    assert.equal(server.lines[1]!.time, 1700000000000000001n);
  }));

test("the error for an invalid JMESPath expression names the job", () =>
  withHarness(({ runAgentOnce }) =>
    assert.rejects(
      runAgentOnce({ scrape: "pipeline_stages: [json: {expressions: {a: thumbs-up}}]" }),
      /write '"thumbs-up"' \(job t\)/,
    ),
  ));

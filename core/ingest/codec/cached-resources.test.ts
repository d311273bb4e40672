/** Compares pushes whose resources are in the cache with the same pushes on an empty cache. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { OtlpConfig } from "../../model/limits.ts";
import { Random } from "../../sim/random.ts";
import { LabelCache, sharedLabelCache } from "./label-cache.ts";
import { decodeOtlpJsonInSteps } from "./otlp-json.ts";
import { decodeOtlpProtoInSteps } from "./otlp-proto.ts";
import { compileOtlpRules } from "./otlp-rules.ts";
import { OtlpStreamsBuilder } from "./otlp-streams.ts";

type Attributes = [name: string, value: string][];
type Logs = { attributes: Attributes; scope: string; records: { time: number; zone: string }[] };

const NAMES = ["service.name", "k8s.pod.name", "app", "zone"];
const VALUES = ["a", "b", "", "é", 'x"}', "\\", "{"];
const asLabel = (...attributes: string[]) => [{ action: "index_label", attributes, regex: "" }];
const CONFIGS = [
  DEFAULT_LIMITS.otlp,
  { ...DEFAULT_LIMITS.otlp, resource: asLabel("app"), log: asLabel("zone") },
] as OtlpConfig[];
const SERVICE_LABELS = [[], ["app"]];

function generateLogs(random: Random): Logs[] {
  let time = 0;
  return Array.from({ length: random.int(1, 6) }, () => ({
    attributes: Array.from({ length: random.int(0, 3) }, () => [
      random.pick(NAMES),
      random.pick(VALUES),
    ]),
    scope: random.pick(["", "s"]),
    records: Array.from({ length: random.int(0, 4) }, () => ({
      time: ++time,
      zone: random.pick(["", "", "a", "b"]),
    })),
  }));
}

function encodeProto(logs: readonly Logs[]): Uint8Array {
  const pair = (name: string, value: string) =>
    new ProtoWriter().string(1, name).message(2, new ProtoWriter().string(1, value));
  const request = new ProtoWriter();
  for (const { attributes, scope, records } of logs) {
    const resource = new ProtoWriter();
    for (const [name, value] of attributes) resource.message(1, pair(name, value));
    const scoped = new ProtoWriter().message(1, new ProtoWriter().string(1, scope));
    for (const { time, zone } of records) {
      const body = new ProtoWriter().string(1, `line ${time}`);
      const record = new ProtoWriter().fixed64(1, BigInt(time)).message(5, body);
      scoped.message(2, record.message(6, pair("zone", zone)));
    }
    request.message(1, new ProtoWriter().message(1, resource).message(2, scoped));
  }
  return request.take();
}

function encodeJson(logs: readonly Logs[]): Uint8Array {
  const pair = ([key, stringValue]: [string, string]) => ({ key, value: { stringValue } });
  const resourceLogs = logs.map(({ attributes, scope, records }) => {
    const logRecords = records.map(({ time, zone }) => ({
      timeUnixNano: time,
      body: { stringValue: `line ${time}` },
      attributes: [pair(["zone", zone])],
    }));
    const resource = { attributes: attributes.map(pair) };
    return { resource, scopeLogs: [{ scope: { name: scope }, logRecords }] };
  });
  return utf8(JSON.stringify({ resourceLogs }, undefined, logs.length % 2));
}

function decodeOtlp(isJson: boolean, body: Uint8Array, config: OtlpConfig, names: string[]) {
  const builder = new OtlpStreamsBuilder(compileOtlpRules(config), 7n);
  runStepsSync((isJson ? decodeOtlpJsonInSteps : decodeOtlpProtoInSteps)(body.slice(), builder));
  return builder.take(names).map((stream) => [stream.labelText, toRowTuples(stream)] as const);
}

function emptyCache(): void {
  sharedLabelCache.evictUnused();
  sharedLabelCache.evictUnused();
}

/** Runs each case on an empty cache, and then all of them on one cache. Some have a damaged byte. */
async function compare(generate: (random: Random) => [Uint8Array, (body: Uint8Array) => unknown]) {
  const cases = Array.from({ length: 1500 }, (_, seed) => {
    const random = new Random(seed + 1);
    const [body, decode] = generate(random);
    if (random.chance(0.3))
      body[random.int(0, body.length)] = random.pick([...utf8('{}"\\ a'), 255]);
    return () => Promise.try(decode, body).catch(({ message }) => message);
  });
  const expected: unknown[] = [];
  for (const run of cases) {
    emptyCache();
    expected.push(await run());
  }
  for (const [index, run] of cases.entries())
    assert.deepEqual(await run(), expected[index], `seed ${index + 1}`);
}

test("cached resources give the same streams, under each tenant's own rules", () =>
  compare((random) => {
    const isJson = random.chance(0.5);
    const body = (isJson ? encodeJson : encodeProto)(generateLogs(random));
    const [config, names] = [random.pick(CONFIGS), random.pick(SERVICE_LABELS)];
    return [body, (bytes) => decodeOtlp(isJson, bytes, config, names)];
  }));

test("records of alternating streams end up in their own stream, in order", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const logs = generateLogs(new Random(seed));
    const decode = (some: Logs[]) => decodeOtlp(false, encodeProto(some), CONFIGS[1]!, []);
    const flatten = (streams: ReturnType<typeof decode>) =>
      streams.flatMap(([labels, rows]) => rows.map((row) => ({ labels, row })));
    const together = decode(logs);
    const alone = logs.flatMap((item) =>
      item.records.flatMap((record) => flatten(decode([{ ...item, records: [record] }]))),
    );
    const byTime = flatten(together).sort((a, b) => Number(a.row[0] - b.row[0]));
    assert.deepEqual(byTime, alone, `seed ${seed}`);
    for (const [, rows] of together)
      assert.ok(rows.every(([time], row) => row === 0 || rows[row - 1]![0] < time));
  }
});

test("a cached resource counts toward the limit on the attributes of a push", () => {
  const resource = new ProtoWriter();
  for (let index = 0; index < 20_000; index++) resource.message(1, new ProtoWriter());
  const logs = new ProtoWriter().message(1, resource);
  const request = new ProtoWriter();
  for (let index = 0; index < 210; index++) request.message(1, logs);
  assert.throws(() => decodeOtlp(false, request.take(), CONFIGS[0]!, []), /attributes and values/);
});

test("resources count against the cache's memory, and leave it before label sets do", () => {
  const holder = new MemoryBudget().holder("label_cache");
  const cache = new LabelCache(10_000);
  cache.reserveFrom(holder);
  const labels = cache.get('{a="b"}');
  for (let index = 0; index < 100; index++)
    cache.addResource(`${index >> 1}`, { format: "otlp protobuf", bytes: 1000, wasUsed: true });
  assert.ok(holder.usedBytes > 5000 && holder.usedBytes <= 10_000);
  assert.equal(cache.get('{a="b"}'), labels);
  assert.equal(cache.findResource("otlp protobuf", "0"), undefined);
  assert.equal(cache.findResource("otlp json", "49"), undefined);
  assert.ok(cache.findResource("otlp protobuf", "49"));
  cache.evictUnused();
  cache.evictUnused();
  assert.equal(holder.usedBytes, 0);
});

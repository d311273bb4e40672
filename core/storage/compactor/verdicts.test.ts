/** Tests each condition under which a marked chunk is deleted, on both sides of its boundary. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { encodeObject, openObject } from "../chunk/object.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { overrideStore } from "../store/objects/override.ts";
import { Evidence } from "./evidence.ts";
import { MARKS_PREFIX } from "./keys.ts";
import { Marker, type MarkReason, REPLACED } from "./marks.ts";
import { createSweepOptions, type PassOptions, runRetention } from "./pass.ts";
import { dueChunks, sweep } from "./sweep.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 10 * DAY_MS;
/** The marked chunk has the lines a, b and c at T, T + 10 and T + 20. */
const T = DAY_0 + HOUR_MS;
const labels = createLabels({ app: "a" });
const tenant = literalTenant("t");
const EXPIRED: MarkReason = { kind: "expired", labels };

function request(filter: string, fields: Partial<DeleteRequest> = {}): DeleteRequest {
  const query = `{app="a"} ${filter}`;
  return {
    tenant,
    id: "1",
    part: 0,
    query,
    startMs: 0,
    endMs: NOW,
    createdMs: 0,
    status: "received",
    ...fields,
  };
}

function processed(filter: string, processedMs: number): DeleteRequest {
  const receipt = {
    processedMs,
    linesMatched: 0,
    linesRemoved: 0,
    chunksRemoved: 0,
    chunksRewritten: 0,
  };
  return request(filter, { status: "processed", receipt });
}

function deleted(...requests: DeleteRequest[]): MarkReason {
  return { kind: "deleted", labels, requests };
}

interface Situation {
  readonly reason?: MarkReason;
  /** The lines of each indexed chunk, by position. A space is no line. */
  readonly indexed?: readonly string[];
  readonly cutoffMs?: number;
  readonly sizeBytes?: number;
  readonly applied?: readonly DeleteRequest[];
  readonly otherMark?: readonly [MarkReason, number];
  readonly indexPrefix?: string;
  readonly hasSecondIndex?: boolean;
}

async function setUp(situation: Situation = {}) {
  const {
    reason = REPLACED,
    indexed = [],
    cutoffMs = NOW,
    sizeBytes = 0,
    applied = [],
    otherMark,
    indexPrefix,
  } = situation;
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: NOW - cutoffMs,
  });
  const store = (text: string) => {
    const lines = [...text].flatMap((line, index) =>
      line === " " ? [] : { timeMs: T + 10 * index, line },
    );
    return env.storeChunks([{ tenant, labels: { app: "a" }, lines }]);
  };
  await store("abc");
  const { name, key } = (await env.indexedChunks())[0]!;
  await env.objects.delete((await listKeys(env.objects, "index/"))[0]!);
  for (const text of indexed) await store(text);
  if (situation.hasSecondIndex)
    await env.objects.put("tsdb/index_19658/1-a.tsdb.gz", new Uint8Array());
  const toOptions = (pass: PassOptions) => ({
    ...createSweepOptions(pass.locations[0]!, pass),
    appliedDeletes: async () => applied,
  });
  const options = toOptions(env.passOptions({ sizeBytes }));
  const marker = new Marker({
    ...options,
    store: env.objects,
    ...(indexPrefix && { prefix: indexPrefix }),
  });
  if (otherMark) await marker.mark([{ ...name, checksum: 1, reason: otherMark[0] }], otherMark[1]);
  const mark = { ...name, reason, markedMs: NOW, indexPrefix };
  const judge = async (objects = options.objects) => {
    const evidence = new Evidence(toOptions(env.passOptions({ sizeBytes }, { store: objects })));
    for await (const [judgement] of evidence.judge([mark])) return judgement!.verdict.kind;
    return assert.fail("no verdict");
  };
  return { env, options, marker, mark, key, judge };
}

const OVERSIZE = [{ ...EXPIRED, size: { limitBytes: 100, cutoffMs: T + 21 } }, NOW] as const;
const UNKNOWN = { kind: "unknown" } as const;
const LOKI = { kind: "loki" } as const;

const SITUATIONS: Record<string, Record<string, Situation>> = {
  indexed: {
    "it has expired, but is in the index": { reason: EXPIRED, cutoffMs: T + 21, indexed: ["abc"] },
  },
  foreign: {
    "another index marked it": { indexed: ["abcd"], indexPrefix: "tsdb/", hasSecondIndex: true },
  },
  needed: {
    "nothing else has its lines": {},
    "its replacements lack a line": { indexed: ["a", "  c"] },
    "its replacement has another text": { indexed: ["aXc"] },
    "its replacement has other timestamps": { indexed: [" abc"] },
    "only its first lines have expired": { cutoffMs: T + 15 },
    "its last line is at the cutoff": { reason: EXPIRED, cutoffMs: T + 20 },
    "its request ends before its last line": { reason: deleted(request("", { endMs: T + 19 })) },
    "its request begins after its first line": { reason: deleted(request("", { startMs: T + 1 })) },
    "its request selects only some lines": { reason: deleted(request('!= "c"')) },
    "the request is another tenant's": { applied: [request("", { tenant: literalTenant("u") })] },
    "the request was processed before the mark": { applied: [processed("", NOW - 1)] },
    "a request other than its own was processed before": {
      reason: deleted(request('|= "a"', { id: "2" })),
      applied: [processed("", 1)],
    },
    "a run applied the request before the mark": { otherMark: [deleted(request("")), NOW - 1] },
    "a later mark names an old request": { otherMark: [deleted(processed("", 1)), NOW] },
    "retention_size was raised": { otherMark: OVERSIZE, sizeBytes: 101 },
    "retention_size was removed": { otherMark: OVERSIZE },
    "it has expired, but may be another index's": {
      reason: UNKNOWN,
      cutoffMs: T + 21,
      hasSecondIndex: true,
    },
    "Loki deleted only some of its lines": { reason: LOKI, applied: [processed('|= "a"', 1)] },
  },
  obsolete: {
    "two chunks have its lines": { indexed: ["ab", "  c"], indexPrefix: "index/" },
    "the index that marked it is gone": { indexed: ["abcd"], indexPrefix: "tsdb/" },
    "its last line has just expired": { reason: EXPIRED, cutoffMs: T + 21 },
    "it has expired beside another index": { cutoffMs: T + 21, hasSecondIndex: true },
    "it has expired, and its mark has no reason": { reason: UNKNOWN, cutoffMs: T + 21 },
    "each line is expired, deleted or elsewhere": {
      cutoffMs: T + 1,
      applied: [request('|= "b"')],
      indexed: ["  c"],
    },
    "its request covers it exactly": {
      reason: deleted(request("", { startMs: T, endMs: T + 20 })),
    },
    "its request covers what the replacement lacks": {
      reason: deleted(request('|= "b"')),
      indexed: ["a c"],
    },
    "the request was processed since the mark": { applied: [processed("", NOW)] },
    "a processed request covers it, and its mark has no reason": {
      reason: UNKNOWN,
      applied: [processed("", 1)],
    },
    "an unfinished run covers it": { otherMark: [deleted(request("")), NOW] },
    "retention_size still applies": { otherMark: OVERSIZE, sizeBytes: 100 },
    "Loki marked it": { reason: LOKI },
    "Loki marked it, and no request matches a line": {
      reason: LOKI,
      applied: [processed('|= "x"', 1)],
    },
  },
};

for (const [verdict, situations] of Object.entries(SITUATIONS)) {
  for (const [title, situation] of Object.entries(situations)) {
    test(`a marked chunk is ${verdict} if ${title}`, async () => {
      const { env, options, marker, mark, key, judge } = await setUp(situation);
      assert.equal(await judge(), verdict);
      await marker.mark([mark]);
      let isDue = false;
      for await (const { checksum } of dueChunks(options)) isDue ||= checksum === mark.checksum;
      const { left } = await sweep(options);
      const isGone = !(await env.chunkKeys()).includes(key);
      assert.deepEqual([isDue, isGone], [verdict === "obsolete", verdict === "obsolete"]);
      assert.equal(left, verdict === "needed" || verdict === "foreign" ? 1 : 0);
    });
  }
}

test("a replacement that only a cache still has is no evidence", async () => {
  const { env, judge } = await setUp({ indexed: ["abcd"] });
  const { key } = (await env.indexedChunks())[0]!;
  const cached = await env.objects.get(key);
  await env.objects.delete(key);
  const store = overrideStore(env.objects, {
    get: async (name, options) =>
      name === key && !options?.range ? cached : await env.objects.get(name, options),
  });
  assert.equal(await judge(store), "needed");
});

test("the same lines in another stream with the same fingerprint are no evidence", async () => {
  const { env, mark, key, judge } = await setUp();
  const stream = { tenant, labels: createLabels({ app: "b" }), fingerprint: mark.fingerprint };
  const object = encodeObject({ ...openObject((await env.objects.get(key))!), ...stream });
  const bucket = env.openBucket("other");
  await bucket.put({
    ...stream,
    object,
    ref: { ...mark, checksum: crc32c(object), kb: 0, entries: 3 },
  });
  await bucket.uploadIndex();
  assert.equal(await judge(), "needed");
});

test("a line with other metadata is no evidence", async () => {
  const { env, judge } = await setUp({ indexed: [" bc"] });
  await env.storeChunks([
    { tenant, labels: { app: "a" }, lines: [{ timeMs: T, line: "a", metadata: labels }] },
  ]);
  assert.equal(await judge(), "needed");
});

test("an expired chunk and its mark stay while an index file that may name it is unreadable", async () => {
  const { env, options, marker, mark, key } = await setUp({ reason: EXPIRED, cutoffMs: T + 21 });
  await env.objects.put("index/index_19658/1-a.tsdb.gz", new Uint8Array(9));
  await marker.mark([mark]);
  assert.equal((await sweep(options)).left, 1);
  assert.deepEqual(await env.chunkKeys(), [key]);
});

test("one listing without the table does not make a chunk unindexed", async () => {
  const { env, judge } = await setUp({ reason: EXPIRED, cutoffMs: T + 21, indexed: ["abc"] });
  let listings = 0;
  const folders = async (prefix: string) =>
    listings++ === 0 ? { folders: [], objects: [] } : await env.objects.folders(prefix);
  assert.equal(await judge(overrideStore(env.objects, { folders })), "indexed");
});

test("the delay counts from a chunk's latest mark, which must be readable", async () => {
  const { env, options, marker, mark, key } = await setUp({ indexed: ["abcd"] });
  const delayed = { ...options, delayMs: HOUR_MS };
  await marker.mark([mark], NOW - 2 * HOUR_MS);
  await marker.mark([mark], NOW - HOUR_MS + 1);
  env.objects.faults.add({ op: "get", path: (await listKeys(env.objects, MARKS_PREFIX))[1]! });
  await assert.rejects(sweep(delayed));
  env.objects.faults.clear();
  assert.equal((await dueChunks(delayed).next()).done, true);
  await sweep(delayed);
  assert.ok((await env.chunkKeys()).includes(key));
  await env.clock.advance(1);
  assert.equal((await sweep(delayed)).chunksDeleted, 1);
});

test("a mark file that cannot be read is kept", async () => {
  const { env, options, marker, mark } = await setUp();
  await marker.mark([mark]);
  env.objects.faults.add({ op: "get", path: (await listKeys(env.objects, MARKS_PREFIX))[0]! });
  const { left, failures } = await sweep(options);
  assert.deepEqual([left, failures.length], [1, 1]);
});

test("a chunk that one of its tables lacks keeps its mark until it is restored", async () => {
  const { env, options, marker } = await setUp();
  const lines = [DAY_0 - 1, T].map((timeMs) => ({ timeMs, line: "night" }));
  await env.storeChunks([{ tenant, labels: { app: "a" }, lines }]);
  await env.objects.delete((await listKeys(env.objects, "index/"))[0]!);
  await marker.mark([{ ...(await env.indexedChunks())[0]!.name, reason: EXPIRED }]);
  assert.equal(
    (await sweep(options, { restore: () => Promise.reject(new Error("down")) })).left,
    1,
  );
});

for (const range of [{ endMs: T + 19 }, { startMs: T + 1 }]) {
  test(`a request with ${JSON.stringify(range)} leaves the rest of a chunk indexed`, async () => {
    const { env } = await setUp({ indexed: ["abc"] });
    await env.requests.add([request("", range)]);
    await runRetention(env.passOptions());
    assert.equal((await env.indexedLines()).length, 1);
  });
}

/** Lines on their way from the ingester to the store are found by another process at every moment, each once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { Flusher } from "../../ingest/ingester/flush.ts";
import { portableSearch } from "../../lib/bytes/search.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Select } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SCHEMA_V13, TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { withNamedChunks } from "../../storage/store/chunks/named-chunks.ts";
import { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { Querier } from "../engine/service.ts";
import { KnownStreams } from "./known-streams.ts";

const START = 1_700_000_000_000_000_000n;
const SECOND = 1_000_000_000n;
const LINES = 40;

/**
 * Ingesters and a querier over one store; memory lets go of stored lines after `indexSeenMs`. `within` has the querier in
 * the process of the first ingester.
 */
async function given(indexSeenMs: number, { within = false } = {}) {
  const objects = new MemoryObjectStore();
  const all: Buckets[] = [];
  const cluster = new TestIngesters(3, {
    now: START + 60n * SECOND,
    settings: { indexSeenMs, indexUploadPeriodMs: 1e9 },
    stored: (clock) => {
      all.push(bucketsOf(`ingester-${all.length}`, clock));
      return new UploadedChunks(all.at(-1)!, { clock, schema: SCHEMA_V13 });
    },
  });
  const { clock, source, limits } = cluster;
  function bucketsOf(uploader: string, clock: Clock): Buckets {
    const place = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const parts = { schema: SCHEMA_V13, limits: { of: () => DEFAULT_LIMITS } };
    return new Buckets([
      new Bucket({ ...parts, ...place, codecs: portableCodecs, clock, journal: NOOP_LOGGER }),
    ]);
  }
  const known = new KnownStreams();
  const push = async (number: number) => {
    const entries = [{ timestamp: START + BigInt(number) * SECOND, line: `line ${number}` }];
    const stream = { labels: `{app="x", pod="${number % 3}"}`, entries };
    const [raw] = decodeProto(PUSHER.push.request.encode({ streams: [stream] }));
    const { labels } = known.named(raw!.labelText);
    const streams = [{ labels, labelText: raw!.labelText, rows: raw!.rows }];
    for (const { ingester } of cluster.members) await ingester.push(SINGLE_TENANT, streams);
  };
  const buckets = within ? all[0]! : bucketsOf("querier", clock);
  const names = (select: Select) => source.chunkNames(select);
  const store = withNamedChunks({ buckets, index: buckets.source, names });
  const querier = new Querier({
    sources: [source, store],
    limits: { of: () => limits },
    clock,
    search: portableSearch,
  });
  const found = async () => {
    const range = { kind: "range", start: START, end: START + 3600n * SECOND } as const;
    const request = { ...range, stepMs: 60_000, interval: 0n, query: '{app="x"}', limit: 1000 };
    const prepared = querier.prepare([SINGLE_TENANT], { ...request, direction: "forward" });
    const { result, warnings } = await prepared.run(new AbortController().signal);
    assert.deepEqual(warnings, []);
    assert.equal(result.kind, "streams");
    return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
  };
  const counted = async () => {
    const matchers = [{ name: "app", op: "=", value: "x" } as const];
    const request = { matchers, start: START, end: START + 3600n * SECOND };
    return await querier.indexStats([SINGLE_TENANT], request, new AbortController().signal);
  };
  const flushers = cluster.members.map(({ ingester, stored }) => new Flusher(ingester, stored!));
  const each = async (step: (flusher: Flusher) => Promise<unknown>) => {
    for (const flusher of flushers) await step(flusher);
  };
  // The querier knows the folder of the index, and what was in it.
  await push(0);
  await clock.advance(31 * 60_000);
  await each((flusher) => flusher.sweep({ force: true }));
  await clock.advance(31 * 60_000);
  for (let number = 1; number < LINES; number++) await push(number);
  return { clock, found, counted, all: each, members: cluster.members };
}

for (const [what, indexSeenMs] of [
  ["ours, which keep lines until others see the index", 130_000],
  ["Loki's, which do not", 0],
] as const) {
  test(`no line is away while ingesters store it: ${what}`, async () => {
    const { clock, found, all, members } = await given(indexSeenMs);
    assert.equal(await found(), LINES, "in memory");
    await clock.advance(31 * 60_000);
    await all((flusher) => flusher.sweep());
    assert.equal(await found(), LINES, "stored, no index yet");
    await all((flusher) => flusher.uploadIndex());
    assert.equal(await found(), LINES, "the index is there, the querier's listing is old");
    await all((flusher) => flusher.sweep());
    assert.equal(await found(), LINES, "memory has let go of them, or not");
    for (let seconds = 20; seconds < 1500; seconds += 20) {
      await clock.advance(20_000);
      await all((flusher) => flusher.sweep());
      assert.equal(await found(), LINES, `${seconds} s later`);
    }
    for (const { ingester } of members) {
      assert.equal(ingester.find(SINGLE_TENANT)?.index.size, 0, "memory is empty in the end");
    }
  });
}

for (const within of [false, true]) {
  test(`sizes count a line once on its way to the store${within ? ", also in one process" : ""}`, async () => {
    const { clock, counted, all } = await given(130_000, { within });
    const isWhole = async (when: string) => assert.equal((await counted()).entries, LINES, when);
    await isWhole("in memory");
    await clock.advance(31 * 60_000);
    await all((flusher) => flusher.sweep());
    await isWhole("stored, no index yet");
    await all((flusher) => flusher.uploadIndex());
    for (let seconds = 0; seconds < 200; seconds += 20) {
      await clock.advance(20_000);
      await isWhole(`${seconds} s after the upload`);
      await all((flusher) => flusher.sweep());
    }
  });
}

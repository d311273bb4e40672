/**
 * Replays 120 pushes with duplicates, out-of-order entries and metadata (fixtures/push/entries),
 * and expects the entries that Loki 3.7.6 keeps. Loki also drops the repeats within one push, which
 * lokits keeps, so the replay leaves those out.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  InMemoryServer,
  type InMemoryServerOptions,
} from "../../../fixtures/http/in-memory-server.ts";
import { pushStream } from "../../../fixtures/push/rows.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { encodePush } from "../../ingest/codec/encode-proto.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";

interface Entry {
  readonly time: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly line: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

interface Recorded {
  readonly pushes: readonly { readonly body: unknown; readonly status: number }[];
  readonly entries: readonly Entry[];
}

const RECORDED_RUNS = ["push-1", "push-2"].map((name): Recorded => {
  const url = new URL(`../../../fixtures/push/entries/${name}.json`, import.meta.url);
  const { pushes, entries } = JSON.parse(readFileSync(url, "utf8"));
  for (const { body } of pushes) {
    const seen = new Set<string>();
    for (const stream of body.streams) {
      stream.values = stream.values.filter(([time, line, metadata]: [string, string, never]) => {
        const key = entryKey({ time, labels: stream.stream, line, metadata });
        return !seen.has(key) && seen.add(key);
      });
    }
  }
  return { pushes, entries };
});

async function setup(options: InMemoryServerOptions = {}): Promise<InMemoryServer> {
  const limits = { rejectOldSamples: false, maxEntriesLimitPerQuery: 0, ...options.limits };
  return await new InMemoryServer({ ...options, limits }).start();
}

async function replayPush(
  server: InMemoryServer,
  { body, status }: Recorded["pushes"][number],
): Promise<void> {
  const headers = { "Content-Type": "application/json" };
  const init = { method: "POST", headers, body: JSON.stringify(body) };
  const response = await server.request("/loki/api/v1/push", init);
  assert.equal(response.status, status, await response.text());
}

/** Queries all entries and returns them as sorted, comparable strings. */
async function queryEntries(server: InMemoryServer, direction: string): Promise<string[]> {
  // All entries of these tests have a `run` label and lie within these 1000 seconds.
  const params = {
    query: '{run=~".+"}',
    limit: "100000",
    direction,
    start: "1698462000000000000",
    end: "1698463000000000000",
  };
  const headers = { "X-Loki-Response-Encoding-Flags": "categorize-labels" };
  const { data } = await (await server.get("query_range", params, headers)).json();
  const streams: { stream: Entry["labels"]; values: [string, string, Categories][] }[] =
    data.result;
  return streams
    .flatMap(({ stream: labels, values }) =>
      values.map(([time, line, { structuredMetadata: metadata = {} }]) =>
        entryKey({ time, labels, line, metadata }),
      ),
    )
    .sort();
}

interface Categories {
  readonly structuredMetadata?: Readonly<Record<string, string>>;
}

function entryKey({ time, labels, line, metadata = {} }: Entry): string {
  const sorted = (record: object) => Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([time, sorted(labels), line, sorted(metadata)]);
}

async function assertStoredEntries(
  server: InMemoryServer,
  { entries }: Pick<Recorded, "entries">,
  stage: string,
): Promise<void> {
  const expected = entries.map(entryKey).sort();
  for (const direction of ["forward", "backward"]) {
    assert.deepEqual(await queryEntries(server, direction), expected, `${stage}, ${direction}`);
  }
  assert.equal(await countEntries(server), expected.length, `${stage}, counted`);
}

async function countEntries(server: InMemoryServer, selector = '{run=~".+"}'): Promise<number> {
  const query = `sum(count_over_time(${selector}[1000s]))`;
  const reply = await server.get("query", { query, time: "1698462999" });
  const { data } = (await reply.json()) as { data: { result: { value: [number, string] }[] } };
  return Number(data.result[0]?.value[1] ?? 0);
}

/** Long enough for a WAL checkpoint, but too short for a flush. */
const CHECKPOINT_MS = 2 * DEFAULT_INGESTER.wal.checkpointDurationMs;

/** Chunk size settings that put the entries into one block, many blocks or many chunks. */
const CHUNK_LAYOUTS = {
  "one block": { chunkBlockSize: 1 << 18, chunkTargetSize: 1 << 20 },
  "many blocks": { chunkBlockSize: 60, chunkTargetSize: 1 << 20 },
  "many chunks": { chunkBlockSize: 60, chunkTargetSize: 150 },
};

for (const [sizes, ingester] of Object.entries(CHUNK_LAYOUTS)) {
  for (const [index, run] of RECORDED_RUNS.entries()) {
    test(`run ${index + 1}, ${sizes}: the entries match Loki's in memory, after a restart and after a flush`, async () => {
      const server = await setup({ ingester });
      for (const push of run.pushes) await replayPush(server, push);
      await assertStoredEntries(server, run, "in memory");
      await server.restart();
      await assertStoredEntries(server, run, "after a restart");
      await server.clock.advance(CHECKPOINT_MS);
      await server.restart();
      await assertStoredEntries(server, run, "after a restart from a checkpoint");
      // Agents resend unacknowledged pushes.
      for (const push of run.pushes) await replayPush(server, push);
      await assertStoredEntries(server, run, "sent twice");
      await server.flush();
      await assertStoredEntries(server, run, "after a flush");
    });

    test(`run ${index + 1}, ${sizes}: the entries match Loki's when spread over memory and store`, async () => {
      const server = await setup({ ingester });
      for (const [pushIndex, push] of run.pushes.entries()) {
        // The periods 7, 11 and 5 are coprime, so flushes, restarts and resends occur in varying
        // orders.
        if (pushIndex % 7 === 6) await server.flush();
        if (pushIndex % 11 === 10) await server.restart();
        await replayPush(server, push);
        // Resend entries that may have been flushed already.
        if (pushIndex % 5 === 4) await replayPush(server, run.pushes[pushIndex - 3]!);
      }
      await assertStoredEntries(server, run, "in store and memory");
    });
  }
}

/**
 * Generates a push, a flush or a restart. Entries are drawn from very few values, so that
 * duplicates and near-duplicates are common.
 */
const stepArbitrary = fc.oneof(
  { weight: 6, arbitrary: fc.array(entryArbitrary(), { minLength: 1, maxLength: 8 }) },
  { weight: 1, arbitrary: fc.constant("flush" as const) },
  { weight: 1, arbitrary: fc.constant("restart" as const) },
);

function entryArbitrary() {
  const pair = fc.tuple(fc.constantFrom("pid", "host"), fc.constantFrom("1", "2"));
  return fc.record({
    second: fc.integer({ min: 0, max: 3 }),
    line: fc.constantFrom("started", "stopped"),
    pairs: fc.uniqueArray(pair, { selector: ([name]) => name, maxLength: 2 }),
  });
}

/** The plain rule: each entry takes the first time at which it is unique and stays in order. */
function moveRepeats(entries: readonly Entry[]): Entry[] {
  const taken = new Set<string>();
  const lastTimes = new Map<string, bigint>();
  const sorted = [...entries].sort((a, b) => Number(BigInt(a.time) - BigInt(b.time)));
  return sorted.map((entry) => {
    const stream = JSON.stringify(entry.labels);
    const lastTime = lastTimes.get(stream) ?? 0n;
    let time = BigInt(entry.time) > lastTime ? BigInt(entry.time) : lastTime;
    while (taken.has(entryKey({ ...entry, time: `${time}` }))) time++;
    lastTimes.set(stream, time);
    taken.add(entryKey({ ...entry, time: `${time}` }));
    return { ...entry, time: `${time}` };
  });
}

test("all equal lines of a push are kept in order, and resending it adds none", async () => {
  // The low half of the first timestamp is 2^32 - 2, so moved lines carry into the high half.
  const base = (1698462001_000000000n | 0xffffffffn) - 1n;
  const entries = fc
    .record({ lines: fc.constantFrom(2, 400), times: fc.constantFrom(0, 3, 500) })
    .chain(({ lines, times }) =>
      fc.array(
        fc.record({
          time: fc.nat(times).map((offset) => `${base + BigInt(offset)}`),
          labels: fc.constantFrom({ run: "a" }, { run: "b" }),
          line: fc.nat(lines).map((number) => `line ${number}`),
          metadata: fc.constantFrom<Record<string, string>>(
            {},
            { a: "1", b: "2" },
            { b: "2", a: "1" },
          ),
        }),
        { minLength: 1, maxLength: 150, size: "max" },
      ),
    );
  await fc.assert(
    fc.property(entries, fc.boolean(), fc.boolean(), async (sent, isSorted, isGrouped) => {
      if (isSorted) sent.sort((a, b) => Number(BigInt(a.time) - BigInt(b.time)));
      const groups = isGrouped
        ? ["a", "b"].map((run) => sent.filter(({ labels }) => labels.run === run))
        : sent.map((entry) => [entry]);
      const streams = groups.map((group) => ({
        stream: group[0]?.labels ?? { run: "empty" },
        values: group.map(({ time, line, metadata }) => [time, line, metadata]),
      }));
      const server = await setup();
      for (const stage of ["sent once", "sent twice"]) {
        await replayPush(server, { body: { streams }, status: 204 });
        await assertStoredEntries(server, { entries: moveRepeats(sent) }, stage);
        await server.restart();
      }
    }),
    { seed: 12, numRuns: rounds(40) },
  );
});

test("equal lines are kept in protobuf and OTLP pushes, and after truncation", async () => {
  const time = 1698462001_000000000n;
  const limits = { maxLineSize: 7, maxLineSizeTruncate: true, discoverLogLevels: true };
  const server = await setup({ limits: { ...limits, discoverServiceName: ["run"] } });
  const listed = pushStream({ run: "x" }, [
    [time, "refused 1"],
    [time, "ok"],
    [time, "refused 2"],
  ]);
  const record = { timeUnixNano: `${time}`, body: { stringValue: "refused" } };
  const resource = {
    resource: { attributes: [{ key: "service.name", value: { stringValue: "x" } }] },
    scopeLogs: [{ logRecords: [record, record] }],
  };
  const pushes = [
    ["/loki/api/v1/push", "x-protobuf", snappyEncodeBlock(encodePush([listed, listed])).slice()],
    ["/otlp/v1/logs", "json", JSON.stringify({ resourceLogs: [resource, resource] })],
  ] as const;
  for (const [path, type, body] of [...pushes, ...pushes]) {
    const headers = { "Content-Type": `application/${type}` };
    assert.equal((await server.request(path, { method: "POST", headers, body })).status, 204);
  }
  assert.equal(await countEntries(server, '{service_name="x"}'), 6 + 4);
});

test("entries are deduplicated by timestamp, line and metadata across flushes and restarts", async () => {
  const sizes = fc.constantFrom(...Object.values(CHUNK_LAYOUTS), {
    chunkBlockSize: 8,
    chunkTargetSize: 0,
  });
  await fc.assert(
    fc.property(fc.array(stepArbitrary, { maxLength: 14 }), sizes, async (steps, ingester) => {
      const server = await setup({ ingester });
      const expected = new Map<string, Entry>();
      for (const action of steps) {
        if (action === "flush") await server.flush();
        else if (action === "restart") await server.restart();
        else {
          const labels = { run: "x" };
          const sent = action.map(({ second, line, pairs }) => {
            const time = `169846200${second}000000000`;
            return { time, labels, line, metadata: Object.fromEntries(pairs) };
          });
          for (const entry of moveRepeats(sent)) expected.set(entryKey(entry), entry);
          const values = sent.map(({ time, line, metadata }) => [time, line, metadata]);
          await replayPush(server, {
            body: { streams: [{ stream: labels, values }] },
            status: 204,
          });
        }
      }
      await assertStoredEntries(server, { entries: [...expected.values()] }, JSON.stringify(steps));
    }),
    { seed: 11, numRuns: rounds(60) },
  );
});

/**
 * Tests the takeover of index data that Loki had not uploaded: finished index files, and the WAL of
 * its in-memory index (the "head"). The WALs are built byte by byte in Loki's format.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../../fixtures/http/in-memory-server.ts";
import { ByteWriter } from "../../../lib/bytes/writer.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { ENCODINGS } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { frameRecord } from "../../wal/frame.ts";
import { Bucket } from "../bucket.ts";
import { Buckets } from "../objects/buckets.ts";
import { takeOverTsdbIndex } from "./loki-takeover.ts";

const SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "s3",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];
const TABLE = `index_${Math.floor(Number(START / 1_000_000n) / DAY_MS)}`;
const BUILT_INDEX_PATH = `multitenant/${TABLE}/1700000000-host-1700000000000000000.tsdb`;

/** Creates a bucket with two chunks, and returns their index file without uploading it. */
async function setUp() {
  const server = await new InMemoryServer().start();
  await server.push({ app: "a" }, [[1, "one"]]);
  await server.push({ app: "b" }, [[2, "two"]]);
  await server.flush();
  const objects = new MemoryObjectStore();
  let index = new Uint8Array(0);
  for await (const { key } of server.objects.list("")) {
    const bytes = (await server.objects.get(key))!;
    if (!key.startsWith("index/")) await objects.put(key, bytes);
    else
      index = (
        await portableCodecs.decompress(ENCODINGS.gzip, bytes, { maxBytes: 1 << 20 })
      ).slice();
  }
  const logs: string[] = [];
  const logger: Logger = {
    log: (level, message) => void (level === "debug" || logs.push(`${level} ${message}`)),
  };
  return { objects, index, folder: new MemoryObjectStore(), logger, logs };
}

type TestEnv = Awaited<ReturnType<typeof setUp>>;

function openBuckets({ objects, logger }: TestEnv): Buckets {
  return new Buckets([
    new Bucket({
      objects,
      logger,
      codecs: portableCodecs,
      clock: new SimClock(START),
      schema: SCHEMA,
      limits: { forTenant: () => DEFAULT_LIMITS },
      form: "plain",
      indexPrefix: "index/",
      uploader: "u",
    }),
  ]);
}

const SELECT_ALL = {
  tenant: SINGLE_TENANT,
  matchers: [],
  from: START - 10n ** 15n,
  through: START + 10n ** 15n,
};

/** Streams with the number of their chunks, as a new process finds them. */
async function countChunksByStream(env: TestEnv): Promise<Record<string, number>> {
  const found = await openBuckets(env).source.streams(SELECT_ALL);
  return Object.fromEntries(
    found.map(({ stream, spans }) => [printLabels(stream.labels), spans.length]),
  );
}

async function takeOver(env: TestEnv): Promise<void> {
  const { folder, logger } = env;
  await takeOverTsdbIndex({ folder, buckets: openBuckets(env), logger });
}

/** Parses the bucket's chunk keys, `fake/<fingerprint>/<from>:<through>:<checksum>`. */
async function listChunks({ objects }: TestEnv) {
  const keys = (await Array.fromAsync(objects.list("fake/"))).map(({ key }) => key);
  return keys.map((key) => {
    const [, fingerprint, rest = ""] = key.split("/");
    const [from, through, checksum] = rest.split(":").map((hex) => BigInt(`0x${hex}`));
    return {
      fingerprint: BigInt(`0x${fingerprint}`),
      from: from!,
      through: through!,
      checksum: Number(checksum),
    };
  });
}

type Chunk = Awaited<ReturnType<typeof listChunks>>[number];

/**
 * Encodes a series record. Type 2 includes the fingerprint, and type 0 does not. Chunk records
 * refer to the series by `ref`.
 */
function seriesRecord(type: 0 | 2, ref: bigint, app: string, fingerprint: bigint): Uint8Array {
  const out = new ByteWriter();
  out.u8(type);
  out.string("fake");
  if (type === 2) out.u64(fingerprint);
  // A Prometheus series record follows: its type (1), the reference, and two labels.
  out.u8(1);
  out.u64(ref);
  out.uvarint(2);
  for (const text of ["__name__", "logs", "app", app]) out.string(text);
  return out.take();
}

function chunksRecord(ref: bigint, list: readonly Chunk[]): Uint8Array {
  const out = new ByteWriter();
  // Type 1 is a chunk record.
  out.u8(1);
  out.string("fake");
  out.u64(ref);
  out.uvarint(list.length);
  for (const { from, through, checksum } of list) {
    out.u64(from);
    out.u64(through);
    // The checksum is followed by the size in KB and the number of entries.
    for (const word of [checksum, 1, 1]) out.u32(word);
  }
  return out.take();
}

function buildWalSegment(...records: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter();
  let offset = 0;
  for (const record of records) offset = frameRecord(out, offset, record);
  return out.take();
}

test("index files that were built are uploaded under their names and removed", async () => {
  const env = await setUp();
  assert.deepEqual(await countChunksByStream(env), {});
  await env.folder.put(BUILT_INDEX_PATH, env.index);
  await env.folder.put("uploader/name", new Uint8Array(3));
  await takeOver(env);
  assert.deepEqual(await countChunksByStream(env), { '{app="a"}': 1, '{app="b"}': 1 });
  const keys = (await Array.fromAsync(env.objects.list("index/"))).map(({ key }) => key);
  assert.deepEqual(keys, [`index/${TABLE}/1700000000-host-1700000000000000000.tsdb.gz`]);
  const remainingKeys = (await Array.fromAsync(env.folder.list(""))).map(({ key }) => key);
  assert.deepEqual(remainingKeys, ["uploader/name"]);
});

test("both WAL layouts and both series record types are read, without duplicate chunks", async () => {
  const env = await setUp();
  const allChunks = await listChunks(env);
  // Chunk keys have no labels, so store stream "a" alone to learn its fingerprint.
  const server = await new InMemoryServer().start();
  await server.push({ app: "a" }, [[1, "one"]]);
  await server.flush();
  const fingerprintOfA = (await listChunks({ ...env, objects: server.objects }))[0]!.fingerprint;
  const chunksOfA = allChunks.filter(({ fingerprint }) => fingerprint === fingerprintOfA);
  const chunksOfB = allChunks.filter(({ fingerprint }) => fingerprint !== fingerprintOfA);
  await env.folder.put(
    "wal/s3_2020-01-01/1700000000/00000000",
    buildWalSegment(
      seriesRecord(2, 1n, "b", chunksOfB[0]!.fingerprint),
      chunksRecord(1n, chunksOfB),
    ),
  );
  // The WAL continues in a second segment that repeats a chunk.
  await env.folder.put(
    "wal/s3_2020-01-01/1700000000/00000001",
    buildWalSegment(chunksRecord(1n, chunksOfB)),
  );
  await env.folder.put(
    "wal/1699990000/00000000",
    buildWalSegment(seriesRecord(0, 1n, "a", 0n), chunksRecord(1n, chunksOfA)),
  );
  await takeOver(env);
  assert.deepEqual(await countChunksByStream(env), { '{app="a"}': 1, '{app="b"}': 1 });
  assert.deepEqual(await Array.fromAsync(env.folder.list("")), []);
});

test("a corrupt file is kept, a corrupt record is skipped, and both are logged", async () => {
  const env = await setUp();
  const allChunks = await listChunks(env);
  // The first file is truncated, and the second belongs to no table of the schema.
  await env.folder.put(BUILT_INDEX_PATH, env.index.slice(0, 90));
  await env.folder.put("multitenant/other_123/1-x-1.tsdb", env.index);
  const log = buildWalSegment(
    seriesRecord(2, 1n, "b", allChunks[0]!.fingerprint),
    // This is the corrupt record: no series has the reference 9.
    chunksRecord(9n, allChunks),
    chunksRecord(1n, [allChunks[0]!]),
  );
  await env.folder.put("wal/1699990000/00000000", log);
  await takeOver(env);
  assert.deepEqual(Object.values(await countChunksByStream(env)), [1]);
  const remainingKeys = (await Array.fromAsync(env.folder.list(""))).map(({ key }) => key);
  assert.deepEqual(remainingKeys, [BUILT_INDEX_PATH, "multitenant/other_123/1-x-1.tsdb"]);
  assert.deepEqual(env.logs, [
    "warn index file of an earlier Loki is left alone",
    "warn index file of an earlier Loki is left alone",
    "warn the WAL of an index head is damaged",
    "info uploading tables",
    "info took over the index that an earlier Loki left",
  ]);
});

test("local files are kept if their upload fails", async () => {
  const env = await setUp();
  const allChunks = await listChunks(env);
  await env.folder.put(
    "wal/1/00000000",
    buildWalSegment(
      seriesRecord(2, 1n, "b", allChunks[0]!.fingerprint),
      chunksRecord(1n, allChunks),
    ),
  );
  await env.folder.put(BUILT_INDEX_PATH, env.index);
  env.objects.faults.add({ op: "put", path: "index/*" });
  await assert.rejects(takeOver(env));
  assert.equal((await Array.fromAsync(env.folder.list(""))).length, 2);
  env.objects.faults.clear();
  await takeOver(env);
  assert.deepEqual(await Array.fromAsync(env.folder.list("")), []);
});

test("an empty directory is ignored silently", async () => {
  const env = await setUp();
  await takeOver(env);
  assert.deepEqual(env.logs, []);
});

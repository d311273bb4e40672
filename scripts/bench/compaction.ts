/**
 * Measures the compactor on one day of streams with Promtail's Kubernetes labels, under a memory
 * limit. It merges the ingesters' index files, queries the result, applies two delete requests and
 * expires the day. Each step is a new process, and its result is checked.
 *
 * Usage: bun scripts/bench/compaction.ts [--streams 500000] [--chunks 2] [--limit-mib 512]
 *          [--server] [--all-chunks] [--checkout DIR] [--steps merge,query,delete,expire] [--keep DIR]
 *
 * The steps run `lokits compact`, or with `--server` the compactor of a whole server. `--chunks` is
 * per stream. Only one namespace in 200 has chunk objects, unless `--all-chunks` is given, which
 * also builds index segments. `--keep` leaves the store in that folder, where another run can continue.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { runtime } from "../../cmd/platform/runtime.ts";
import { crc32c } from "../../core/lib/bytes/crc32c.ts";
import { fingerprint } from "../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../core/lib/labels/labels.ts";
import { blockOf } from "../../core/logql/stages/testing/blocks.ts";
import { DAY_MS } from "../../core/model/schema.ts";
import { SINGLE_TENANT as tenant } from "../../core/model/tenant.ts";
import { msToNs } from "../../core/model/time.ts";
import { ENCODINGS } from "../../core/ports/codecs.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { encodeChunk } from "../../core/storage/chunk/builder.ts";
import { chunkKey, filesystemKey } from "../../core/storage/chunk/keys.ts";
import { encodeObject } from "../../core/storage/chunk/object.ts";
import { MARKS_PREFIX } from "../../core/storage/compactor/keys.ts";
import { BucketDeleteRequests } from "../../core/storage/deletes/bucket-request-store.ts";
import { openIndexFile } from "../../core/storage/store/index/stored-index.ts";
import { IndexReader } from "../../core/storage/tsdb/reader.ts";
import { withTenant } from "../../core/storage/tsdb/table.ts";
import { IndexWriter } from "../../core/storage/tsdb/writer.ts";
import { expectOk, requestApi, runQuery } from "../harness/api.ts";
import { openCheckout } from "../harness/checkout.ts";
import { Child, cpuMs, peakBytes, waitUntilIdle } from "../harness/processes.ts";
import { limitCommand, MIB } from "../harness/testbed.ts";

const { values } = parseArgs({
  options: {
    streams: { type: "string", default: "500000" },
    chunks: { type: "string", default: "2" },
    "limit-mib": { type: "string", default: "512" },
    server: { type: "boolean", default: false },
    "all-chunks": { type: "boolean", default: false },
    checkout: { type: "string" },
    steps: { type: "string", default: "merge,query,delete,expire" },
    keep: { type: "string" },
    port: { type: "string", default: "3190" },
  },
});
const streamCount = Number(values.streams);
const chunksPerStream = Number(values.chunks);
const limitBytes = Number(values["limit-mib"]) * MIB;
const NAMESPACES = 200;
/** An ingester uploads an index file every 15 minutes. */
const FILES = 96;
const FILE_MS = DAY_MS / FILES;
assert.ok(streamCount % NAMESPACES === 0, `--streams must be a multiple of ${NAMESPACES}`);
assert.ok(chunksPerStream >= 1 && chunksPerStream <= FILES, `--chunks must be 1 to ${FILES}`);
const streamsPerNamespace = streamCount / NAMESPACES;

const day = Math.floor(Date.now() / DAY_MS) - 4;
const startMs = day * DAY_MS;
const folder = values.keep ?? mkdtempSync(join(tmpdir(), "lokits-compaction-"));
const root = join(folder, "chunks");
const table = `index/index_${day}`;
const objects = new DiskObjectStore(root, { isDurable: false });
const url = `http://127.0.0.1:${values.port}`;
const program = await openCheckout(values.checkout);

const STEPS: Readonly<Record<string, () => Promise<Usage>>> = {
  merge,
  query,
  delete: remove,
  expire,
};

if (!existsSync(join(root, table))) await writeDay();
writeConfig({});
for (const name of values.steps.split(",").filter(Boolean)) {
  const { cpuMs, peak } = await STEPS[name]!();
  console.log(`${name}: ${(cpuMs / 1000).toFixed(2)} s of CPU, peak ${Math.round(peak / MIB)} MiB`);
  if (peak > limitBytes) process.exitCode = 1;
}
if (values.keep === undefined) rmSync(folder, { recursive: true });

interface Usage {
  readonly cpuMs: number;
  /** The largest resident size, including the program's code. */
  readonly peak: number;
}

async function merge(): Promise<Usage> {
  const usage = await compact({}, () => listIndex().length === 1);
  await checkIndex(streamCount);
  return usage;
}

async function query(): Promise<Usage> {
  const server = await startServer({ compactor: { compaction_interval: "100h" } });
  const range = { start: `${msToNs(startMs)}`, end: `${msToNs(startMs + DAY_MS - 1)}` };
  const time = async (name: string, ask: () => Promise<number>, expected: number) => {
    const beforeMs = performance.now();
    assert.equal(await ask(), expected, name);
    console.log(`  ${name}: ${Math.round(performance.now() - beforeMs)} ms`);
  };
  const count = (selector: string) => async () => {
    const query = `sum(count_over_time(${selector}[1d]))`;
    const [row] = await runQuery(url, "query", { query, time: range.end });
    return Number(row?.value?.[1]);
  };
  const countValues = (parameters: Record<string, string>) => async () =>
    JSON.parse(await expectOk(requestApi(url, "label/namespace/values", parameters))).data.length;
  const pod = (number: number) => `{pod="${createStreamLabels(number * NAMESPACES).pod}"}`;
  const lines = 2 * chunksPerStream;
  await time("one pod, first query", count(pod(0)), lines);
  await time("another pod", count(pod(1)), lines);
  await time("one namespace", count('{namespace="team-0"}'), streamsPerNamespace * lines);
  await time("the day's namespaces", countValues(range), NAMESPACES);
  const afternoon = { ...range, start: `${msToNs(startMs + DAY_MS / 2)}` };
  await time("the afternoon's namespaces", countValues(afternoon), NAMESPACES);
  if (values["all-chunks"]) await time("all streams", count('{job=~".+"}'), streamCount * lines);
  return await stopServer(server);
}

/** Deletes some lines of one namespace, and a tenth of the streams whole. */
async function remove(): Promise<Usage> {
  const requests = new BucketDeleteRequests({ objects, clock: runtime.clock, logger: NOOP_LOGGER });
  const range = { startMs, endMs: startMs + DAY_MS, createdMs: startMs + 2 * DAY_MS };
  const queries = ['{namespace="team-0"} |= "secret"', '{namespace=~"team-.*5"}'];
  for (const [id, query] of queries.entries())
    await requests.add([{ tenant, id: `${id}`, part: 0, query, status: "received", ...range }]);
  const isDone = async () => (await requests.list()).every(({ status }) => status === "processed");
  const usage = await compact({}, isDone);
  const lines = new Map(
    (await requests.list()).map(({ id, receipt }) => [id, receipt?.linesRemoved]),
  );
  const chunks = streamsPerNamespace * chunksPerStream;
  assert.deepEqual([lines.get("0"), lines.get("1")], [chunks, 2 * chunks * (NAMESPACES / 10)]);
  await checkIndex(0.9 * streamCount);
  return usage;
}

async function expire(): Promise<Usage> {
  const hasMarks = async () => (await objects.folders(MARKS_PREFIX)).objects.length > 0;
  const isDone = async () => listIndex().length === 0 && !(await hasMarks());
  const usage = await compact(
    { limits_config: { retention_period: "48h" }, compactor: { retention_confirm: true } },
    isDone,
  );
  assert.ok(await isDone());
  return usage;
}

type Overrides = Readonly<Record<string, object>>;

async function compact(overrides: Overrides, isDone: () => boolean | Promise<boolean>) {
  if (values.server) {
    const server = await startServer(overrides);
    while (!(await isDone())) {
      assert.ok(server.isRunning, `the server has exited: see ${folder}`);
      await Bun.sleep(200);
    }
    await waitUntilIdle(server.pid);
    return await stopServer(server);
  }
  const args = ["compact", `--config.file=${writeConfig(overrides)}`, "--confirm"];
  const child = start([...program.command.slice(0, -1), ...args], {});
  let peak = 0;
  for (; child.isRunning; await Bun.sleep(10)) {
    try {
      peak = peakBytes(child.pid) || peak;
    } catch {
      // The process has just exited.
    }
  }
  return { cpuMs: await child.wait(), peak };
}

function start(command: string[], env: object | undefined): Child {
  return new Child([...limitCommand(limitBytes), ...command], join(folder, "log"), { env });
}

async function startServer(overrides: Overrides): Promise<Child> {
  const server = start([...program.command, `-config.file=${writeConfig(overrides)}`], program.env);
  await server.ready(`${url}/ready`);
  return server;
}

async function stopServer(server: Child): Promise<Usage> {
  const usage = { cpuMs: cpuMs(server.pid), peak: peakBytes(server.pid) };
  await server.end("SIGTERM");
  return usage;
}

function writeConfig(overrides: Overrides): string {
  const index = { prefix: "index_", period: "24h" };
  const period = {
    from: "2020-01-01",
    store: "tsdb",
    object_store: "filesystem",
    schema: "v13",
    index,
  };
  const config = {
    auth_enabled: false,
    server: { http_listen_port: Number(values.port), grpc_listen_port: Number(values.port) + 1 },
    common: {
      path_prefix: folder,
      replication_factor: 1,
      ring: { kvstore: { store: "inmemory" } },
      storage: { filesystem: { chunks_directory: root } },
    },
    schema_config: { configs: [period] },
    storage_config: { index_segments: values["all-chunks"] },
    compactor: {
      compaction_interval: "5s",
      retention_enabled: true,
      retention_delete_delay: "0s",
      delete_request_store: "filesystem",
      ...overrides["compactor"],
    },
    limits_config: { retention_period: "0s", query_timeout: "10m", ...overrides["limits_config"] },
  };
  const path = join(folder, "config.yaml");
  writeFileSync(path, JSON.stringify(config));
  return path;
}

function listIndex(): string[] {
  const path = join(root, table);
  const names = existsSync(path) ? readdirSync(path, { recursive: true, encoding: "utf8" }) : [];
  return names.filter((name) => name.endsWith(".tsdb.gz")).map((name) => `${table}/${name}`);
}

async function checkIndex(expectedStreams: number): Promise<void> {
  const [key, ...others] = listIndex();
  const reader = await openIndexFile({ key: key! }, (await objects.get(key!))!, runtime.codecs);
  let chunks = 0;
  for (const cursor of reader.walk()) chunks += cursor.chunks().length;
  const expected = [[], expectedStreams, expectedStreams * chunksPerStream];
  assert.deepEqual([others, reader.seriesCount(), chunks], expected);
  const [size, storedSize] = [reader.bytes.length, statSync(join(root, key!)).size];
  console.log(
    `  the index has ${Math.round(size / 1e6)} MB, ${Math.round(storedSize / 1e6)} gzipped`,
  );
}

/** A stream has one chunk in each of several consecutive files. */
async function writeDay(): Promise<void> {
  const { codecs } = runtime;
  const firstFiles = FILES - chunksPerStream + 1;
  const chunkOptions = { format: 4, encoding: ENCODINGS.snappy, codecs } as const;
  for (let file = 0; file < FILES; file++) {
    const writer = new IndexWriter({ version: 3 });
    for (let number = 0; number < streamCount; number++) {
      const first = Math.floor(number / NAMESPACES + number) % firstFiles;
      if (file < first || file >= first + chunksPerStream) continue;
      const labels = createLabels(createStreamLabels(number));
      const stream = { tenant, labels, fingerprint: fingerprint(labels) };
      const fromMs = startMs + file * FILE_MS + 1 + (number % 1000);
      const times = { fromMs, throughMs: fromMs + FILE_MS / 2 };
      const ref = {
        ...times,
        checksum: Math.imul(number + file, 0x9e3779b1) >>> 0,
        kb: 0,
        entries: 2,
      };
      if (values["all-chunks"] || number % NAMESPACES === 0) {
        const block = blockOf([
          { time: msToNs(times.fromMs), line: `request ${number} began` },
          { time: msToNs(times.throughMs), line: `request ${number} has a secret` },
        ]);
        const chunk = await encodeChunk([block], chunkOptions);
        const object = encodeObject({ ...stream, ...times, chunk });
        ref.checksum = crc32c(object);
        await objects.put(filesystemKey(chunkKey("v13", tenant, stream.fingerprint, ref)), object);
      }
      writer.add(withTenant(labels, tenant), stream.fingerprint, [ref]);
    }
    const index = writer.finish();
    if (IndexReader.open(index).seriesCount() === 0) continue;
    const name = `${(startMs + file * FILE_MS) / 1000}-ingester-0.tsdb.gz`;
    await objects.put(`${table}/${name}`, await codecs.compress(ENCODINGS.gzip, index));
  }
}

/** Each stream is a pod of its own, so `pod` and `filename` are unique. */
function createStreamLabels(number: number) {
  const hash = createHash("sha256").update(`${number}`).digest("hex");
  const namespace = `team-${number % NAMESPACES}`;
  const app = `service-${number % 1000}`;
  const pod = `${app}-${hash.slice(0, 10)}-${hash.slice(10, 15)}`;
  const uid = hash.slice(32).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return {
    app,
    cluster: "eu-west-1",
    container: "main",
    filename: `/var/log/pods/${namespace}_${pod}_${uid}/main/0.log`,
    instance: app,
    job: `${namespace}/${app}`,
    namespace,
    node_name: `ip-10-0-${number % 23}-${number % 41}.eu-west-1.compute.internal`,
    pod,
    stream: number % 7 === 0 ? "stderr" : "stdout",
  };
}

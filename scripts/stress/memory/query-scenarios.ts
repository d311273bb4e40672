/** The memory scenarios of the read path: large inputs, unique values, stalls and a small server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { FieldCounts, TopValues } from "../../../core/ports/counts.ts";
import { encodePushes } from "../../bench/fleet/pushes.ts";
import { drawQueries, STEP_SECONDS } from "../../bench/fleet/queries.ts";
import { START_SECONDS, Workload } from "../../bench/fleet/workload.ts";
import { requestApi } from "../../harness/api.ts";
import type { Scenario } from "../../harness/scenario.ts";
import { MIB, type Testbed } from "../../harness/testbed.ts";
import { NOISE, pushWithRetries } from "./client.ts";
import { flush, freeze } from "./write-scenarios.ts";

export const QUERY_SCENARIOS: readonly Scenario[] = [
  { name: "full-chunks", isShort: false, run: fullChunks },
  { name: "unique-values", isShort: false, run: uniqueValues },
  { name: "stalled-readers", isShort: true, run: stalledReaders },
  { name: "fleet-day", isShort: false, run: fleetDay },
];

/**
 * Lines in one hour, written by all streams in turn. Each has its number `n` in time order, a
 * unique `id`, and padding.
 */
interface Dataset {
  readonly streams: number;
  readonly linesPerStream: number;
  readonly paddingBytes: number;
}

type QueryParameters = Record<string, string>;

const HOUR_SECONDS = 3600;
const SELECTOR = '{job="stress"}';
const PARSING_QUERY = `${SELECTOR} | json`;
const DATASET_RANGE = { start: `${START_SECONDS}`, end: `${START_SECONDS + HOUR_SECONDS}` };
/** A stream with this many lines of this size fills one chunk. */
const FULL_CHUNK = { linesPerStream: 180, paddingBytes: 8000 };
const CONCURRENT_QUERIES = 20;
const STALLED_CLIENTS = 30;
const QUEUED_QUERIES = 60;
const FLEET_LINES = 1_000_000;

/** The chunks that overlap in time are together larger than a querier's limit. */
async function fullChunks(testbed: Testbed): Promise<void> {
  const dataset = { ...FULL_CHUNK, streams: 400 * testbed.options.scale };
  const { readerUrls } = await startWithDataset(testbed, dataset);
  for (const url of readerUrls) {
    await checkNewest(url, dataset, SELECTOR, 100);
    await checkNewest(url, dataset, `${SELECTOR} |= "body"`, 100);
  }
  await checkSortAndFields(readerUrls[0]!, dataset);
}

/** Every line has labels of its own, and many clients query at once. */
async function uniqueValues(testbed: Testbed): Promise<void> {
  const { scale } = testbed.options;
  const dataset = { streams: 5000, linesPerStream: 120 * scale, paddingBytes: 100 };
  const lines = countLines(dataset);
  const { readerUrls } = await startWithDataset(testbed, dataset);
  const frontendUrl = readerUrls[1]!;
  await checkSortAndFields(frontendUrl, dataset);
  const top = await getData<TopValues>(frontendUrl, "top_values", {
    query: PARSING_QUERY,
    field: "id",
  });
  assert.equal(top.lines, lines);
  const tolerance = top.approximate ? 0.03 * lines : 0;
  assert.ok(Math.abs(top.distinct - lines) <= tolerance, `${top.distinct} distinct values`);
  await runAtOnce(CONCURRENT_QUERIES * scale, () =>
    checkNewest(readerUrls[0]!, dataset, PARSING_QUERY, 1000),
  );
}

/** Clients request large results and do not read them. Then the querier freezes under load. */
async function stalledReaders(testbed: Testbed): Promise<void> {
  const { scale } = testbed.options;
  const dataset = { ...FULL_CHUNK, streams: 16 };
  const { cluster, readerUrls } = await startWithDataset(testbed, dataset, {
    querier: { memory_wait: "3s" },
    // Each split must fit in a gRPC message.
    limits_config: { split_queries_by_interval: "5m", tsdb_max_bytes_per_shard: "1MB" },
  });
  for (const url of readerUrls) {
    const clients = Array.from({ length: STALLED_CLIENTS * scale }, () =>
      requestWithoutReading(url, { query: SELECTOR, limit: `${countLines(dataset)}` }),
    );
    for (const socket of await Promise.all(clients)) socket.destroy();
    await checkNewest(url, dataset, SELECTOR, 1000);
  }
  const frontendUrl = readerUrls[1]!;
  await Promise.all([
    freeze(cluster, ["querier"]),
    runAtOnce(QUEUED_QUERIES * scale, () => checkNewest(frontendUrl, dataset, SELECTOR, 1)),
  ]);
  await checkNewest(frontendUrl, dataset, SELECTOR, 1000);
}

/** A small single process ingests a day of the benchmark's fleet and answers all its queries. */
async function fleetDay(testbed: Testbed): Promise<void> {
  const lines = FLEET_LINES * testbed.options.scale;
  const cluster = await testbed.start(["all"], {
    ingester: { chunk_encoding: "zstd" },
  });
  const url = cluster.url("all");
  const workload = new Workload({ seed: 1, lines, days: 1 });
  // Encode first, since that blocks the thread which samples the memory.
  for (const body of [...encodePushes(workload.entries())])
    await pushWithRetries(url, body, { "Content-Type": "application/x-protobuf" });
  await flush(url);
  for (const { family, logql: query, start, end, instant } of drawQueries(workload)) {
    const range = { start: `${start}`, end: `${end}`, time: `${end}`, step: `${STEP_SECONDS}` };
    const endpoint = instant ? "query" : "query_range";
    const parameters = { ...range, query, limit: "1000" };
    const { result } = await getData<{ result: unknown[] }>(url, endpoint, parameters);
    // Only the searches for an ID have a known outcome. The other queries just have to succeed.
    if (family === "absent_id") assert.equal(result.length, 0, query);
    if (family.startsWith("id_")) assert.ok(result.length > 0, query);
  }
  const end = `${START_SECONDS + workload.spanSeconds}`;
  const query = '{cluster="prod"} | json | logfmt';
  assert.equal((await getData<FieldCounts>(url, "field_counts", { query, end })).lines, lines);
}

/** Starts a cluster whose bucket has the dataset. `readerUrls` are the querier's and the frontend's. */
async function startWithDataset(testbed: Testbed, dataset: Dataset, settings = {}) {
  const roles = ["ingester-0", "distributor", "querier", "query-frontend"];
  const cluster = await testbed.start(roles, settings, {
    // Without index segments, every query reads the text.
    storage_config: { index_segments: false },
    ingester_client: { grpc_client_config: { grpc_compression: "" } },
  });
  for (const body of encodeDataset(dataset))
    await pushWithRetries(cluster.url("distributor"), body);
  await flush(cluster.url("ingester-0"));
  // A new querier lists the bucket at once.
  await cluster.restart("querier", "SIGKILL");
  await cluster.ready("query-frontend");
  return { cluster, readerUrls: [cluster.url("querier"), cluster.url("query-frontend")] };
}

function countLines({ streams, linesPerStream }: Dataset): number {
  return streams * linesPerStream;
}

/** Yields JSON pushes of whole streams, each of about a megabyte. */
function* encodeDataset(dataset: Dataset): Generator<string> {
  const { streams, linesPerStream, paddingBytes } = dataset;
  const rowNs = Math.floor((HOUR_SECONDS * 1e9) / linesPerStream);
  const createEntry = (pod: number, row: number) => {
    const n = row * streams + pod;
    const offset = (n * paddingBytes) % (NOISE.length - paddingBytes);
    const body = NOISE.slice(offset, offset + paddingBytes);
    const timestamp = BigInt(START_SECONDS) * 1_000_000_000n + BigInt(row * rowNs + pod * 1000);
    return [`${timestamp}`, JSON.stringify({ n, id: `${n}`.padStart(32, "f"), body })];
  };
  const streamsPerPush = Math.ceil(MIB / (linesPerStream * paddingBytes));
  const batch = [];
  for (let pod = 0; pod < streams; pod++) {
    const values = Array.from({ length: linesPerStream }, (_, row) => createEntry(pod, row));
    batch.push({ stream: { job: "stress", pod: `pod-${pod}` }, values });
    if (batch.length === streamsPerPush || pod === streams - 1)
      yield JSON.stringify({ streams: batch.splice(0) });
  }
}

/** Asserts that the query returns exactly the newest `limit` lines. */
async function checkNewest(url: string, dataset: Dataset, query: string, limit: number) {
  type Streams = { result: { values: [string, string][] }[] };
  const { result } = await getData<Streams>(url, "query_range", { query, limit: `${limit}` });
  const numbers = result.flatMap(({ values }) => values.map(([, line]) => JSON.parse(line).n));
  const expected = Array.from({ length: limit }, (_, index) => countLines(dataset) - 1 - index);
  assert.deepEqual(
    numbers.sort((a, b) => b - a),
    expected,
    query,
  );
}

async function checkSortAndFields(url: string, dataset: Dataset): Promise<void> {
  await checkNewest(url, dataset, `${PARSING_QUERY} | sort by n desc | first 10`, 10);
  const { fields } = await getData<FieldCounts>(url, "field_counts", { query: PARSING_QUERY });
  assert.equal(fields.find(({ name }) => name === "id")?.lines, countLines(dataset));
}

/** Runs many checks at once. Each must pass or be asked to retry, and at least one must pass. */
async function runAtOnce(count: number, check: () => Promise<void>): Promise<void> {
  const outcomes = await Promise.allSettled(Array.from({ length: count }, check));
  const rejections = outcomes.filter((outcome) => outcome.status === "rejected");
  for (const { reason } of rejections)
    assert.match(`${reason}`, /429: too many outstanding requests/);
  assert.ok(rejections.length < count, "every query was rejected");
  console.log(`  ${count - rejections.length} of ${count} concurrent queries were answered`);
}

/** Returns the `data` of a complete response. The range defaults to that of a dataset. */
async function getData<Data>(
  url: string,
  endpoint: string,
  parameters: QueryParameters,
): Promise<Data> {
  const response = await requestApi(url, endpoint, {
    ...DATASET_RANGE,
    strict: "true",
    ...parameters,
  });
  const text = await response.text();
  assert.ok(response.ok, `${parameters["query"]} got ${response.status}: ${text}`);
  return JSON.parse(text).data;
}

/** Sends a range query, and stops reading once the response has begun. */
async function requestWithoutReading(url: string, parameters: QueryParameters): Promise<Socket> {
  const { hostname, port, host } = new URL(url);
  const socket = connect(Number(port), hostname);
  const query = new URLSearchParams({ ...DATASET_RANGE, ...parameters });
  socket.write(`GET /loki/api/v1/query_range?${query} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  const [head] = await once(socket, "data");
  socket.pause();
  // The server may disconnect a client that does not read.
  socket.on("error", () => {});
  // The server may answer, ask for a retry, or reject the query because of its memory limit.
  assert.match(`${head}`, /^HTTP\/1.1 (200|429) |memory limit/);
  return socket;
}

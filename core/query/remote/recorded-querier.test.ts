/**
 * Replays the requests that Loki's frontends sent to queriers, with and without a scheduler, and
 * compares the responses.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RECORDED_VERSIONS,
  type RecordedMessage,
  recordedCalls,
  recordedCorpus,
} from "../../../fixtures/grpc/calls.ts";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { FRONTEND, SCHEDULER } from "../../cluster/rpc/methods.ts";
import { TYPED_RESPONSE } from "../../cluster/rpc/query-range.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import type { MessageOf } from "../../lib/bytes/proto-message.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { checkTenant, SINGLE_TENANT } from "../../model/tenant.ts";
import { RPC_CODES } from "../../ports/rpc.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../server/http/services.ts";
import { createHttpApp } from "../../server/routes/app.ts";
import { Querier } from "../engine/querier.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { withGeneration } from "../frontend/cache-generation.ts";
import {
  type HttpRequestMessage,
  type HttpResponseMessage,
  toFetchRequest,
  toResponseMessage,
} from "../frontend/http-messages.ts";
import { adaptForLokiFrontends } from "../frontend/loki-responses.ts";
import { toHttpRequest, toProtobufResponse } from "../frontend/protobuf.ts";

const NOW = 1_698_809_420_000_000_000n;
const TENANTS = [SINGLE_TENANT, checkTenant("team-a")];
const signal = new AbortController().signal;

interface Exchange {
  readonly request: HttpRequestMessage;
  readonly response: HttpResponseMessage;
}

/**
 * Matches queries that cannot be compared, because their lines were pushed or deleted separately
 * during the recording.
 */
const OUTSIDE_CORPUS = /late|live|gone|cron|bytes_over_time|token/;

function loadExchanges(version: (typeof RECORDED_VERSIONS)[number]): Exchange[] {
  const calls = recordedCalls(version);
  const results = new Map<bigint, HttpResponseMessage>();
  for (const { path, from, messages } of calls) {
    if (path !== FRONTEND.result.path || from !== "querier") continue;
    const { queryID, httpResponse } = FRONTEND.result.request.decode(messages[0]!.bytes);
    if (httpResponse !== undefined) results.set(queryID, httpResponse);
  }
  return calls.flatMap(({ path, messages }) => {
    if (path === FRONTEND.process.path) return parseDirectExchanges(messages);
    if (path !== SCHEDULER.querierLoop.path) return [];
    return messages.flatMap(({ by, bytes }) => {
      if (by !== "server") return [];
      const { queryID, httpRequest: request } = SCHEDULER.querierLoop.response.decode(bytes);
      const response = results.get(queryID);
      if (request === undefined || response === undefined) return [];
      // Exchanges in which Loki's querier failed have no result to compare.
      return OUTSIDE_CORPUS.test(request.url) || response.code >= 500
        ? []
        : [{ request, response }];
    });
  });
}

/**
 * Pairs the messages of a frontend's direct stream to a querier. The first two exchange the
 * querier's ID, and then requests and responses alternate. The querier is the gRPC client, so an
 * HTTP request arrives in the RPC's `response` and its response is sent as the RPC's `request`.
 */
function parseDirectExchanges(messages: readonly RecordedMessage[]): Exchange[] {
  return messages.flatMap(({ by, bytes }, index) => {
    if (by !== "client" || index < 2) return [];
    const request = FRONTEND.process.response.decode(messages[index - 1]!.bytes).httpRequest!;
    const response = FRONTEND.process.request.decode(bytes).httpResponse!;
    // Skip canceled (499) and failed requests too, since they have no result to compare.
    return OUTSIDE_CORPUS.test(request.url) || response.code >= 499 ? [] : [{ request, response }];
  });
}

async function startQuerier(isDeleted = (_app: string, _line: string) => false) {
  const { members, clock } = new TestIngesters(1, {
    now: NOW,
    // Volumes are estimated by chunk, and the recorded ingester cut none.
    settings: { isReplicated: false },
  });
  const { ingester } = members[0]!;
  for (const { labels, time, line } of recordedCorpus()) {
    if (isDeleted(Object.fromEntries(labels)["app"]!, line)) continue;
    const stream = toPushedStream(labels, [{ time, line, metadata: [] }]);
    for (const tenant of TENANTS) await ingester.push(tenant, [stream]);
  }
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, volumeEnabled: true }) };
  const sources = [new IngesterSource(ingester)];
  const query = new Querier({ sources, limits, clock });
  const settings = { ...DEFAULT_HTTP_SETTINGS, authEnabled: true, multiTenantQueries: true };
  const app = createHttpApp(testServices({ query, limits, clock }), settings);
  const fetch = withGeneration(
    adaptForLokiFrontends((request) => app.fetch(request)),
    // This is the cache generation number that the querier reports.
    async () => "1797608640364335576",
  );
  return async (request: HttpRequestMessage) =>
    await toResponseMessage(await fetch(toFetchRequest(request, signal)));
}

interface ResponseBody {
  readonly data?: { readonly resultType?: string; readonly result?: unknown[] } | unknown[];
  readonly volumes?: readonly { readonly name: string }[];
  readonly detectedLabels?: readonly unknown[];
  readonly shards?: readonly unknown[];
}

/** Removes what varies between runs and sorts unordered lists. */
function normalizeHttp({ code, body }: HttpResponseMessage): unknown {
  const text = fromUtf8(body);
  if (code !== 200) return [code, text.trim()];
  const { data, volumes, detectedLabels, shards, ...json } = JSON.parse(text) as ResponseBody;
  // Compare only names, because Loki counts every replica of a line and lokits does not.
  if (volumes !== undefined) return volumes.map(({ name }) => name);
  if (detectedLabels !== undefined) return toSortedJson(detectedLabels);
  if (shards !== undefined) return shards.length > 1;
  if (data === undefined) return Object.keys(json).sort();
  return Array.isArray(data)
    ? toSortedJson(data)
    : [data.resultType, toSortedJson(data.result ?? [])];
}

function toSortedJson(list: readonly unknown[]): string[] {
  return list.map((item) => JSON.stringify(sortKeys(item))).sort();
}

/** Sorts object keys recursively. */
function sortKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(sortKeys);
  return Object.entries(value)
    .map(([name, field]) => [name, sortKeys(field)])
    .sort();
}

/**
 * Matches label requests. Their recorded responses also include labels of lines that this test does
 * not push.
 */
const LABEL_REQUEST_PATH = /^\/loki\/api\/v1\/label/;

for (const version of RECORDED_VERSIONS) {
  test(`a querier matches the recorded responses to a Loki ${version} frontend`, async () => {
    const send = await startQuerier();
    const all = loadExchanges(version);
    assert.ok(all.length > 40, `${all.length}`);
    for (const { request, response } of all) {
      const url = decodeURIComponent(request.url);
      const actual = normalizeHttp(await send(request));
      const recorded = normalizeHttp(response);
      if (LABEL_REQUEST_PATH.test(url)) {
        const knownLabels = recorded as string[];
        assert.ok((actual as string[]).length > 0, url);
        for (const text of actual as string[])
          assert.ok(knownLabels.includes(text), `${url}: ${text}`);
      } else assert.deepEqual(actual, recorded, url);
    }
  });
}

type ProtobufResponse = MessageOf<typeof TYPED_RESPONSE>;

function normalizeProtobuf({
  status,
  prom,
  streams,
  series,
  labels,
  stats,
  volume,
}: ProtobufResponse): unknown {
  // Any series with a pipeline error may be reported first.
  if (status?.code !== 0) return [status?.code, status?.message.split("{")[0]];
  const lines = streams?.data?.result.map(({ hash: _, ...stream }) => stream);
  return {
    prom: prom?.response,
    series: series && { ...series, statistics: {} },
    streams: streams && { ...streams, data: lines, statistics: {} },
    // Compare only a few known names and values, because the recording also has labels of other
    // lines.
    labels: labels?.data.filter((text) => /^(app|pod|auth.*)$/.test(text)),
    stats: stats && [stats.headers, stats.response!.bytes > 0],
    volume: volume?.response?.volumes.map(({ name }) => name),
  };
}

test("a querier matches the recorded protobuf responses to a Loki 3.7.6 frontend", async () => {
  // Leave out the lines that had been deleted when the responses were recorded.
  const send = await startQuerier((app, line) => app === "cron" && line.includes("CMD"));
  const calls = recordedCalls("376");
  const sent = (path: string, side: string) =>
    calls
      .filter((call) => call.path === path)
      .flatMap(({ messages }) => messages.filter(({ by }) => by === side));
  const results = sent(FRONTEND.result.path, "client").map(({ bytes }) =>
    FRONTEND.result.request.decode(bytes),
  );
  const paths = new Set<string>();
  for (const { bytes } of sent(SCHEDULER.querierLoop.path, "server")) {
    const { queryID, queryRequest } = SCHEDULER.querierLoop.response.decode(bytes);
    if (queryRequest === undefined) continue;
    const request = toHttpRequest(queryRequest)!;
    const actual = TYPED_RESPONSE.decode(
      TYPED_RESPONSE.encode(toProtobufResponse(queryRequest, await send(request))),
    );
    const recorded = results.find((result) => result.queryID === queryID)?.queryResponse;
    paths.add(request.url.split("?")[0]!);
    // Without a comparable recorded response, only check that the request succeeds.
    if (
      recorded === undefined ||
      recorded.status?.code === RPC_CODES.unavailable ||
      /live/.test(request.url)
    )
      assert.equal(actual.status?.code, 0, request.url);
    else assert.deepEqual(normalizeProtobuf(actual), normalizeProtobuf(recorded), request.url);
  }
  // The recording covers seven different API paths.
  assert.equal(paths.size, 7);
});

/**
 * Tests that each query limit fails a query with the limit's name and the actual and allowed
 * values.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  InMemoryServer,
  START,
  type TestLine,
} from "../../../../fixtures/http/in-memory-server.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { LogSource } from "../../../ports/log-source.ts";
import type { RangeRequest } from "../../../ports/query-service.ts";
import { Querier } from "../querier.ts";

const SECOND = 10n ** 9n;

function createRangeRequest(query: string, limit = 100): RangeRequest {
  return {
    kind: "range",
    query,
    start: START,
    end: START + 3600n * SECOND,
    stepMs: 60_000,
    interval: 0n,
    limit,
    direction: "forward",
  };
}

/**
 * Starts a server with 8 flushed streams, `a0` to `a7`. Each has 64 lines of about 200 bytes, one
 * per second from `START`.
 */
async function startServer(
  limits: Partial<Limits>,
  tenants: Record<string, Partial<Limits>> = {},
): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ limits, tenants }).start();
  for (let app = 0; app < 8; app++) {
    const lines = Array.from(
      { length: 64 },
      (_, second): TestLine => [second, `user=${second} ${"x".repeat(200)}`],
    );
    await server.push({ app: `a${app}` }, lines);
  }
  await server.flush();
  return server;
}

const run = ({ querier }: InMemoryServer, request: RangeRequest) =>
  querier.prepare([SINGLE_TENANT], request).run(new AbortController().signal);

interface LimitCase {
  /** The setting that the error must name. */
  readonly name: string;
  readonly limits: Partial<Limits>;
  /** A request that exceeds the limits. */
  readonly request: RangeRequest;
  readonly message: RegExp;
}

const CASES: readonly LimitCase[] = [
  {
    name: "max_query_bytes_read",
    limits: { maxQueryBytesRead: 50_000 },
    request: createRangeRequest('{app=~".+"}'),
    message:
      /^the query would read too many bytes \(query: \d+ KiB, limit: 49 KiB\); consider adding more specific stream selectors or reduce the time range of the query; see limits_config.max_query_bytes_read$/,
  },
  {
    name: "max_query_bytes_read",
    limits: { maxQueryBytesRead: 50_000 },
    request: createRangeRequest('sum(rate({app=~".+"}[1m]))'),
    message: /^the query would read too many bytes \(query: \d+ KiB, limit: 49 KiB\)/,
  },
  {
    name: "max_entries_limit_per_query",
    limits: { maxEntriesLimitPerQuery: 10 },
    request: createRangeRequest('{app="a1"}', 11),
    message:
      /^max entries limit per query exceeded, limit > max_entries_limit \(11 > 10\); see limits_config.max_entries_limit_per_query$/,
  },
  {
    name: "max_query_series",
    limits: { maxQuerySeries: 5 },
    request: createRangeRequest('count_over_time({app=~".+"}[1m])'),
    message:
      /^maximum of series \(5\) reached for a single query; see limits_config.max_query_series$/,
  },
  {
    name: "max_query_length",
    limits: { maxQueryLengthMs: 60_000 },
    request: createRangeRequest('{app="a1"}'),
    message:
      /^the query time range exceeds the limit \(query length: 1h0m0s, limit: 1m\); shorten the range or raise limits_config.max_query_length$/,
  },
  {
    name: "max_query_range",
    limits: { maxQueryRangeMs: 60_000 },
    request: createRangeRequest('rate({app="a1"}[5m])'),
    message:
      /^\[interval\] value exceeds limit: \[5m\] > \[1m\]; see limits_config.max_query_range$/,
  },
  {
    name: "max_chunks_per_query",
    limits: { maxChunksPerQuery: 3 },
    request: createRangeRequest('{app=~".+"}'),
    message: /^the query would fetch too many chunks \(\d+ > max_chunks_per_query 3\): /,
  },
  {
    name: "max_query_memory_bytes",
    limits: { maxQueryMemoryBytes: 20_000 },
    request: createRangeRequest('{app=~".+"}', 5000),
    message:
      /^the query holds too much in memory: \d+ bytes wanted, max_query_memory_bytes allows 20000; /,
  },
  {
    name: "max_query_memory_bytes",
    limits: { maxQueryMemoryBytes: 20_000 },
    request: createRangeRequest('sum by (user) (count_over_time({app=~".+"} | logfmt [1m]))'),
    message:
      /^the query holds too much in memory: \d+ bytes wanted, max_query_memory_bytes allows 20000; /,
  },
  {
    name: "max_query_memory_bytes",
    limits: { maxQueryMemoryBytes: 3000 },
    request: createRangeRequest('{app=~".+"} | logfmt | distinct user, app | last 1'),
    message:
      /^the query holds too much in memory: \d+ bytes wanted, max_query_memory_bytes allows 3000; /,
  },
  {
    name: "max_query_parallelism",
    limits: { maxQueryParallelism: 0 },
    request: createRangeRequest('{app="a1"}'),
    message:
      /^querying is disabled, please contact your Loki operator; see limits_config.max_query_parallelism$/,
  },
  {
    name: "tsdb_max_query_parallelism",
    limits: { tsdbMaxQueryParallelism: 0 },
    request: createRangeRequest('rate({app="a1"}[1m])'),
    message:
      /^querying is disabled, please contact your Loki operator; see limits_config.tsdb_max_query_parallelism$/,
  },
  {
    name: "max_streams_matchers_per_query",
    limits: { maxStreamsMatchersPerQuery: 1 },
    request: createRangeRequest('{app="a1", app=~"a.*"}'),
    message:
      /^max streams matchers per query exceeded, matchers-count > limit \(2 > 1\); see limits_config.max_streams_matchers_per_query$/,
  },
  {
    name: "required_labels",
    limits: { requiredLabels: ["zone"] },
    request: createRangeRequest('{app="a1"}'),
    message:
      /^stream selector is missing required matchers \[zone\], labels present in the query were \[app\]; see limits_config.required_labels$/,
  },
  {
    name: "minimum_labels_number",
    limits: { minimumLabelsNumber: 2 },
    request: createRangeRequest('{app="a1"}'),
    message:
      /^stream selector has less label matchers than required: \(present: \[app\], number_present: 1, required_number_label_matchers: 2\); see limits_config.minimum_labels_number$/,
  },
];

for (const { name, limits, request, message } of CASES) {
  test(`${name} rejects ${request.query}`, async () => {
    const overrides: Record<string, Partial<Limits>> = { [SINGLE_TENANT]: limits };
    const server = await startServer({}, overrides);
    // The async wrapper turns a synchronous throw from `prepare` into a rejection.
    const error = await (async () => run(server, request))().catch((thrown: unknown) => thrown);
    assert.ok(error instanceof LimitExceeded, String(error));
    assert.equal(error.limit, name);
    assert.match(error.message, message);
    assert.ok(error.status >= 400 && error.status < 500, `status ${error.status}`);
    // The rejection leaves nothing behind that affects the next query.
    overrides[SINGLE_TENANT] = {};
    const { result } = await run(server, createRangeRequest('{app="a1"}'));
    assert.equal(result.kind, "streams");
    assert.equal(result.streams[0]?.entries.length, 64);
  });
}

test("streamed queries obey all limits except the entry limit", async () => {
  const lines = async (limits: Partial<Limits>, query: string) => {
    const { querier } = await startServer(limits);
    const request = createRangeRequest(query, Number.POSITIVE_INFINITY);
    const { signal } = new AbortController();
    const { batches } = querier.lines([SINGLE_TENANT], request, signal);
    let count = 0;
    for await (const batch of batches) count += batch.length;
    return count;
  };
  const all = '{app=~".+"}';
  assert.equal(await lines({ maxEntriesLimitPerQuery: 10 }, all), 8 * 64);
  await assert.rejects(lines({ maxQueryBytesRead: 50_000 }, all), /would read too many bytes/);
  await assert.rejects(lines({ maxQueryLengthMs: 60_000 }, all), /query length: 1h0m0s, limit: 1m/);
  await assert.rejects(lines({ maxQueryMemoryBytes: 1000 }, all), /allows 1000;/);
  // Memory does not grow with the line count: this limit is a fifth of the lines' size.
  assert.equal(await lines({ maxQueryMemoryBytes: 20_000 }, all), 8 * 64);
  await assert.rejects(
    lines({ maxQueryMemoryBytes: 20_000 }, `${all} | logfmt | sort by user`),
    /allows 20000;/,
  );
});

test("context and explain requests obey the query limits", async () => {
  const { signal } = new AbortController();
  const countContextWithLimits = async (limits: Partial<Limits>) => {
    const { querier } = await startServer(limits);
    const matchers = [{ name: "app", op: "=", value: "a1" }] as const;
    const request = { matchers, time: START + 9n * SECOND, before: 20, after: 1 };
    const { result } = await querier.context([SINGLE_TENANT], request, signal);
    return result.kind === "streams" ? result.streams[0]!.entries.length : -1;
  };
  // The result has the line at second 9, one line after it and nine before it. A maximum length of
  // 6 s leaves only three of the nine.
  assert.equal(await countContextWithLimits({}), 11);
  assert.equal(await countContextWithLimits({ maxQueryLengthMs: 6000 }), 5);
  // The clock is at START, so the lookback covers every line.
  assert.equal(await countContextWithLimits({ maxQueryLookbackMs: 4000 }), 11);
  await assert.rejects(
    countContextWithLimits({ requiredLabels: ["zone"] }),
    /missing required matchers \[zone\]/,
  );

  const explain = async ({
    analyze = false,
    query = '{app=~".+"}',
    maxQueryBytesRead = 50_000,
  }) => {
    const { querier } = await startServer({ maxQueryBytesRead });
    return await querier.explain([SINGLE_TENANT], createRangeRequest(query), { analyze, signal });
  };
  assert.match((await explain({ analyze: false })).text, /estimated: 8 streams/);
  await assert.rejects(explain({ analyze: true }), /would read too many bytes/);
  const filters = (count: number) => `{app=~".+"} ${'|= "a" '.repeat(count)}`;
  // Only an analyzed query is limited to 100 stages. The 0 disables the byte limit.
  await assert.rejects(
    explain({ analyze: true, query: filters(101), maxQueryBytesRead: 0 }),
    /explain_stages: 101, limit: 100/,
  );
  assert.match(
    (await explain({ analyze: true, query: filters(100), maxQueryBytesRead: 0 })).text,
    /estimated: 8 streams/,
  );
  assert.match(
    (await explain({ analyze: false, query: filters(101) })).text,
    /estimated: 8 streams/,
  );
});

test("lines older than max_query_lookback have no context", async () => {
  const server = await startServer({ maxQueryLookbackMs: 4000 });
  await server.clock.advance(12_000);
  const countContextLines = async (second: bigint) => {
    const matchers = [{ name: "app", op: "=", value: "a1" }] as const;
    const request = { matchers, time: START + second * SECOND, before: 20, after: 0 };
    const { signal } = new AbortController();
    const { result } = await server.querier.context([SINGLE_TENANT], request, signal);
    return result.kind === "streams" ? result.streams[0]!.entries.length : -1;
  };
  // At second 12, the lookback reaches second 8, which leaves the lines at seconds 8, 9 and 10.
  assert.equal(await countContextLines(10n), 3);
  await assert.rejects(countContextLines(7n), /no such line at/);
});

test("query_timeout ends a query that takes too long by the clock", async () => {
  const server = await startServer({ queryTimeoutMs: 5000 });
  const { querier, clock } = server;
  const { sleepers } = clock;
  const { batches } = querier.lines(
    [SINGLE_TENANT],
    createRangeRequest('{app=~".+"}', Number.POSITIVE_INFINITY),
    new AbortController().signal,
  );
  const iterator = batches[Symbol.asyncIterator]();
  // Time spent by a slow consumer does not count toward the timeout.
  await iterator.next();
  await clock.advance(60_000);
  // No timeout timer is left running between batches.
  assert.equal(clock.sleepers, sleepers);
  await iterator.return?.();

  // Time spent waiting for a source does count.
  const slowQuerier = new Querier({
    sources: [{ ...EMPTY_SOURCE, streams: () => clock.sleep(6000).then(() => []) }],
    limits: { forTenant: () => ({ ...DEFAULT_LIMITS, queryTimeoutMs: 5000 }) },
    clock,
  });
  const { signal } = new AbortController();
  for (const query of ['{app="a"}', 'rate({app="a"}[1m])']) {
    const running = slowQuerier
      .prepare([SINGLE_TENANT], createRangeRequest(query))
      .run(signal)
      .catch((thrown) => thrown);
    await clock.advance(6000);
    const error = await running;
    assert.ok(error instanceof LimitExceeded, String(error));
    assert.deepEqual([error.limit, error.status], ["query_timeout", 504]);
    assert.match(error.message, /^Request timed out, decrease the duration of the request /);
  }
});

const EMPTY_SOURCE: LogSource = {
  streams: async () => [],
  labelNames: async () => [],
  labelValues: async () => [],
  series: async () => [],
  volume: async () => [],
};

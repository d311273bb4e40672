/** Replays Grafana's recorded requests (fixtures/http/grafana.json) against an in-memory server. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";

interface Case {
  readonly name: string;
  readonly request: {
    readonly method: string;
    readonly url: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: string;
  };
  readonly want: Expectation;
}

interface Expectation {
  readonly status: number;
  readonly type?: string;
  /** The expected `Content-Encoding`, or "" for an uncompressed response. */
  readonly encoding?: string;
  /** The exact response text. */
  readonly text?: string;
  /** The expected JSON body, ignoring `stats`. */
  readonly body?: unknown;
  /** Properties that the JSON body must contain. */
  readonly subset?: object;
  /** The body's top-level keys. */
  readonly has?: readonly string[];
  /** Metrics of the result, in any order. */
  readonly metrics?: readonly unknown[];
  /** Lines of the result, in order. */
  readonly lines?: readonly string[];
}

interface Body {
  readonly data?: {
    stats?: unknown;
    readonly result: readonly { metric?: unknown; values: readonly (readonly string[])[] }[];
  };
}

const { push: pushBodies, cases } = JSON.parse(
  readFileSync(new URL("../../../fixtures/http/grafana.json", import.meta.url), "utf8"),
) as { push: readonly unknown[]; cases: readonly Case[] };

const LIMITS = { volumeEnabled: true, discoverLogLevels: true, logLevelFields: ["level"] };

async function setup(): Promise<InMemoryServer> {
  const tenantLimits = () => ({ volume_enabled: true });
  const limitsPage = { getAll: tenantLimits, getPublished: tenantLimits };
  // This enables the tail routes, but never upgrades a request.
  const upgrade = () => undefined;
  const http = { compressResponses: true };
  const options = {
    limits: LIMITS,
    patterns: true,
    http,
    serviceOverrides: { limitsPage, upgrade },
  };
  const server = await new InMemoryServer(options).start();
  await server.clock.advance(60_000);
  for (const body of pushBodies) {
    const response = await server.request("/loki/api/v1/push", {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
    });
    assert.equal(response.status, 204, await response.text());
  }
  return server;
}

async function replayAndCheck(
  server: InMemoryServer,
  { name, request, want }: Case,
): Promise<void> {
  const { url, ...init } = request;
  const response = await server.request(url, init);
  const encoding = response.headers.get("content-encoding") ?? "";
  const text = await readBodyText(response, encoding);
  assert.equal(response.status, want.status, `${name}: ${text}`);
  if (want.encoding !== undefined) assert.equal(encoding, want.encoding, name);
  if (want.type !== undefined) assert.equal(response.headers.get("content-type"), want.type, name);
  if (want.text !== undefined) assert.equal(text, want.text, name);
  if (response.status !== 200) return;
  const body = JSON.parse(text) as Body;
  delete body.data?.stats;
  if (want.body !== undefined) assert.deepEqual(body, want.body, name);
  if (want.has !== undefined) assert.deepEqual(Object.keys(body), want.has, name);
  if (want.subset !== undefined) assertSubset(body, want.subset, name);
  const result = body.data?.result ?? [];
  if (want.metrics !== undefined) {
    const metrics = result.map(({ metric }) => JSON.stringify(metric)).sort();
    assert.deepEqual(metrics, want.metrics.map((metric) => JSON.stringify(metric)).sort(), name);
  }
  if (want.lines !== undefined) {
    const lines = result.flatMap(({ values }) => values.map(([, line]) => line));
    assert.deepEqual(lines, want.lines, name);
  }
}

async function readBodyText(response: Response, encoding: string): Promise<string> {
  if (encoding !== "gzip") return await response.text();
  return gunzipSync(new Uint8Array(await response.arrayBuffer())).toString();
}

function assertSubset(value: unknown, part: object, name: string): void {
  for (const [key, want] of Object.entries(part)) {
    const actual = (value as Record<string, unknown>)[key];
    if (typeof want === "object") assertSubset(actual, want, name);
    else assert.equal(actual, want, `${name}: ${key}`);
  }
}

for (const testCase of cases) {
  test(`Grafana: ${testCase.name}`, async () => {
    const server = await setup();
    // Each case has its own server, so replay the earlier writes first.
    const index = cases.indexOf(testCase);
    for (const earlierCase of cases.slice(0, index)) {
      if (earlierCase.request.method === "POST") await replayAndCheck(server, earlierCase);
    }
    await replayAndCheck(server, testCase);
  });
}

/** Tests that every refused push is counted and logged, and that its lines do not count as accepted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Pusher } from "../../ports/pusher.ts";
import { SimClock } from "../../sim/clock.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { createHttpApp } from "./app.ts";

function setup(pusher: Pusher = { push: async () => {} }) {
  const clock = new SimClock();
  const metrics = new Metrics();
  const warnings: Record<string, unknown>[] = [];
  const logger = {
    log: (level: string, _message: string, fields = {}) => {
      if (level === "warn") warnings.push(fields);
    },
  };
  const limits = {
    forTenant: () => ({ ...DEFAULT_LIMITS, maxLineSize: 4, allowStructuredMetadata: true }),
  };
  const app = createHttpApp(testServices({ clock, metrics, logger, limits, pusher }));
  const post = async (path: string, body: unknown, headers = {}) => {
    const all = { "Content-Type": "application/json", "X-Scope-OrgID": "t", ...headers };
    const response = await app.request(path, {
      method: "POST",
      headers: all,
      body: JSON.stringify(body),
    });
    return { status: response.status, text: await response.text() };
  };
  const push = (lines: string[], { stream = { app: "x" } as object, headers = {} } = {}) => {
    const values = lines.map((line) => [`${clock.now()}`, line]);
    return post("/loki/api/v1/push", { streams: [{ stream, values }] }, headers);
  };
  const samples = (name: string) =>
    metrics
      .print()
      .match(new RegExp(`(?<=^${name}).*`, "gm"))
      ?.sort();
  return { clock, warnings, post, push, samples };
}

test("a push that is refused for any reason is counted and logged with its error", async () => {
  const { warnings, post, push, samples } = setup();
  const otlp = (...lines: string[]) => {
    const logRecords = lines.map((stringValue) => ({ body: { stringValue } }));
    const resource = { attributes: [{ key: "service.name", value: { stringValue: "x" } }] };
    return post("/otlp/v1/logs", { resourceLogs: [{ resource, scopeLogs: [{ logRecords }] }] });
  };
  assert.equal((await push(["ok"])).status, 204);
  const refused = [
    await push(["a"], { stream: { "k8s.pod": "x" } }),
    await push(["too long"]),
    await push(["a"], { headers: { "X-Scope-OrgID": "" } }),
    await push(["a"], { headers: { "Sec-Fetch-Site": "cross-site" } }),
  ];
  assert.deepEqual(
    warnings.map(({ status, err }) => ({ status, text: `${err}\n` })),
    refused,
  );
  await otlp("too long");
  await otlp("ok", "too long");
  assert.match(`${warnings.at(-1)!["err"]}`, /^Max entry size/);
  assert.deepEqual(samples("lokits_push_errors_total"), [
    '{status="200",setting="limits_config.max_line_size"} 1',
    '{status="400",setting=""} 1',
    '{status="400",setting="limits_config.max_line_size"} 2',
    '{status="401",setting=""} 1',
    '{status="403",setting=""} 1',
  ]);
});

test("each kind is logged once a minute, whatever tenants and labels the senders choose", async () => {
  const { clock, warnings, push, samples } = setup();
  for (let second = 0; second <= 120; second++) {
    const headers = { "X-Scope-OrgID": `tenant-${second}` };
    await push(["a"], { stream: { [`bad.name${second}`]: "x" }, headers });
    await clock.advance(1000);
  }
  assert.deepEqual(
    warnings.map(({ pushes, tenant }) => [pushes, tenant]),
    [
      [1, "tenant-0"],
      [60, "tenant-60"],
      [60, "tenant-120"],
    ],
  );
  assert.deepEqual(samples("lokits_push_errors_total"), ['{status="400",setting=""} 121']);
});

test("lines that the distributor or an ingester rejects do not count as accepted", async () => {
  const { push, samples } = setup({
    push: () => Promise.reject(new BadRequest("late", { entries: 1 })),
  });
  await push(["aa", "bb", "cc", "too long"]);
  assert.deepEqual(samples("lokits_accepted_lines_total"), ['{tenant="t"} 2']);
  assert.deepEqual(samples("lokits_accepted_bytes_total"), ['{tenant="t"} 4']);
});

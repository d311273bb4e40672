/**
 * Tests that the serverless worker accepts structured metadata only if the schema that it detects
 * in the bucket can store it (v13).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { workerClock } from "../../adapters/runtime/web/clock.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import type { Bindings } from "./bindings.ts";
import { InFlightOperations } from "./in-flight.ts";
import { type EdgeService, openEdgeService } from "./service.ts";
import { BASE_BINDINGS, buildS3Bindings, TOKEN } from "./testing/worker-harness.ts";

for (const [schema, status] of [
  ["v12", 400],
  ["v13", 204],
] as const) {
  test(`a push with metadata returns ${status} when the discovered schema is ${schema}`, async () => {
    const s3 = await new MockS3("S3").listen();
    try {
      await s3.makeBucket("logs");
      const open = (overrides: Bindings) =>
        openEdgeService(
          { ...buildS3Bindings(s3, "logs"), ...overrides },
          new InFlightOperations(workerClock),
        );
      // A first worker stores a chunk, from which the later workers discover the schema.
      const writer = await open({
        LOKITS_CONFIG: `${BASE_BINDINGS.LOKITS_CONFIG}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: ${schema}, index: {prefix: index_, period: 24h}}]`,
      });
      assert.equal((await push(writer, {})).status, 204);
      await writer.runJobs({ compacts: false });

      for (const config of [BASE_BINDINGS.LOKITS_CONFIG, 'compatibility: "3"', undefined]) {
        const edge = await open({ LOKITS_CONFIG: config });
        const response = await push(edge, { trace_id: "a1" });
        assert.equal(response.status, status, config ?? "no configuration");
        if (status === 400) assert.match(await response.text(), /structured metadata/);
        assert.equal((await push(edge, {})).status, 204);
      }
    } finally {
      await s3.close();
    }
  });
}

function push(edge: EdgeService, metadata: Record<string, string>): Promise<Response> {
  const values = [[`${Date.now()}000000`, "paid", metadata]];
  return edge.fetch(
    new Request("http://localhost/loki/api/v1/push", {
      method: "POST",
      headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" },
      body: JSON.stringify({ streams: [{ stream: { app: "shop" }, values }] }),
    }),
  );
}

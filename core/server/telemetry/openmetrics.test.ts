/** Tests the OpenMetrics 1.0.0 output of `/metrics`, and how the Accept header selects it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTestApp } from "../../../fixtures/http/test-app.ts";
import { negotiateFormat } from "./exposition.ts";
import { Metrics } from "./metrics.ts";

const TEXT_TYPE = "text/plain; version=0.0.4; charset=utf-8";
const OPENMETRICS_TYPE = "application/openmetrics-text; version=1.0.0; charset=utf-8";

test("counters, gauges and histograms are written in OpenMetrics format", () => {
  const metrics = new Metrics(
    new Map([["a_total", { kind: "counter", help: "What a is.", initial: [] }]]),
  );
  metrics.count("a_total", 2, { tenant: 'a"\\\n' });
  // OpenMetrics requires counters to end in `_total`, so this one gets the type `unknown`.
  metrics.count("loki_stream_sharding_count", 1);
  metrics.gauge("g", Number.NEGATIVE_INFINITY);
  metrics.observe("loki_ingester_chunk_utilization", 0.3);
  assert.equal(
    metrics.print("openmetrics"),
    `# HELP a What a is.
# TYPE a counter
a_total{tenant="a\\"\\\\\\n"} 2
# HELP g g.
# TYPE g gauge
g -Inf
# HELP loki_ingester_chunk_utilization loki ingester chunk utilization.
# TYPE loki_ingester_chunk_utilization histogram
loki_ingester_chunk_utilization_bucket{le="0.0"} 0
loki_ingester_chunk_utilization_bucket{le="0.2"} 0
loki_ingester_chunk_utilization_bucket{le="0.4"} 1
loki_ingester_chunk_utilization_bucket{le="0.6"} 1
loki_ingester_chunk_utilization_bucket{le="0.8"} 1
loki_ingester_chunk_utilization_bucket{le="1.0"} 1
loki_ingester_chunk_utilization_bucket{le="+Inf"} 1
loki_ingester_chunk_utilization_sum 0.3
loki_ingester_chunk_utilization_count 1
# HELP loki_stream_sharding_count loki stream sharding count.
# TYPE loki_stream_sharding_count unknown
loki_stream_sharding_count 1
# EOF
`,
  );
});

test("negotiateFormat() selects the highest weight, and the first on a tie", () => {
  const assertFormat = (accept: string, want: string) =>
    assert.equal(negotiateFormat(accept), want, accept);
  assertFormat("", "text");
  assertFormat("*/*", "text");
  assertFormat("text/html,application/xhtml+xml,*/*;q=0.8", "text");
  assertFormat("application/openmetrics-text", "openmetrics");
  assertFormat("application/openmetrics-text; version=1.0.0", "openmetrics");
  assertFormat("Application/OpenMetrics-Text;Version=1.0.0; charset=utf-8", "openmetrics");
  assertFormat("application/openmetrics-text;version=0.0.1", "text");
  assertFormat("application/openmetrics-text;version=2.0.0,text/plain", "text");
  assertFormat("text/plain,application/openmetrics-text", "text");
  assertFormat("text/plain;q=0.5,application/openmetrics-text;q=0.6", "openmetrics");
  assertFormat("application/openmetrics-text;q=0", "text");
  assertFormat("application/openmetrics-text;q=x", "text");
  // The Accept headers of Prometheus 2.42 and 3.0.
  assertFormat(
    "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
    "openmetrics",
  );
  assertFormat(
    "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2",
    "openmetrics",
  );
});

test("/metrics honours Accept and Accept-Encoding", async () => {
  const metrics = new Metrics();
  for (let index = 0; index < 100; index++) metrics.count("c_total", 1, { index: String(index) });
  const fetchResponseHeaders = async (headers: Readonly<Record<string, string>>) => {
    const response = await createTestApp({ metrics }).request("/metrics", { headers });
    return response.headers;
  };
  for (const [accept, type] of [
    ["*/*", TEXT_TYPE],
    ["application/openmetrics-text", OPENMETRICS_TYPE],
  ] as const) {
    const plain = await fetchResponseHeaders({ Accept: accept });
    assert.equal(plain.get("content-type"), type);
    assert.equal(plain.get("vary"), "Accept, Accept-Encoding");
    assert.equal(plain.get("content-encoding"), null);
    const compressed = await fetchResponseHeaders({ Accept: accept, "Accept-Encoding": "gzip" });
    assert.equal(compressed.get("content-encoding"), "gzip");
  }
});

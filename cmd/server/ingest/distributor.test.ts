/**
 * Tests that a distributor's metrics count a replicated push once for each ingester that got it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { msToNs } from "../../../core/model/time.ts";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { pushLines } from "../../testing/process.ts";

test("a replicated push counts one append for each replica, including the local one", async () => {
  await using cluster = await inProcessCluster(["write-0", "write-1"], {
    common: { replication_factor: 2 },
  });
  const url = await cluster.start("write-0");
  await cluster.start("write-1");
  const fetchMetrics = async () => (await fetch(`${url}/metrics`)).text();
  await until("both ingesters are active", async () =>
    (await fetchMetrics()).includes('ring_members{name="ingester",state="ACTIVE"} 2'),
  );
  await pushLines(url, { app: "web" }, [[msToNs(Date.now()), "line"]]);
  const nonZeroAppendCounter = /^loki_distributor_ingester_appends_total\S* ([1-9]\d*)/gm;
  const counters = (await fetchMetrics()).matchAll(nonZeroAppendCounter);
  const appendsPerIngester = Array.from(counters, ([, count]) => count);
  assert.deepEqual(appendsPerIngester, ["1", "1"]);
});

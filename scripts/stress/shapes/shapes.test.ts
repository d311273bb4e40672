/** Tests that loads which are extreme in one respect each are accepted, replayed and answered. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { expectOk, runQuery } from "../../harness/api.ts";
import { Testbed } from "../../harness/testbed.ts";
import { buildPushBody, SHAPES, type Shape } from "./loads.ts";
import { SHAPE_REQUESTS } from "./requests.ts";

for (const [name, shape] of Object.entries(SHAPES)) {
  test(`a load of the shape "${name}" survives a kill and a flush, and breaks no request`, async () => {
    const testbed = new Testbed({ scale: 1, limitsMib: {} });
    assert.ok(await testbed.run(() => checkShape(testbed, shape)));
  });
}

async function checkShape(testbed: Testbed, shape: Shape): Promise<void> {
  const fromMs = Date.now() - 300_000;
  const window = { start: `${fromMs / 1000 - 1}`, end: `${fromMs / 1000 + 240}` };
  const server = await testbed.startDefault("-ingester.max-global-streams-per-user=0");
  const countLines = async () => {
    const query = 'sum(count_over_time({app="a"}[1h]))';
    return (await runQuery(server.url("all"), "query", { query }))[0]!.value[1];
  };
  const headers = { "Content-Type": "application/json" };
  const body = buildPushBody(shape, 1, fromMs);
  await expectOk(fetch(`${server.url("all")}/loki/api/v1/push`, { method: "POST", headers, body }));
  const count = await countLines();
  await server.restart("all", "SIGKILL");
  assert.equal(await countLines(), count, "after the replay");
  for (const [name, { path, params, headers = {} }] of Object.entries(SHAPE_REQUESTS)) {
    const search = new URLSearchParams({ ...window, ...params });
    const response = await fetch(`${server.url("all")}/loki/api/v1/${path}?${search}`, { headers });
    const text = await response.text();
    // Limits may reject a request.
    assert.ok(response.status < 500, `${name}: ${text.slice(0, 500)}`);
  }
  await server.restart("all", "SIGTERM");
  assert.equal(await countLines(), count, "after the flush");
}

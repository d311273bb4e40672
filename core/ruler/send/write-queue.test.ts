import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { World } from "../../../fixtures/ruler/world.ts";
import { fromHex } from "../../bytes/text.ts";
import { Unavailable } from "../../model/errors.ts";

const RECORD = { record: "r", expr: "vector(1)" };
const client = {
  url: "http://prometheus.test/write",
  queue_config: { batch_send_deadline: "100ms", max_backoff: "100ms" },
};
const ruler = { remote_write: { enabled: true, clients: { main: client } } };

const times = (world: World) => world.samples().map(({ at }) => at);

test("what Prometheus missed is sent from the disk after a kill, in order and once", async () => {
  const world = new World().rules(RECORD);
  world.answer = () => "down";
  const { kill } = await world.start({ ruler });
  await world.until(3.5);
  kill();
  world.answer = () => 200;
  await world.start({ ruler });
  await world.until(5.5);
  assert.deepEqual(times(world), [1, 2, 3, 4, 5]);
  assert.deepEqual((await world.disk.folders("")).folders, []);
});

test("files of version 1 are sent, and a damaged one is counted and costs only itself", async () => {
  const world = new World({ from: 10 });
  const files: Record<string, string> = JSON.parse(
    readFileSync(new URL("../../../fixtures/ruler/spool-1.json", import.meta.url), "utf8"),
  );
  for (const [at, [key, hex]] of Object.entries(files).entries())
    await world.disk.put(key, fromHex(at === 1 ? hex.slice(2) : hex));
  await world.start({ ruler });
  await world.until(11);
  assert.deepEqual([times(world), world.counted("samples_failed_total")], [[1, 3], 1]);
});

test("without a disk samples wait in memory, and no longer than wal.max_age", async () => {
  const world = new World().rules(RECORD);
  world.disk.put = () => Promise.reject(new Unavailable("no space left"));
  world.answer = () => 500;
  await world.start({ ruler: { ...ruler, wal: { max_age: "2s" } } });
  await world.until(4.5);
  world.answer = () => 200;
  await world.until(4.9);
  assert.deepEqual([times(world), world.counted("samples_failed_total")], [[3, 4], 2]);
});

test("a tenant has its own address, headers and relabelling, and cannot pass for another", async () => {
  const world = new World().rules(RECORD, { ...RECORD, record: "dropped" });
  const main = {
    ...{ url: "http://own.test/write", headers: { "X-Team": 7, "X-Scope-OrgID": "other" } },
    write_relabel_configs: [
      { source_labels: ["__name__"], regex: "r", action: "keep" },
      { target_label: "n", replacement: 1 },
    ],
  };
  await world.start({ ruler, overrides: { ruler_remote_write_config: { main } } });
  await world.until(1.5);
  assert.deepEqual(world.samples("own.test"), [
    { labels: { __name__: "r", n: "1" }, at: 1, value: "1" },
  ]);
  assert.deepEqual(
    world.posts.map(({ headers }) => [headers["x-team"], headers["x-scope-orgid"]]),
    [["7", "t"]],
  );
});

test("a tenant may have remote write turned off", async () => {
  const world = new World().rules(RECORD);
  await world.start({ ruler, overrides: { ruler_remote_write_disabled: true } });
  await world.until(2.5);
  assert.deepEqual([world.posts, world.counted("evaluations_total")], [[], 2]);
});

test("samples wait while the receiver refuses the credentials", async () => {
  const world = new World().rules(RECORD);
  await world.start({ ruler });
  for (const [index, status] of [401, 403, 200].entries()) {
    world.answer = () => status;
    await world.until(index + 1.5);
  }
  assert.deepEqual(times(world), [1, 2, 3]);
});

test("backlog and lag are reported while the receiver is down", async () => {
  const world = new World().rules(RECORD);
  const state = () => ({
    ready: world.counted("appender_ready"),
    pending: world.counted("samples_pending"),
    lag: Math.round(
      world.counted("highest_timestamp_in_seconds") -
        world.counted("highest_sent_timestamp_seconds"),
    ),
  });
  await world.start({ ruler });
  await world.until(1.5);
  world.answer = () => "down";
  await world.until(3.5);
  assert.deepEqual(state(), { ready: 1, pending: 2, lag: 2 });
  world.answer = () => 200;
  await world.until(3.9);
  assert.deepEqual(state(), { ready: 1, pending: 0, lag: 0 });
  assert.equal(world.counted("cortex_prometheus_rule_group_rules"), 1);
});

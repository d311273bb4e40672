/** Tests the remote write of rule samples: buffering on disk, retries and per-tenant settings. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { RulerHarness } from "../../../fixtures/ruler/harness.ts";
import { Unavailable } from "../../model/errors.ts";

const RECORDING_RULE = { record: "r", expr: "vector(1)" };
const client = {
  url: "http://prometheus.test/write",
  queue_config: { batch_send_deadline: "100ms", max_backoff: "100ms" },
};
const ruler = { remote_write: { enabled: true, clients: { main: client } } };

/**
 * Returns the timestamps of the delivered samples, in simulated seconds. The rule produces one
 * sample a second.
 */
const listSampleTimes = (harness: RulerHarness) => harness.samples().map(({ at }) => at);

test("unsent samples are sent from disk after a kill, in order and once", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE);
  harness.respond = () => "down";
  const { kill } = await harness.start({ ruler });
  await harness.advanceTo(3.5);
  kill();
  harness.respond = () => 200;
  await harness.start({ ruler });
  await harness.advanceTo(5.5);
  assert.deepEqual(listSampleTimes(harness), [1, 2, 3, 4, 5]);
  assert.deepEqual((await harness.disk.folders("")).folders, []);
});

test("version 1 spool files are sent, and a corrupt one is counted and skipped", async () => {
  const harness = new RulerHarness({ from: 10 });
  // The fixture has three files in hex, with one sample each for seconds 1, 2 and 3.
  const files: Record<string, string> = JSON.parse(
    readFileSync(new URL("../../../fixtures/ruler/spool-1.json", import.meta.url), "utf8"),
  );
  for (const [index, [key, hex]] of Object.entries(files).entries()) {
    // Corrupt the second file by dropping its first byte.
    await harness.disk.put(key, Uint8Array.fromHex(index === 1 ? hex.slice(2) : hex));
  }
  await harness.start({ ruler });
  await harness.advanceTo(11);
  assert.deepEqual(listSampleTimes(harness), [1, 3]);
  assert.equal(harness.sumMetric("samples_failed_total"), 1);
});

test("without a disk samples wait in memory, and no longer than wal.max_age", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE);
  harness.disk.put = () => Promise.reject(new Unavailable("no space left"));
  harness.respond = () => 500;
  await harness.start({ ruler: { ...ruler, wal: { max_age: "2s" } } });
  await harness.advanceTo(4.5);
  harness.respond = () => 200;
  await harness.advanceTo(4.9);
  assert.deepEqual(listSampleTimes(harness), [3, 4]);
  assert.equal(harness.sumMetric("samples_failed_total"), 2);
});

test("a tenant has its own URL, headers and relabelling, and cannot impersonate another", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE, {
    ...RECORDING_RULE,
    record: "dropped",
  });
  const main = {
    url: "http://own.test/write",
    headers: { "X-Team": 7, "X-Scope-OrgID": "other" },
    write_relabel_configs: [
      { source_labels: ["__name__"], regex: "r", action: "keep" },
      { target_label: "n", replacement: 1 },
    ],
  };
  await harness.start({ ruler, overrides: { ruler_remote_write_config: { main } } });
  await harness.advanceTo(1.5);
  assert.deepEqual(harness.samples("own.test"), [
    { labels: { __name__: "r", n: "1" }, at: 1, value: "1" },
  ]);
  assert.deepEqual(
    harness.posts.map(({ headers }) => [headers["x-team"], headers["x-scope-orgid"]]),
    [["7", "t"]],
  );
});

test("a tenant may have remote write turned off", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE);
  await harness.start({ ruler, overrides: { ruler_remote_write_disabled: true } });
  await harness.advanceTo(2.5);
  assert.deepEqual([harness.posts, harness.sumMetric("evaluations_total")], [[], 2]);
});

test("samples are kept while the receiver rejects the credentials", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE);
  await harness.start({ ruler });
  for (const [index, status] of [401, 403, 200].entries()) {
    harness.respond = () => status;
    await harness.advanceTo(index + 1.5);
  }
  assert.deepEqual(listSampleTimes(harness), [1, 2, 3]);
});

test("backlog and lag are reported while the receiver is down", async () => {
  const harness = new RulerHarness().setRules(RECORDING_RULE);
  const state = () => ({
    ready: harness.sumMetric("appender_ready"),
    pending: harness.sumMetric("samples_pending"),
    lag: Math.round(
      harness.sumMetric("highest_timestamp_in_seconds") -
        harness.sumMetric("highest_sent_timestamp_seconds"),
    ),
  });
  await harness.start({ ruler });
  await harness.advanceTo(1.5);
  harness.respond = () => "down";
  await harness.advanceTo(3.5);
  assert.deepEqual(state(), { ready: 1, pending: 2, lag: 2 });
  harness.respond = () => 200;
  await harness.advanceTo(3.9);
  assert.deepEqual(state(), { ready: 1, pending: 0, lag: 0 });
  assert.equal(harness.sumMetric("cortex_prometheus_rule_group_rules"), 1);
});

/**
 * Tests that alerts are neither lost nor repeated when a ruler restarts or takes over another
 * ruler's groups. The notifications are compared with those of an undisturbed ruler.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { lineAt, RulerHarness, type RunningRuler } from "../../fixtures/ruler/harness.ts";
import { ZERO_MS } from "../../fixtures/ruler/receivers.ts";
import { fromUtf8, utf8 } from "../lib/bytes/text.ts";
import { checkTenant } from "../model/tenant.ts";
import { RING_KEYS } from "../ports/ring.ts";
import { Random } from "../sim/random.ts";

const ruler = { webhook_url: "http://hook.test/secret" };
const EXPR = 'sum(count_over_time({app="x"}[2s]))';

/**
 * Creates an empty ring of rulers, with four rule groups and log lines that trigger them. Rulers
 * send a heartbeat only when they join. `isByRule` shards single rules instead of groups, and
 * `shardSize` is the number of rulers per tenant (0 for all).
 */
function createCluster(
  seed: number,
  { isByRule = false, shardSize = 0, heartbeatTimeoutMs = 0 } = {},
) {
  const harness = new RulerHarness();
  const random = new Random(seed);
  harness.random = new Random(seed);
  const groups = [0, 1, 2, 3].map((index) => ({
    name: `${index} group`,
    rules: [
      { alert: `For${index}`, expr: EXPR, for: `${index}s` },
      { alert: `Kept${index}`, expr: EXPR, keep_firing_for: `${index}s` },
    ],
  }));
  harness.files.set("t/r", JSON.stringify({ groups }));
  harness.setLines(
    [1, 2, 3, 4, 5, 9, 10, 11, 12].map((second) => lineAt(second, { app: "x" }, "boom")),
  );
  const settings = {
    ...ruler,
    enable_sharding: true,
    sharding_algo: isByRule ? "by-rule" : "by-group",
    sharding_strategy: "shuffle-sharding",
    ring: { heartbeat_period: "1h", heartbeat_timeout: `${heartbeatTimeoutMs}ms` },
  };
  const overrides = { ruler_tenant_shard_size: shardSize };
  const rulers = new Map<string, RunningRuler>();
  const join = async (id: string) => {
    rulers.set(id, await harness.start({ id, ruler: settings, overrides }));
  };
  const leave = async (id: string, method: "stop" | "kill") => {
    await harness.ringStore.update(
      `rulers/${RING_KEYS.ruler}`,
      (all) => new Map([...all].filter(([other]) => other !== id)),
    );
    await rulers.get(id)![method]();
    rulers.delete(id);
  };
  return { harness, random, rulers, join, leave };
}

/**
 * Lists the alerts that a host received, each as its name, start time and, if resolved, end time.
 */
function listReceivedAlerts(harness: RulerHarness, host: string): string[] {
  return harness
    .alerts(host)
    .map(
      ({ labels, startsAt, endsAt, at }) =>
        `${labels["alertname"]} ${startsAt} ${endsAt > at ? "" : endsAt}`,
    )
    .sort();
}

test("alerts start and end at the same times when rulers are stopped, killed or added", async () => {
  const baseline = createCluster(0);
  await baseline.join("only");
  await baseline.harness.advanceTo(19);
  const expected = listReceivedAlerts(baseline.harness, "hook.test");
  // Six rules fire and resolve for each of the two bursts of lines (24 notifications). Kept2 and
  // Kept3 keep firing through the pause, and add two each.
  assert.equal(expected.length, 28);
  for (const seed of [1, 2, 3, 4]) {
    const { harness, random, rulers, join, leave } = createCluster(seed, { isByRule: seed > 2 });
    // Rulers poll the ring once a second. Each change falls after an evaluation and before the
    // poll.
    await harness.advanceTo(0.9);
    await join("first");
    for (let second = 1; second < 18; second++) {
      await harness.advanceTo(second + 0.2);
      if (random.chance(0.5))
        await leave(random.pick([...rulers.keys()]), random.pick(["stop", "kill"]));
      await harness.advanceTo(second + 0.9 - second / 100);
      if (rulers.size === 0 || random.chance(0.4)) await join(`r${second}`);
    }
    await harness.advanceTo(19);
    assert.deepEqual(
      [...new Set(listReceivedAlerts(harness, "am.test"))],
      expected,
      `seed ${seed}`,
    );
    assert.deepEqual(
      listReceivedAlerts(harness, "hook.test"),
      expected,
      `seed ${seed}: the webhook receives no duplicates`,
    );
  }
});

test("each group runs on one ruler, and a tenant uses only the rulers of its shard", async () => {
  for (const shardSize of [0, 1]) {
    const { harness, rulers, join } = createCluster(5, { shardSize });
    for (const id of ["a", "b", "c"]) await join(id);
    await harness.advanceTo(1.5);
    const owned = [...rulers.values()].map((running) =>
      running.ruler.status(checkTenant("t")).map(({ name }) => name[0]),
    );
    assert.equal(owned.flat().sort().join(""), "0123");
    assert.equal(owned.filter((names) => names.length > 0).length === 1, shardSize === 1);
  }
});

test("a dead ruler's groups are taken over while it is still in the ring", async () => {
  const { harness, rulers, join } = createCluster(5, { heartbeatTimeoutMs: 4000 });
  await join("a");
  await harness.advanceTo(3.5);
  rulers.get("a")!.kill();
  await join("b");
  const owned = () => rulers.get("b")!.ruler.status(checkTenant("t"));
  assert.ok(owned().length < 4);
  await harness.advanceTo(6.5);
  const since = owned().flatMap(({ rules }) =>
    rules.flatMap(({ alerts }) => alerts.map(({ activeAtMs }) => activeAtMs - ZERO_MS)),
  );
  // All eight alerts, two per group, are still active since second 1.
  assert.deepEqual(since, Array(8).fill(1000));
});

/** The saved state of an alert `A` that has been firing since second 1. */
const SAVED_ALERTS_JSON = readFileSync(
  new URL("../../fixtures/ruler/alerts-1.json", import.meta.url),
  "utf8",
);
/** The key for the group that `setRules` creates. */
const SAVED_ALERTS_KEY = "lokits/alerts/t/3e0ea82b8e6c40701209513be25848e1";

// An alert that is not restored starts anew at second 11, the first evaluation.
const SAVED_ALERT_CASES = [
  { name: "of version 1 are restored", text: SAVED_ALERTS_JSON, startsAt: 1, isRewritten: false },
  {
    name: "that are damaged are logged and reset",
    // The edit invalidates the checksum.
    text: SAVED_ALERTS_JSON.replace('"value":"1"', '"value":"2"'),
    startsAt: 11,
    isRewritten: true,
  },
  {
    name: "of a later version are logged and left unchanged",
    text: '{"version":2}',
    startsAt: 11,
    isRewritten: false,
  },
];

for (const { name, text, startsAt, isRewritten } of SAVED_ALERT_CASES) {
  test(`saved alerts ${name}`, async () => {
    const harness = new RulerHarness({ from: 10 }).setRules({ alert: "A", expr: "vector(1)" });
    await harness.objects.put(SAVED_ALERTS_KEY, utf8(text));
    await harness.start();
    await harness.advanceTo(12);
    assert.deepEqual(
      harness.alerts().map((alert) => alert.startsAt),
      [startsAt],
    );
    assert.equal(
      harness.log.some(({ level }) => level === "warn"),
      text !== SAVED_ALERTS_JSON,
    );
    assert.equal(fromUtf8((await harness.objects.get(SAVED_ALERTS_KEY))!) !== text, isRewritten);
  });
}

test("alerts are sent while the bucket hangs, and their saved state is deleted with the group", async () => {
  const harness = new RulerHarness().setRules({ alert: "A", expr: "vector(1)" });
  const put = harness.objects.put.bind(harness.objects);
  harness.objects.put = (key, bytes) => harness.clock.sleep(5000).then(() => put(key, bytes));
  await harness.start();
  await harness.advanceTo(6.5);
  // The alert fires at second 1, and waits at most two seconds for the save.
  assert.deepEqual(
    harness.alerts().map(({ at }) => at),
    [3],
  );
  assert.ok(await harness.objects.get(SAVED_ALERTS_KEY));
  harness.files.clear();
  await harness.advanceTo(9);
  assert.equal(await harness.objects.get(SAVED_ALERTS_KEY), undefined);
});

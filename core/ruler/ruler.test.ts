/**
 * Tests the scheduling and evaluation of rule groups, including slow queries, failed queries and
 * broken files. Times are simulated seconds, and rules are evaluated once a second. Rule files are
 * named `<tenant>/<namespace>`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, RulerHarness } from "../../fixtures/ruler/harness.ts";
import { Unavailable } from "../model/errors.ts";

const ALWAYS_FIRING_RULE = { alert: "A", expr: "vector(1)" };
const COUNT_QUERY = 'sum(count_over_time({app="x"}[1h]))';

test("a group slower than its interval skips and counts evaluations, and blocks no other", async () => {
  const harness = new RulerHarness().setRules({ record: "slow", expr: "vector(2)" });
  harness.files.set("t/other", "groups: [{name: o, rules: [{record: quick, expr: vector(1)}]}]");
  const { runQuery } = harness;
  harness.runQuery = (tenant, request) =>
    harness.clock
      .sleep(request.query === "vector(2)" ? 2600 : 0)
      .then(() => runQuery(tenant, request));
  const { stop } = await harness.start();
  await harness.advanceTo(9.5);
  await stop();
  const times = (name: string) =>
    harness
      .samples()
      .filter(({ labels }) => labels["__name__"] === name)
      .map(({ at }) => at);
  // Each slow evaluation takes 2.6 s, so those due at 2, 4 and 5 are skipped.
  assert.deepEqual(times("slow"), [1, 3, 6]);
  assert.equal(times("quick").length, 9);
  assert.equal(harness.sumMetric("iterations_missed_total"), 3);
});

test("a broken file keeps its old rules running, is logged once with its position, and affects no other tenant", async () => {
  const harness = new RulerHarness().setRules(ALWAYS_FIRING_RULE);
  await harness.start();
  harness.files.set(
    "t/r.yaml",
    "groups:\n- name: g\n  rules:\n  - alert: A\n    expr: vector(1) >> 2\n",
  );
  harness.files.set("u/r.yaml", "groups: [{name: g, rules: [{alert: B, expr: vector(1)}]}]");
  await harness.advanceTo(8.5);
  // Each alert is sent when it fires, and again after the harness's resend delay of five seconds.
  assert.deepEqual(
    harness.alerts().map(({ labels }) => labels["alertname"]),
    ["A", "B", "A", "B"],
  );
  const errors = harness.log.filter(({ level }) => level === "error");
  assert.deepEqual(
    errors.map(({ group, rule, line, column }) => [group, rule, line, column]),
    [["g", "A", 5, 22]],
  );
});

test("a query that fails neither resolves an alert nor ends a series", async () => {
  const harness = new RulerHarness().setRules(ALWAYS_FIRING_RULE);
  const { runQuery } = harness;
  await harness.start();
  await harness.advanceTo(1.5);
  harness.runQuery = () => Promise.reject(new Unavailable("the querier is down"));
  await harness.advanceTo(4.5);
  harness.runQuery = runQuery;
  await harness.advanceTo(7.5);
  // The alert is sent at 1 and 7, and expires four resend delays (20 s) after each.
  assert.deepEqual(
    harness.alerts().map(({ startsAt, endsAt }) => [startsAt, endsAt]),
    [
      [1, 21],
      [1, 27],
    ],
  );
  assert.ok(harness.samples().every(({ value }) => value !== "stale"));
  // The evaluations at seconds 2, 3 and 4 failed.
  assert.equal(harness.sumMetric("evaluation_failures_total"), 3);
});

test("a group's evaluation offset survives a restart and is shared by groups over the same streams", async () => {
  const harness = new RulerHarness();
  const groups = ["x", "x", "y"].map((app, index) => ({
    name: `g${index}`,
    rules: [{ record: `r${index}`, expr: `absent_over_time({app="${app}"}[1m])` }],
  }));
  harness.files.set("t/r", JSON.stringify({ groups }));
  for (const end of [2.2, 5]) {
    // Undefined replaces the harness's fixed offset of 0 with the real computation.
    const { stop } = await harness.start({ getOffsetMs: undefined });
    await harness.advanceTo(end);
    await stop();
  }
  const offsets = (name: string) => [
    ...new Set(
      harness
        .samples()
        .filter(({ labels }) => labels["__name__"] === name)
        .map(({ at }) => (at % 1).toFixed(3)),
    ),
  ];
  assert.equal(offsets("r0").length, 1);
  assert.deepEqual(offsets("r0"), offsets("r1"));
  assert.notDeepEqual(offsets("r0"), offsets("r2"));
});

test("a tenant's delay shifts the query time, and ruler.sample_lines applies unless a rule opts out", async () => {
  const harness = new RulerHarness().setRules(
    { alert: "A", expr: COUNT_QUERY },
    { alert: "B", expr: COUNT_QUERY, annotations: { lokits_sample_lines: 0 } },
  );
  harness.setLines([
    lineAt(0.4, { app: "x" }, "old"),
    lineAt(0.5, { app: "x" }, "😀".repeat(600)),
    lineAt(2, { app: "x" }, "late"),
  ]);
  await harness.start({
    ruler: { sample_lines: 1 },
    overrides: { ruler_evaluation_delay_duration: "2s" },
  });
  await harness.advanceTo(4);
  // The evaluation at second 3 queries second 1, and is the first to find lines. The newest is cut
  // to at most 1000 UTF-16 units, of which each emoji takes two.
  assert.deepEqual(
    harness.alerts().map(({ startsAt, annotations }) => [startsAt, annotations]),
    [
      [3, { lokits_sample_lines: `${"😀".repeat(499)}…` }],
      [3, {}],
    ],
  );
});

test("by default, a rule whose range equals its interval sees lines that arrive seconds late", async () => {
  const expr = 'sum by (id) (count_over_time({app="x"}[10s]))';
  const harness = new RulerHarness().setRules({ alert: "A", expr });
  await harness.start({ ruler: { evaluation_interval: "10s" }, hasDefaultDelay: true });
  const lines = Array.from({ length: 30 }, (_, id) =>
    lineAt(id + 0.5, { app: "x", id: `${id}` }, "a"),
  );
  for (let id = 0; id < lines.length; id++) {
    await harness.advanceTo(id + 8.5);
    harness.setLines(lines.slice(0, id + 1));
  }
  await harness.advanceTo(60);
  assert.equal(new Set(harness.alerts().map(({ labels }) => labels["id"])).size, lines.length);
});

test("a new rule waits its full `for` duration regardless of earlier data", async () => {
  const harness = new RulerHarness();
  await harness.start({ ruler: { for_grace_period: "1s" } });
  harness.setRules({ ...ALWAYS_FIRING_RULE, for: "4s" });
  await harness.advanceTo(7);
  // The rule is loaded at second 1, becomes pending at 2, and fires four seconds later.
  assert.deepEqual(
    harness.alerts().map(({ startsAt }) => startsAt),
    [6],
  );
});

test("the rules of disabled tenants are not evaluated", async () => {
  for (const [ruler, count] of [
    [{ enabled_tenants: "u, t" }, 1],
    [{ enabled_tenants: "u" }, 0],
    [{ disabled_tenants: "t" }, 0],
  ] as const) {
    const harness = new RulerHarness().setRules(ALWAYS_FIRING_RULE);
    await harness.start({ ruler });
    await harness.advanceTo(2);
    assert.equal(harness.alerts().length, count);
  }
});

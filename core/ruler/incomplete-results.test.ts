/** Tests that a rule fails rather than use a result that may lack lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, RulerHarness } from "../../fixtures/ruler/harness.ts";
import { checkTenant } from "../model/tenant.ts";
import { asNote } from "../model/warnings.ts";
import { getRuleHealth, getRuleState } from "./status.ts";

const COUNT = 'count_over_time({app="a"}[1h])';
const LINES = [lineAt(0, { app: "a" }, "failed")];

async function start(...rules: object[]) {
  const harness = new RulerHarness().setRules(...rules);
  harness.setLines(LINES);
  const { ruler } = await harness.start();
  await harness.advanceTo(2.5);
  const listRules = () => ruler.status(checkTenant("t"))[0]!.rules;
  const describe = () => listRules().map((rule) => `${getRuleState(rule)} ${getRuleHealth(rule)}`);
  return { harness, listRules, describe };
}

test("with an incomplete result, rules keep their state, report it and record nothing", async () => {
  const { harness, listRules, describe } = await start(
    { alert: "Failures", expr: `${COUNT} > 0` },
    { alert: "Silence", expr: 'absent_over_time({app="a"}[1h])' },
    { record: "lines", expr: `sum(${COUNT}) or vector(0)` },
  );
  harness.setLines([]);
  harness.listWarnings = () => [asNote("old index"), "chunk x: no such object"];
  await harness.advanceTo(40.5);
  assert.deepEqual(describe(), ["firing err", "inactive err", "inactive err"]);
  assert.match(listRules()[0]!.error, /incomplete: chunk x: no such object$/);
  assert.equal(Math.max(...harness.samples().map(({ at }) => at)), 2);
  assert.equal(harness.sumMetric("lokits_incomplete_results_total"), 38);
  assert.ok(harness.alerts().at(-1)!.endsAt > 41, "Alertmanager would report it as resolved");

  harness.setLines(LINES);
  harness.listWarnings = () => [asNote("old index")];
  await harness.advanceTo(50);
  assert.deepEqual(describe(), ["firing ok", "inactive ok", "inactive ok"]);
  for (const { labels, startsAt, endsAt, at } of harness.alerts())
    assert.deepEqual([labels["alertname"], startsAt, endsAt > at], ["Failures", 1, true]);
});

test("an incomplete result fails a rule through a label's template, but not an annotation's", async () => {
  const count = `{{ query \`${COUNT}\` | first | value }}`;
  const { harness, describe } = await start(
    { alert: "Label", expr: "vector(1)", labels: { count } },
    { alert: "Annotation", expr: "vector(1)", annotations: { count } },
  );
  harness.listWarnings = (query) => (query === COUNT ? ["chunk x: no such object"] : []);
  await harness.advanceTo(10);
  assert.deepEqual(describe(), ["firing err", "firing ok"]);
  assert.ok(harness.alerts().every(({ startsAt }) => startsAt === 1));
  assert.match(harness.alerts().at(-1)!.annotations["count"]!, /incomplete/);
});

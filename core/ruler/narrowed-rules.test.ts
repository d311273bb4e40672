/** Tests that a rule shows no state that was computed from streams which it no longer reads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, RulerHarness, type RunningRuler } from "../../fixtures/ruler/harness.ts";
import { parseSelector } from "../logql/syntax/parse.ts";
import { checkTenant } from "../model/tenant.ts";
import { restrictStatus } from "./status.ts";
import { decodeSaved, encodeSaved } from "./store/saved-alerts.ts";

const count = (selector: string) => `sum by (team) (count_over_time(${selector}[1m]))`;
const SHOP = '{team="shop"}';
const ALL = '{team=~".+"}';
const NARROW = {
  alert: "A",
  expr: count(SHOP),
  keep_firing_for: "1h",
  annotations: { lines: "{{ .Lines }}" },
};
const WIDER = {
  "a firing alert": { expr: count(ALL) },
  "a pending alert": { expr: count(ALL), for: "1h" },
  "a second selector": { expr: `${count(SHOP)} or ${count('{team="bank"}')}` },
  "a template's query": { annotations: { all: `{{ query \`${count(ALL)}\` }}` } },
  "an error": { expr: `count_over_time(${ALL} | json [1m])` },
};

const CHANGES: Record<
  string,
  (harness: RulerHarness, running: RunningRuler) => Promise<RunningRuler>
> = {
  "an edit": async (_, running) => {
    running.ruler.requestReload();
    return running;
  },
  "a restart": async (harness, running) => {
    await running.stop();
    return await harness.start();
  },
  "an upgrade": async (harness, running) => {
    await running.stop();
    for (const { key } of await Array.fromAsync(harness.objects.list(""))) {
      const { atMs, rules } = decodeSaved((await harness.objects.get(key))!);
      const earlier = rules.map(({ identity, alerts }) => ({ identity, alerts }));
      await harness.objects.put(key, encodeSaved({ atMs, rules: earlier }));
    }
    return await harness.start();
  },
};

async function startWith(rule: object) {
  const harness = new RulerHarness().setRules(rule);
  harness.setLines(["bank", "shop"].map((team) => lineAt(0, { team }, `line of ${team}`)));
  const running = await harness.start();
  await harness.advanceTo(1.2);
  return { harness, running };
}

function show({ ruler }: RunningRuler, selector?: string): string {
  const status = { groups: ruler.status(checkTenant("t")), warnings: [] };
  return JSON.stringify(restrictStatus(status, selector ? [parseSelector(selector)] : undefined));
}

for (const [change, apply] of Object.entries(CHANGES)) {
  for (const [name, wider] of Object.entries(WIDER)) {
    test(`a rule narrowed in ${change} reveals nothing through ${name}`, async () => {
      const { harness, running } = await startWith({ ...NARROW, ...wider });
      assert.match(show(running), /bank/);
      const narrowed = await apply(harness.setRules(NARROW), running);
      for (const second of [1.8, 4.5]) {
        await harness.advanceTo(second);
        assert.match(show(narrowed, SHOP), /count_over_time/);
        assert.doesNotMatch(show(narrowed, SHOP), /bank/);
      }
      assert.match(show(narrowed, SHOP), /line of shop/);
    });
  }

  test(`a new threshold or a wider selector in ${change} keeps a firing alert`, async () => {
    for (const expr of [`${count(SHOP)} > 0.5`, count(ALL)]) {
      const { harness, running } = await startWith(NARROW);
      await apply(harness.setRules({ ...NARROW, expr }), running);
      await harness.advanceTo(9);
      const alerts = harness.alerts().filter(({ labels }) => labels["team"] === "shop");
      assert.ok(alerts.length > 1);
      assert.deepEqual(new Set(alerts.map(({ startsAt }) => startsAt)), new Set([1]));
    }
  });
}

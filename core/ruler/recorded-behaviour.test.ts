/**
 * Tests what the ruler sends to Alertmanager and Prometheus when these fail, when rules change and
 * when it restarts, by replaying scenarios that were recorded with Loki.
 *
 * Every scenario has one rule and the same timeline: the ruler starts, the rule may be changed, and
 * the ruler is stopped and restarted. All times are seconds into the recording.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, RulerHarness } from "../../fixtures/ruler/harness.ts";
import { decodeAlerts, decodeSamples } from "../../fixtures/ruler/receivers.ts";
import { isNear, loadRecording } from "../../fixtures/ruler/recorded.ts";

interface RecordedScenario {
  /** The alerts that Loki sent to Alertmanager. `at` is the time of sending. */
  readonly posts: {
    at: number;
    status: number;
    startsAt: number;
    endsAt: number;
    annotations: object;
  }[];
  /**
   * The remote write requests. `first` is the time of the first sample, and `stale` is the number
   * of stale markers.
   */
  readonly writes: { at: number; first: number; stale: number }[];
}

const { tenants: RECORDINGS } = loadRecording<{ tenants: Record<string, RecordedScenario> }>(
  "behaviour",
);
const RULES_CHANGED_AT = 12.4;
const STOPPED_AT = 26.04;
const RESTARTED_AT = 27.54;
const ALERTING_RULE = { alert: "A", expr: 'sum(count_over_time({app="probe"}[1h])) > 0' };
const RECORDING_RULE = { record: "r", expr: "vector(1)" };

interface Scenario {
  /** The scenario's key in `RECORDINGS`. */
  readonly name: string;
  readonly rule: object;
  readonly changeRules?: (harness: RulerHarness) => void;
  /** The HTTP status with which Alertmanager and Prometheus respond. */
  readonly receiverStatus?: number;
}

/** Runs a scenario, and leaves the ruler stopped at the time when Loki was restarted. */
async function replayUntilRestart({ name, rule, changeRules, receiverStatus = 200 }: Scenario) {
  const { posts, writes: lokiWrites } = RECORDINGS[name]!;
  const harness = new RulerHarness({ from: -0.5 }).setRules(rule);
  harness.setLines([lineAt(0.02, { app: "probe" }, "boom")]);
  harness.respond = () => receiverStatus;
  const startRuler = () =>
    harness.start({
      ruler: { for_grace_period: "2s" },
      // Evaluate at the same times as Loki did. Renaming the file shifted those times, which shows
      // from the third alert on.
      getOffsetMs: ({ group }) => {
        const isRenamed = group.namespace !== "r.yaml";
        const evaluatedAt = isRenamed ? posts[2]!.at : lokiWrites[0]!.first;
        return Math.round(1000 * evaluatedAt);
      },
    });
  const { stop } = await startRuler();
  await harness.advanceTo(RULES_CHANGED_AT);
  changeRules?.(harness);
  await harness.advanceTo(STOPPED_AT);
  const alerts = listSentAlerts(harness);
  const lokiAlerts = posts.filter(({ at }) => at < STOPPED_AT);
  await stop();
  await harness.advanceTo(RESTARTED_AT);
  return { harness, startRuler, alerts, lokiAlerts, lokiWrites };
}

function listSentAlerts(harness: RulerHarness) {
  return harness.postsTo("am.test").flatMap(decodeAlerts);
}

function listSentSamples(harness: RulerHarness) {
  return harness.postsTo("prometheus.test").flatMap(decodeSamples);
}

function renameRuleFile({ files }: RulerHarness): void {
  files.set("t/s.yaml", files.get("t/r.yaml")!);
  files.delete("t/r.yaml");
}

const SCENARIOS: readonly Scenario[] = [
  { name: "am-204", rule: ALERTING_RULE },
  { name: "am-400", rule: ALERTING_RULE, receiverStatus: 400 },
  { name: "removed", rule: ALERTING_RULE, changeRules: (harness) => harness.files.clear() },
  { name: "rec-removed", rule: RECORDING_RULE, changeRules: (harness) => harness.setRules() },
  {
    name: "changed-annotation",
    rule: ALERTING_RULE,
    changeRules: (harness) => harness.setRules({ ...ALERTING_RULE, annotations: { n: "new" } }),
  },
  { name: "file-renamed", rule: ALERTING_RULE, changeRules: renameRuleFile },
  { name: "for", rule: { ...ALERTING_RULE, for: "6s" } },
  { name: "restart-for", rule: { ...ALERTING_RULE, for: "6s" } },
];

for (const scenario of SCENARIOS) {
  test(`notifications match Loki, and a restart keeps startsAt: ${scenario.name}`, async () => {
    const { harness, startRuler, alerts, lokiAlerts, lokiWrites } =
      await replayUntilRestart(scenario);
    assert.equal(alerts.length, lokiAlerts.length);
    for (const [index, lokiAlert] of lokiAlerts.entries()) {
      for (const time of ["at", "startsAt", "endsAt"] as const)
        assert.ok(isNear(alerts[index]![time], lokiAlert[time]), `${time} of ${index}`);
      assert.deepEqual(alerts[index]!.annotations, lokiAlert.annotations);
    }

    await startRuler();
    await harness.advanceTo(RESTARTED_AT + 1.1);
    const alertsAfterRestart = listSentAlerts(harness).slice(alerts.length);
    assert.deepEqual(
      alertsAfterRestart.map(({ startsAt }) => startsAt),
      scenario.name.endsWith("removed") ? [] : [alerts.at(-1)!.startsAt],
    );

    const staleMarkers = listSentSamples(harness).filter(({ value }) => value === "stale");
    const lokiStaleMarkerCount = lokiWrites.reduce((sum, write) => sum + write.stale, 0);
    assert.equal(staleMarkers.length, lokiStaleMarkerCount);
  });
}

test("the `for` timer of a pending alert survives a restart, unlike in Loki", async () => {
  const rule = { ...ALERTING_RULE, for: "40s" };
  const { harness, startRuler, lokiWrites } = await replayUntilRestart({
    name: "restart-pending",
    rule,
  });
  await startRuler();
  await harness.advanceTo(42);
  const pendingSince = lokiWrites[0]!.first;
  assert.deepEqual(
    harness.alerts().map(({ startsAt }) => startsAt),
    [pendingSince + 40],
  );
});

test("after a 500 from Alertmanager, an alert is retried before its next regular resend", async () => {
  const scenario = { name: "am-500", rule: ALERTING_RULE, receiverStatus: 500 };
  const { alerts, lokiAlerts } = await replayUntilRestart(scenario);
  assert.ok(alerts.filter(({ at }) => at < lokiAlerts[1]!.at).length > 2);
  assert.ok(alerts.every(({ startsAt }) => isNear(startsAt, lokiAlerts[0]!.startsAt)));
});

test("after a 500 from Prometheus, the same samples are retried with Loki's backoff", async () => {
  const scenario = { name: "rw-500", rule: RECORDING_RULE, receiverStatus: 500 };
  const { harness, lokiWrites } = await replayUntilRestart(scenario);
  const writes = harness.postsTo("prometheus.test");
  for (const [index, lokiWrite] of lokiWrites.slice(0, 10).entries()) {
    assert.ok(isNear(writes[index]!.at - writes[0]!.at, lokiWrite.at - lokiWrites[0]!.at));
    assert.deepEqual(writes[index]!.body, writes[0]!.body);
  }
});

for (const receiverStatus of [400, 429]) {
  test(`after a ${receiverStatus} from Prometheus, samples count as failed and are not retried`, async () => {
    const { harness } = await replayUntilRestart({
      name: "rw-400",
      rule: RECORDING_RULE,
      receiverStatus,
    });
    const sampleTimes = listSentSamples(harness).map(({ at }) => at);
    // The rule was evaluated once a second until the ruler stopped.
    const evaluations = 27;
    assert.equal(sampleTimes.length, evaluations);
    assert.equal(new Set(sampleTimes).size, evaluations);
    assert.equal(harness.sumMetric("samples_failed_total"), evaluations);
  });
}

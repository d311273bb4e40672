/**
 * Evaluates rule files over the same lines and at the same timestamps as a recorded run of Loki,
 * and compares the API responses, notifications and written series. Times are seconds from the
 * recording's time 0. In recorded text, `{{…}}` is a placeholder for a value that varies, such as a
 * timestamp. docs/reference/ruler-differences.md lists the differences.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, RulerHarness } from "../../fixtures/ruler/harness.ts";
import { ZERO_MS } from "../../fixtures/ruler/receivers.ts";
import {
  isNear,
  loadRecording,
  type RecordedResponse,
  withEscapedLinks,
  withPlaceholders,
} from "../../fixtures/ruler/recorded.ts";
import { corpus } from "../../scripts/bench/corpus.ts";
import { fromUtf8 } from "../lib/bytes/text.ts";
import { createLabels } from "../lib/labels/labels.ts";

interface RecordedRun {
  /** What the rule files exercise. */
  readonly name: string;
  readonly files: Record<string, string>;
  /** The POSTs that Loki sent. `body_as` is the index of another POST with the same body. */
  readonly alertmanager: { at: string; path: string; body?: string; body_as?: number }[];
  readonly remote_write_series: number;
  /** The series that Loki wrote. Each item of `values` is a value and how often it repeats. */
  readonly remote_write: {
    labels: Record<string, string>;
    from: string;
    to: string;
    values: [string, number][];
  }[];
  /** The responses of the status API, keyed by the second at which they were requested. */
  readonly api: Record<string, { rules: string; alerts: string }>;
  /** Loki's response to a request for the list of all rules. */
  readonly loki_api: RecordedResponse;
  readonly log?: string[];
}

/** The seconds at which Loki loaded the rules, received the corpus, and the recording ended. */
const RULES_LOADED_AT = -24.5;
const LINES_PUSHED_AT = -9.2;
const ENDED_AT = 45.5;
/** Loki had not discovered an Alertmanager before this time. */
const DISCOVERED_AT = RULES_LOADED_AT + 5;
/** Enough time for an evaluation to finish. */
const EVALUATION_SECONDS = 0.015;
/** Each alert writes the series ALERTS and ALERTS_FOR_STATE. */
const SERIES_PER_ALERT = 2;

/** The lines that Loki received: generated logs, plus one error a second from two hosts. */
const LINES = [
  ...[...corpus({ seed: 41, lines: 300, pods: 1, span: 240 })].map((entry) => ({
    ...entry,
    labels: createLabels(entry.labels),
    metadata: [],
  })),
  ...Object.entries({ a: 15, b: 5 }).flatMap(([host, length]) =>
    Array.from({ length }, (_, second) =>
      lineAt(
        second + 0.002,
        { app: "probe", host },
        `level=error code=500 took=1.5s msg="boom ${second}"`,
      ),
    ),
  ),
];

/**
 * Matches one alert in a POST to Alertmanager. It ends with the escaped `]}` of its Grafana link.
 */
const SENT_ALERT = /\{"labels":.*?%5D%7D"\}/g;
/** Matches one alert in a response of the status API. */
const API_ALERT = /\{"labels":\{"alertname".*?"value":"[^"]*"\}/g;

for (const recorded of loadRecording<RecordedRun[]>("files")) {
  test(`evaluation matches Loki: ${recorded.name}`, async () => {
    const harness = new RulerHarness({ from: RULES_LOADED_AT });
    for (const [name, text] of Object.entries(recorded.files)) harness.files.set(`t/${name}`, text);
    const { request, stop } = await harness.start({
      ruler: { evaluation_interval: "2s", poll_interval: "1m", resend_delay: "10s" },
      getOffsetMs: ({ group }) => Math.round(findEvaluationTime(recorded, group.name) * 1000),
    });
    await harness.advanceTo(LINES_PUSHED_AT);
    harness.setLines(LINES);
    for (const [second, responses] of Object.entries(recorded.api)) {
      // Loki was queried slightly after that second, so wait for the last evaluation that it shows.
      const evaluatedAt = responses.rules.match(/(?<="lastEvaluation":"\{\{)[^}]+/g) ?? [second];
      await harness.advanceTo(Math.max(...evaluatedAt.map(Number)) + EVALUATION_SECONDS);
      for (const [path, expected] of Object.entries(responses)) {
        const { body } = await request("GET", `/prometheus/api/v1/${path}`);
        assertSameStatus(body, expected, recorded, `${path} at ${second}`);
      }
    }
    const { status, type, body } = recorded.loki_api;
    for (const path of ["/loki/api/v1/rules", "/api/prom/rules"])
      assert.deepEqual(await request("GET", path), { status, type, body });
    await harness.advanceTo(51);
    await stop();
    assertSameAlerts(harness, recorded);
    assertSameSeries(harness, recorded);
    assertSameErrors(harness, recorded);
  });
}

function assertSameStatus(
  body: string,
  expected: string,
  recorded: RecordedRun,
  message: string,
): void {
  const isOnlySizeRecorded = /^\{\{\d+ bytes/.test(expected);
  if (isOnlySizeRecorded) {
    assert.equal(body.match(API_ALERT)!.length * SERIES_PER_ALERT, recorded.remote_write_series);
    return;
  }
  const sortedExpected = sortAlerts(expected);
  assert.equal(withPlaceholders(sortAlerts(body), sortedExpected), sortedExpected, message);
}

function assertSameErrors(harness: RulerHarness, { log = [] }: RecordedRun): void {
  const lokiErrors = log.flatMap(
    (line) => /Evaluating rule failed.* err="(.*)"$/.exec(line)?.[1] ?? [],
  );
  const errors = harness.log.flatMap(({ err }) => err ?? []);
  assert.deepEqual(errors.sort(), lokiErrors.sort());
}

/** Returns a time at which Loki evaluated the group. */
function findEvaluationTime({ api, remote_write }: RecordedRun, group: string): number {
  const [, groupJson = ""] = api["+11"]!.rules.split(`{"name":${JSON.stringify(group)},"file"`);
  return Number(
    /"limit":\d+,"lastEvaluation":"\{\{(.*?)\}\}/.exec(groupJson)?.[1] ?? remote_write[0]!.from,
  );
}

/** Loki lists the alerts of a rule in any order. */
function sortAlerts(json: string): string {
  const sorted = (json.match(API_ALERT) ?? []).toSorted();
  return json.replace(API_ALERT, () => sorted.shift()!);
}

function assertSameAlerts(harness: RulerHarness, { alertmanager }: RecordedRun): void {
  const actual = harness.postsTo("am.test").filter(({ at }) => at > DISCOVERED_AT && at < ENDED_AT);
  const expected = alertmanager.filter(({ at }) => Number(at) < ENDED_AT);
  const alerts = actual.flatMap(({ at, url, body }) =>
    fromUtf8(body)
      .match(SENT_ALERT)!
      .map((text) => ({ at, url, text })),
  );
  let count = 0;
  for (const { at, path, body_as, body: ownBody } of expected) {
    const body = withEscapedLinks(ownBody ?? alertmanager[body_as!]!.body!);
    // A long body was shortened in the recording, and then states its number of alerts.
    count += Number(/(\d+) alerts in all/.exec(body)?.[1] ?? body.match(SENT_ALERT)!.length);
    const candidates = alerts.filter(
      (alert) => isNear(alert.at, Number(at)) && alert.url.endsWith(path),
    );
    for (const text of body.match(SENT_ALERT)!) {
      const sent = candidates.map((alert) => withPlaceholders(alert.text, text));
      assert.ok(sent.includes(text), `at ${at} ${text} is not among ${sent.slice(0, 3)}`);
    }
  }
  assert.equal(alerts.length, count);
  // A POST carries at most 64 alerts.
  assert.ok(actual.every(({ body }) => fromUtf8(body).match(SENT_ALERT)!.length <= 64));
}

function assertSameSeries(harness: RulerHarness, recorded: RecordedRun): void {
  const samples = harness
    .samples()
    .map((sample) => ({ ...sample, key: JSON.stringify(sample.labels) }));
  assert.equal(new Set(samples.map(({ key }) => key)).size, recorded.remote_write_series);
  for (const { labels, from, to, values } of recorded.remote_write) {
    const key = JSON.stringify(labels);
    // Loki writes no series of alerts for its first two evaluations.
    const lacksFirstSamples = "alertname" in labels && Number(from) < DISCOVERED_AT + 2;
    const first = lacksFirstSamples ? Number(from) - 0.1 : RULES_LOADED_AT;
    const last = values.at(-1)![0] === "stale" ? ENDED_AT : Number(to) + 0.1;
    const actual = samples.filter(
      (sample) => sample.key === key && sample.at > first && sample.at < last,
    );
    const expected = values.flatMap(([value, times]) => Array<string>(times).fill(value));
    // The value of ALERTS_FOR_STATE is a Unix time, recorded as a `unix` placeholder relative to
    // time 0. Allow a difference of one second, because time 0 was not on a whole second.
    const shown = actual.map(({ value }, index) => {
      const unix = /unix (\S+)\}\}/.exec(expected[index] ?? "")?.[1];
      return Math.abs(Number(value) - ZERO_MS / 1000 - Number(unix)) <= 1 ? expected[index] : value;
    });
    assert.deepEqual(shown, expected, key);
    assert.ok(isNear(actual[0]!.at, Number(from)), key);
  }
}

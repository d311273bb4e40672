/** The rules and lines that Loki had, at the moments at which Loki evaluated them. Differences: fixtures/ruler/README.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ZERO_MS } from "../../fixtures/ruler/receivers.ts";
import {
  isNear,
  type RecordedAnswer,
  recorded,
  withEscapedLinks,
  withTokens,
} from "../../fixtures/ruler/recorded.ts";
import { lineAt, World } from "../../fixtures/ruler/world.ts";
import { corpus } from "../../scripts/bench/corpus.ts";
import { fromUtf8 } from "../bytes/text.ts";
import { labelsOf } from "../labels/labels.ts";

interface Recorded {
  readonly name: string;
  readonly files: Record<string, string>;
  readonly alertmanager: { at: string; path: string; body?: string; body_as?: number }[];
  readonly remote_write_series: number;
  readonly remote_write: {
    labels: Record<string, string>;
    from: string;
    to: string;
    values: [string, number][];
  }[];
  readonly api: Record<string, { rules: string; alerts: string }>;
  readonly loki_api: RecordedAnswer;
  readonly log?: string[];
}

/** When Loki read the rules, when it got the corpus, and until when all was recorded. */
const [BEGAN, CORPUS, END] = [-24.5, -9.2, 45.5];
/** Before this Loki knew no Alertmanager. */
const DEAF_UNTIL = BEGAN + 5;

const LINES = [
  ...[...corpus({ seed: 41, lines: 300, pods: 1, span: 240 })].map((entry) => ({
    ...entry,
    labels: labelsOf(entry.labels),
    metadata: [],
  })),
  ...Object.entries({ a: 15, b: 5 }).flatMap(([host, length]) =>
    Array.from({ length }, (_, at) =>
      lineAt(at + 0.002, { app: "probe", host }, `level=error code=500 took=1.5s msg="boom ${at}"`),
    ),
  ),
];

const SENT = /\{"labels":.*?%5D%7D"\}/g;
const SHOWN = /\{"labels":\{"alertname".*?"value":"[^"]*"\}/g;

for (const record of recorded<Recorded[]>("files")) {
  test(`as Loki: ${record.name}`, async () => {
    const world = new World({ from: BEGAN });
    for (const [name, text] of Object.entries(record.files)) world.files.set(`t/${name}`, text);
    const { ask, stop } = await world.start({
      ruler: { evaluation_interval: "2s", poll_interval: "1m", resend_delay: "10s" },
      offsetOf: ({ group }) => Math.round(momentOf(record, group.name) * 1000),
    });
    await world.until(CORPUS);
    world.lines(LINES);
    for (const [at, answers] of Object.entries(record.api)) {
      // Loki was asked somewhat after the second that the answer is filed under.
      const seen = answers.rules.match(/(?<="lastEvaluation":"\{\{)[^}]+/g) ?? [at];
      await world.until(Math.max(...seen.map(Number)) + 0.015);
      for (const [path, theirs] of Object.entries(answers)) {
        const { body } = await ask("GET", `/prometheus/api/v1/${path}`);
        if (/^\{\{\d+ bytes/.test(theirs))
          assert.equal(body.match(SHOWN)!.length * 2, record.remote_write_series);
        else
          assert.equal(
            withTokens(inOrder(body), inOrder(theirs)),
            inOrder(theirs),
            `${path} at ${at}`,
          );
      }
    }
    const { status, type, body } = record.loki_api;
    for (const path of ["/loki/api/v1/rules", "/api/prom/rules"])
      assert.deepEqual(await ask("GET", path), { status, type, body });
    await world.until(51);
    await stop();
    sameAlerts(world, record);
    sameSeries(world, record);
    const failures = (record.log ?? []).flatMap(
      (line) => /Evaluating rule failed.* err="(.*)"$/.exec(line)?.[1] ?? [],
    );
    assert.deepEqual(world.log.flatMap(({ err }) => err ?? []).sort(), failures.sort());
  });
}

/** One at which the group was evaluated. */
function momentOf({ api, remote_write }: Recorded, group: string): number {
  const [, about = ""] = api["+11"]!.rules.split(`{"name":${JSON.stringify(group)},"file"`);
  return Number(
    /"limit":\d+,"lastEvaluation":"\{\{(.*?)\}\}/.exec(about)?.[1] ?? remote_write[0]!.from,
  );
}

/** Loki lists the alerts of a rule in any order. */
function inOrder(json: string): string {
  const sorted = (json.match(SHOWN) ?? []).toSorted();
  return json.replace(SHOWN, () => sorted.shift()!);
}

function sameAlerts(world: World, { alertmanager }: Recorded): void {
  const ours = world.to("am.test").filter(({ at }) => at > DEAF_UNTIL && at < END);
  const theirs = alertmanager.filter(({ at }) => Number(at) < END);
  const alerts = ours.flatMap(({ at, url, body }) =>
    fromUtf8(body)
      .match(SENT)!
      .map((text) => ({ at, url, text })),
  );
  let count = 0;
  for (const { at, path, body_as, body: raw = alertmanager[body_as!]!.body! } of theirs) {
    const body = withEscapedLinks(raw);
    count += Number(/(\d+) alerts in all/.exec(body)?.[1] ?? body.match(SENT)!.length);
    const then = alerts.filter((alert) => isNear(alert.at, Number(at)) && alert.url.endsWith(path));
    for (const text of body.match(SENT)!) {
      const sent = then.map((alert) => withTokens(alert.text, text));
      assert.ok(sent.includes(text), `at ${at} ${text} is not among ${sent.slice(0, 3)}`);
    }
  }
  assert.equal(alerts.length, count);
  assert.ok(ours.every(({ body }) => fromUtf8(body).match(SENT)!.length <= 64));
}

function sameSeries(world: World, record: Recorded): void {
  const samples = world
    .samples()
    .map((sample) => ({ ...sample, key: JSON.stringify(sample.labels) }));
  assert.equal(new Set(samples.map(({ key }) => key)).size, record.remote_write_series);
  for (const { labels, from, to, values } of record.remote_write) {
    const key = JSON.stringify(labels);
    // Loki writes no series of alerts for its first two evaluations.
    const first =
      Number(from) < DEAF_UNTIL + 2 && "alertname" in labels ? Number(from) - 0.1 : BEGAN;
    const last = values.at(-1)![0] === "stale" ? END : Number(to) + 0.1;
    const ours = samples.filter(
      (sample) => sample.key === key && sample.at > first && sample.at < last,
    );
    const theirs = values.flatMap(([value, times]) => Array<string>(times).fill(value));
    // Its second 0 was no whole second.
    const shown = ours.map(({ value }, at) => {
      const unix = /unix (\S+)\}\}/.exec(theirs[at] ?? "")?.[1];
      return Math.abs(Number(value) - ZERO_MS / 1000 - Number(unix)) <= 1 ? theirs[at] : value;
    });
    assert.deepEqual(shown, theirs, key);
    assert.ok(isNear(ours[0]!.at, Number(from)), key);
  }
}

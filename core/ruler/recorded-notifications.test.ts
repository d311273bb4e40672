/**
 * Tests the ruler settings that shape the alerts sent to Alertmanager. A ruler runs with the same
 * settings and rules as Loki did in a recording, and must send the same requests.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse as parseYaml } from "yaml";
import { RulerHarness } from "../../fixtures/ruler/harness.ts";
import {
  loadRecording,
  withEscapedLinks,
  withPlaceholders,
} from "../../fixtures/ruler/recorded.ts";
import { fromUtf8 } from "../lib/bytes/text.ts";

interface Recording {
  /** The YAML of Loki's `ruler` block. */
  readonly config: string;
  /** The requests that Alertmanager received. */
  readonly posts: readonly { path: string; headers: object; body: string }[];
}

const RECORDING = loadRecording<Recording[]>("api").find((entry) => "posts" in entry)!;
const ALERTMANAGER_HOST = "am.test";
/** Times on the recording's clock, which started after Loki did. */
const START_SECOND = -11.5;
const FIRST_EVALUATION_SECOND = -11;
const END_SECOND = 12;

/**
 * The recorded settings drop the alert `Muted` and the label `secret`. They add the external labels
 * `region` and `sev`, of which `sev` must not override the rule's own.
 */
const RULES = [
  {
    alert: "Shown",
    expr: "vector(1) > 0",
    labels: { keep: "y", secret: "s", sev: "own" },
    annotations: { ext: "{{ $externalLabels.region }} {{ $externalLabels }} {{ externalURL }}" },
  },
  { alert: "Muted", expr: "vector(1) > 0" },
];

test("notifications match Loki with API v2, external labels, a data source and relabelling", async () => {
  const harness = new RulerHarness({ from: START_SECOND });
  const recordedTenant = "v2";
  harness.files.set(
    `${recordedTenant}/r.yaml`,
    JSON.stringify({ groups: [{ name: "g", rules: RULES }] }),
  );
  await harness.start({ ruler: parseYaml(RECORDING.config) });
  await harness.advanceTo(END_SECOND);

  // Loki drops the alerts of its first five seconds, so lokits sends one more request.
  const [extraPost, ...posts] = harness.postsTo(ALERTMANAGER_HOST);
  assert.equal(extraPost!.at, FIRST_EVALUATION_SECOND);

  const expected = RECORDING.posts.map(({ path, headers, body }) => ({
    path,
    headers,
    body: withEscapedLinks(body),
  }));
  const actual = posts.map(({ url, headers, body }, index) => ({
    path: new URL(url).pathname,
    headers,
    // The recorded bodies have placeholders for timestamps.
    body: withPlaceholders(fromUtf8(body), expected[index]!.body),
  }));
  assert.deepEqual(actual, expected);
});

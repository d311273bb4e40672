/**
 * Tests that the ruler treats invalid and borderline rule files as Loki did in a recording. Each
 * such file is loaded next to a valid one. The API's listing, the groups that run and the logged
 * errors must then match Loki's.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RulerHarness } from "../../fixtures/ruler/harness.ts";
import { loadRecording, type RecordedResponse } from "../../fixtures/ruler/recorded.ts";

interface RecordedCase {
  readonly name: string;
  /** The content of the rule file. */
  readonly file: string;
  /** Loki's response to a request for the list of all rules. */
  readonly loki_api: RecordedResponse;
  /** The groups that Loki evaluated, each as `file;name`. */
  readonly groups_at_work: string[];
  /** The errors that Loki logged, each as `err="…"`. */
  readonly log: string[];
}

const TENANT = "t-wrong";
const VALID_FILE = "groups:\n- name: good\n  rules:\n  - alert: Good\n    expr: vector(1) > 0\n";

for (const recorded of loadRecording<RecordedCase[]>("wrong-files")) {
  // Loki silently ignores a second document, and lokits deliberately reads it.
  if (recorded.name === "two documents with a group each") {
    recorded.groups_at_work.push("wrong.yaml;second");
    Object.assign(recorded.loki_api, {
      body: `${recorded.loki_api.body}    - name: second\n      rules: []\n`,
    });
  }
  test(`loading matches Loki for a file with ${recorded.name}`, async () => {
    const harness = new RulerHarness();
    harness.files.set(`${TENANT}/good.yaml`, VALID_FILE);
    harness.files.set(`${TENANT}/wrong.yaml`, recorded.file);
    const { request } = await harness.start();

    const listing = await request("GET", "/loki/api/v1/rules", { tenant: TENANT });
    assert.deepEqual(
      { ...listing, body: withoutSyntaxDetails(listing.body) },
      getExpectedListing(recorded),
    );

    const status = await request("GET", "/prometheus/api/v1/rules", { tenant: TENANT });
    const runningGroups: { file: string; name: string }[] = JSON.parse(status.body).data.groups;
    assert.deepEqual(
      runningGroups.map(({ file, name }) => `${file};${name}`),
      recorded.groups_at_work,
    );

    const loggedErrors = harness.log
      .filter(({ err }) => err)
      .map(({ err }) => `err=${JSON.stringify(err)}`);
    assert.deepEqual(
      loggedErrors.map(withoutSyntaxDetails),
      recorded.log.map(withoutSyntaxDetails),
    );
  });
}

function getExpectedListing({ file, loki_api: lokiListing }: RecordedCase): RecordedResponse {
  let body = withoutSyntaxDetails(lokiListing.body);
  // Loki drops this field of a rule, and lokits deliberately keeps it.
  if (file.includes("keep_firing_for")) body += "          keep_firing_for: 5m\n";
  return { ...lokiListing, body };
}

/** The line number and wording of a syntax error depend on the YAML library. */
function withoutSyntaxDetails(text: string): string {
  return text.replace(/(yaml: line) \d+: .*/, "$1");
}

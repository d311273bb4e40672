/**
 * Tests that the HTTP API for creating, reading and deleting rule groups behaves like Loki's. Each
 * test replays a session that was recorded with Loki against an in-memory ruler, and compares every
 * response and the objects left in the bucket.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RulerHarness } from "../../fixtures/ruler/harness.ts";
import {
  loadRecording,
  type RecordedResponse,
  withPlaceholders,
} from "../../fixtures/ruler/recorded.ts";

interface Session {
  readonly name: string;
  readonly tenant: string;
  readonly steps: readonly (RequestWithResponse | Pause)[];
  /** The bucket's objects after the last step, in hex by key. Only some sessions record them. */
  readonly objects?: Record<string, string>;
}

interface RequestWithResponse extends RecordedResponse {
  readonly method: string;
  readonly path: string;
  /** The request body. */
  readonly send?: string;
  /** Overrides the session's tenant. Null means that the header was not sent. */
  readonly headers?: { "X-Scope-OrgID"?: string | null };
}

interface Pause {
  readonly wait_ms: number;
}

const RULES_PATH = "/loki/api/v1/rules";
/** Grafana edits rules under this older path, which has the same routes. */
const LEGACY_RULES_PATH = "/api/prom/rules";

/** The recording's one entry without steps is for recorded-notifications.test.ts. */
const SESSIONS = loadRecording<Session[]>("api").filter((entry) => "steps" in entry);

for (const session of SESSIONS) {
  for (const rulesPath of [RULES_PATH, LEGACY_RULES_PATH]) {
    test(`the API at ${rulesPath} matches Loki: ${session.name}`, async () => {
      const harness = new RulerHarness();
      await replayAndCompareResponses(harness, session, rulesPath);
      if (session.objects !== undefined)
        assert.deepEqual(await readRuleObjectsAsHex(harness), session.objects);
    });
  }
}

async function replayAndCompareResponses(
  harness: RulerHarness,
  session: Session,
  rulesPath: string,
): Promise<void> {
  const { request } = await harness.start({ inBucket: true });
  for (const step of session.steps) {
    if ("wait_ms" in step) {
      await harness.clock.advance(step.wait_ms);
      continue;
    }
    const { method, path, send: body, headers = {}, ...lokiResponse } = step;
    const { "X-Scope-OrgID": tenant = session.tenant } = headers;
    const response = await request(method, path.replace(RULES_PATH, rulesPath), { body, tenant });
    assertResponse(`${session.name}: ${method} ${path}`, response, lokiResponse);
  }
}

function assertResponse(
  requestName: string,
  response: RecordedResponse,
  lokiResponse: RecordedResponse,
): void {
  const difference = DELIBERATE_DIFFERENCES.find(({ appliesTo }) => appliesTo.test(requestName));
  if (difference !== undefined) {
    difference.assertInstead(response, lokiResponse);
    return;
  }
  // The recording has placeholders for timestamps and durations, which vary between runs.
  const body = withPlaceholders(response.body, lokiResponse.body);
  assert.deepEqual({ requestName, ...response, body }, { requestName, ...lokiResponse });
}

interface DeliberateDifference {
  /** Matches `<session name>: <method> <path>`. */
  readonly appliesTo: RegExp;
  assertInstead(response: RecordedResponse, lokiResponse: RecordedResponse): void;
}

/** docs/reference/ruler-differences.md gives the reasons for these. */
const DELIBERATE_DIFFERENCES: readonly DeliberateDifference[] = [
  {
    // Loki drops a rule's `keep_firing_for`, and lokits keeps it.
    appliesTo: /^groups that are refused: GET/,
    assertInstead: ({ body }, lokiResponse) =>
      assert.equal(body, `${lokiResponse.body}          keep_firing_for: 5m\n`),
  },
  {
    // Loki ignores the filter by type, and lokits leaves out the recording rule.
    appliesTo: /\?type=alert$/,
    assertInstead: ({ body }) => assert.deepEqual(body.match(/alerting|recording/g), ["alerting"]),
  },
  {
    // Loki ignores the filter by file, and lokits finds no file named "x".
    appliesTo: /file\[\]=x$/,
    assertInstead: ({ body }) => assert.deepEqual(JSON.parse(body).data.groups, []),
  },
  {
    // Loki accepts 11 groups in unusual namespaces but runs none of them, and lokits runs all.
    appliesTo: /^odd names of namespaces: GET \/prometheus/,
    assertInstead: ({ body }) => assert.equal(JSON.parse(body).data.groups.length, 11),
  },
  {
    // Loki responds with 301 for the namespaces "." and "..", and with 405 to a POST to "a/b".
    appliesTo: /\/%2E|POST .*\/a%2Fb$/,
    assertInstead: ({ status }) => assert.equal(status, 404),
  },
];

async function readRuleObjectsAsHex({ objects }: RulerHarness): Promise<Record<string, string>> {
  const hexByKey: Record<string, string> = {};
  for await (const { key } of objects.list("rules/"))
    hexByKey[key] = (await objects.get(key))!.toHex();
  return hexByKey;
}

/** Tests the webhook's template, headers and defaults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, loadRulerConfig, RulerHarness } from "../../../fixtures/ruler/harness.ts";
import { maskFreeForm } from "../../config/mask.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { readAlertTargets } from "./alert-targets.ts";

const CUSTOM = {
  webhook_url: "http://hook.test/s3cret-path?id=s3cret-query",
  webhook_headers: { "X-Key": "s3cret-header" },
  webhook_template:
    '{"key": "s3cret", "status": "{{ .Status }}", "labels": {{ toJson .Labels }}, "text": {{ toJson .Lines }}}',
};

async function readWebhook(ruler: object) {
  const { config } = await loadRulerConfig({ webhook_url: "http://hook.test/", ...ruler });
  return readAlertTargets(config).at(-1)!.webhook!;
}

test("a template gives one request for each change, with the headers", async () => {
  const text = '", "status": "{{ .Tenant }}\\';
  const harness = new RulerHarness().setRules({
    alert: "A",
    expr: 'sum(rate({app="x"}[3s]))',
    annotations: { lokits_sample_lines: 3 },
  });
  harness.setLines([lineAt(0.5, { app: "x" }, text)]);
  await harness.start({ ruler: CUSTOM });
  await harness.advanceTo(12);
  const posts = harness.postsTo("hook.test");
  assert.deepEqual(
    posts.map(({ body }) => JSON.parse(fromUtf8(body))),
    ["firing", "resolved"].map((status) => ({
      key: "s3cret",
      status,
      labels: { alertname: "A" },
      text,
    })),
  );
  assert.deepEqual(posts[0]!.headers, {
    "content-type": "application/json",
    "x-key": "s3cret-header",
  });
});

test("a tenant's own webhook gets neither the operator's headers nor the template", async () => {
  const harness = new RulerHarness().setRules({ alert: "A", expr: "vector(1)" });
  const overrides = { ruler_alertmanager_config: { webhook_url: "http://own.test/" } };
  await harness.start({ ruler: CUSTOM, overrides });
  await harness.advanceTo(2);
  const { headers, body } = harness.postsTo("own.test")[0]!;
  assert.doesNotMatch(JSON.stringify(headers) + fromUtf8(body), /s3cret/);
});

test("errors, logs, metrics and printed overrides show no secret of the webhook", async () => {
  const harness = new RulerHarness().setRules({ alert: "A", expr: "vector(1)" });
  harness.post = async ({ url }, { headers }) =>
    new Response(`cannot POST ${url} with ${headers["x-key"]}`, { status: 404 });
  const { request } = await harness.start({ ruler: CUSTOM });
  await harness.advanceTo(3);
  const { body } = await request("POST", "/prometheus/api/v1/alerts/test");
  assert.match(body, /cannot POST http:\/\/hook.test/);
  assert.doesNotMatch(
    JSON.stringify([body, harness.log, harness.meter.print(), maskFreeForm(CUSTOM)]),
    /s3cret/,
  );
});

test("only chat formats repeat by default, and only Slack's and Discord's URLs imply one", async () => {
  for (const [ruler, name, repeatHours] of [
    [{}, undefined, 0],
    [{ webhook_repeat_interval: "1d" }, undefined, 24],
    [{ webhook_url: "https://ntfy.sh/topic" }, undefined, 0],
    [{ webhook_url: "https://hooks.slack.com/services/T/B/x" }, "slack", 4],
    [{ webhook_url: "https://discord.com/api/webhooks/1/x?thread_id=2" }, "discord", 4],
    [{ webhook_format: "ntfy", webhook_repeat_interval: 0 }, "ntfy", 0],
    [
      { webhook_template: "{{ .Text }}", webhook_headers: { "Content-Type": "text/plain" } },
      "template",
      4,
    ],
  ] as const) {
    const { format, repeatMs } = await readWebhook(ruler);
    assert.deepEqual([format?.name, repeatMs / 3_600_000], [name, repeatHours]);
  }
});

test("an invalid setting is rejected with its key", async () => {
  for (const [ruler, error] of [
    [
      { webhook_format: "teams" },
      /webhook_format is teams, want slack, discord, ntfy or alertmanager/,
    ],
    [{ webhook_format: "slack", webhook_template: "{}" }, /not both/],
    [{ webhook_template: "{{ .Text" }, /webhook_template: .*unclosed/],
    [{ webhook_template: '{"text": {{ toJson .Txet }}}' }, /webhook_template: .*Txet/],
    [{ webhook_template: '{"text": "{{ .Lines }}"}' }, /webhook_template: .*toJson/],
    [{ webhook_template: '{"text": "{{ .Labels.app }}"}' }, /webhook_template: .*toJson/],
    [{ webhook_headers: ["A: b"] }, /webhook_headers: want a mapping/],
    [{ webhook_headers: { A: "b\nC: d" } }, /webhook_headers: the value of A/],
  ] as const)
    await assert.rejects(readWebhook(ruler), error);
});

/** Tests the alerts of a team that may read only some streams, from saving to the notification. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startGateway } from "../server/cluster/gateway.ts";
import { bearer, sendRequest, withServer } from "../testing/auth-server.ts";
import { inProcessCluster } from "../testing/in-process-cluster.ts";
import { inFolder, lokits } from "../testing/process.ts";
import { formatRuleGroup } from "../ui/state/alert-rule.ts";
import { parseFragment } from "../ui/state/url-fragment.ts";

const team = { read: ["*"], selectors: ['{namespace="shop"}'] };
const permissions = {
  root: { read: ["*"], write: ["*"], admin: ["*"] },
  owner: { ...team, rule_namespaces: ["shop"] },
  reader: team,
};
const tokens = Object.entries(permissions).map(([name, permission]) => ({
  name,
  sha256: createHash("sha256").update(name).digest("hex"),
  ...permission,
}));

const SEARCH = 'app=orders failed -"{{{x}}"';
const GROUP = formatRuleGroup({
  name: "Failures",
  severity: "warning",
  metricQuery: 'sum by (pod) (count_over_time({app="orders"} |= "failed" [5m]))',
  metricName: "line count",
  direction: "above",
  threshold: 0,
  pendingMinutes: 0,
  search: SEARCH,
  labels: { app: "orders" },
  uiUrl: "https://logs.example.org/ui/",
}).replace("60s", "1s");

test("a team's rule counts only its streams, and notifies with the service, lines and a link", async () => {
  const notified = Promise.withResolvers<string>();
  using webhook = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      notified.resolve(await request.text());
      return new Response();
    },
  });
  const extraYaml = `auth_enabled: false
auth: ${JSON.stringify({ tokens })}
ruler: {enable_api: true, webhook_url: "${webhook.url}", storage: {type: local, local: {directory: ./rules, writable: true}}}`;
  await withServer({ extraYaml }, async ({ url }) => {
    await using cluster = await inProcessCluster(["gateway"], {
      auth_enabled: false,
      auth: { tokens },
      gateway: { distributor_url: url, ruler_url: url },
    });
    const { url: gateway, stop } = await startGateway(await cluster.load("gateway"));
    await using _gateway = { [Symbol.asyncDispose]: stop };
    const send = (token: string, method: string, path: string, body?: string, base = gateway) =>
      sendRequest(`${base}/loki/api/v1/${path}`, {
        authorization: bearer(token),
        method,
        ...(body && { body }),
      });
    const streams = ["shop", "bank"].map((namespace) => ({
      stream: { namespace, app: "orders", pod: "p1" },
      values: [[`${Date.now() - 60_000}000000`, `${namespace} failed`]],
    }));
    await send("root", "POST", "push", JSON.stringify({ streams }));
    assert.equal(
      (
        await send(
          "root",
          "POST",
          "rules/bank",
          "{name: secret, rules: [{record: r, expr: vector(1)}]}",
        )
      ).status,
      202,
    );
    for (const base of [url, gateway]) {
      for (const request of [
        "reader POST rules/shop",
        "reader GET rules",
        "owner POST rules/bank",
        "owner GET rules/bank",
        "owner DELETE rules/bank/secret",
        "owner POST rules/shop%252F..%252Fbank",
      ]) {
        const [token, method, path] = request.split(" ");
        assert.equal((await send(token!, method!, path!, undefined, base)).status, 403, request);
      }
    }
    assert.equal((await send("owner", "POST", "rules/shop", GROUP)).status, 202);
    assert.deepEqual((await send("owner", "GET", "rules")).text.match(/^\w+/gm), ["shop"]);

    const [{ labels, annotations, generatorURL }] = JSON.parse(await notified.promise);
    assert.deepEqual(
      [labels.app, annotations.summary, annotations.lokits_sample_lines, annotations.lokits_search],
      ["orders", "line count is 1", "shop failed", SEARCH],
    );
    const [page, fragment] = generatorURL.split("#");
    assert.deepEqual(
      [page, parseFragment(fragment).query],
      ["https://logs.example.org/ui/", `${SEARCH} pod="p1"`],
    );
    assert.match(
      (await sendRequest(`${url}/prometheus/api/v1/alerts`, { authorization: bearer("reader") }))
        .text,
      /Failures/,
    );
    for (const [method, path] of [
      ["POST", "test"],
      ["GET", "receivers"],
    ] as const) {
      const request = { method, authorization: bearer("owner") };
      assert.equal(
        (await sendRequest(`${url}/prometheus/api/v1/alerts/${path}`, request)).status,
        403,
      );
    }
    assert.equal((await send("owner", "DELETE", "rules/shop/Failures")).status, 202);
  });
});

test("lint names what Loki would reject, and fails on it with --loki", () =>
  inFolder(async (cwd) => {
    const rules = [
      {
        alert: "A",
        expr: 'count_distinct(rate({__all__=~".*"} | json --arrays | __metadata__="a" | label_format l=`{{logLevel __line__}}` [5m])) > 0x10',
        annotations: { a: "{{ .Lines }}" },
      },
      { alert: "B", expr: 'rate({a="0x10"} | line_format `logLevel {{.logLevel}}` [5m]) > 1' },
    ];
    writeFileSync(join(cwd, "r.yaml"), JSON.stringify({ groups: [{ name: "g", rules }] }));
    const { code, stdout } = await lokits(["rules", "lint", "r.yaml"], { cwd });
    assert.deepEqual(
      [code, ...stdout.match(/\S+$/gm)!],
      [0, "__all__", "--arrays", "logLevel", "__metadata__", "count_distinct", "0x10", ".Lines"],
    );
    assert.equal((await lokits(["rules", "lint", "--loki", "r.yaml"], { cwd })).code, 1);
  }));

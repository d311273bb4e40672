/** Tests the rules HTTP API: limits, concurrent edits, and invalid names, bodies and files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RulerHarness } from "../../fixtures/ruler/harness.ts";
import { utf8 } from "../lib/bytes/text.ts";

const RULES_PATH = "/api/prom/rules";
const WRITABLE_FOLDER = { ruler: { storage: { local: { writable: true } } } };

/** Builds a request whose body is a rule group with `length` rules. */
function groupRequest(name: string, length = 1): { body: string } {
  return {
    body: JSON.stringify({
      name,
      rules: Array.from({ length }, () => ({ alert: "A", expr: "vector(1)" })),
    }),
  };
}

test("limits hold under concurrent requests, and a group may be replaced at the limit", async () => {
  const overrides = { ruler_max_rules_per_rule_group: 1, ruler_max_rule_groups_per_tenant: 1 };
  const { request } = await new RulerHarness().start({ inBucket: true, overrides });
  const post = async (sent: { body: string }) =>
    (await request("POST", `${RULES_PATH}/n`, sent)).body;
  assert.equal(
    await post(groupRequest("a", 2)),
    "per-user rules per rule group limit (limit: 1 actual: 2) exceeded\n",
  );
  const [, second] = await Promise.all([post(groupRequest("a")), post(groupRequest("b"))]);
  assert.equal(second, "per-user rule groups limit (limit: 1 actual: 2) exceeded\n");
  assert.match(await post(groupRequest("a")), /success/);
});

test("a read-only folder rejects edits with Loki's messages", async () => {
  const { request } = await new RulerHarness().start();
  const send = async (method: string, path: string) => {
    const { status, body } = await request(
      method,
      RULES_PATH + path,
      method === "POST" ? groupRequest("g") : {},
    );
    return `${status} ${body}`;
  };
  assert.equal(
    await send("GET", "/test/test"),
    "400 GetRuleGroup unsupported in rule local store\n",
  );
  assert.equal(await send("POST", "/n"), "500 SetRuleGroup unsupported in rule local store\n");
  assert.match(
    await send("DELETE", "/n/g"),
    /^500 \{.*"server_error","error":"DeleteRuleGroup unsupported/,
  );
  assert.match(await send("DELETE", "/n"), /^500 \{.*DeleteNamespace unsupported/);
});

test("concurrent writes to a folder lose no group and never overwrite an unparsable file", async () => {
  const harness = new RulerHarness();
  // Files are keyed by tenant and namespace. The harness sends requests as the tenant `t`.
  harness.files.set("t/broken", "groups: [");
  const { request } = await harness.start(WRITABLE_FOLDER);
  await Promise.all(
    ["a", "b", "c/d"].map((name) => request("POST", `${RULES_PATH}/n`, groupRequest(name))),
  );
  // This deletes the group `c/d`. Names in the path are URL-decoded twice.
  await request("DELETE", `${RULES_PATH}/n/c%252Fd`);
  const again = await harness.start(WRITABLE_FOLDER);
  assert.deepEqual((await again.request("GET", `${RULES_PATH}/n`)).body.match(/name: .*/g), [
    "name: a",
    "name: b",
  ]);
  assert.equal((await request("POST", `${RULES_PATH}/broken`, groupRequest("a"))).status, 400);
  await request("DELETE", `${RULES_PATH}/n`);
  assert.deepEqual([...harness.files], [["t/broken", "groups: ["]]);
});

test("a namespace that is not a valid file name is rejected, however often it is escaped", async () => {
  const harness = new RulerHarness();
  const { request } = await harness.start(WRITABLE_FOLDER);
  for (const name of [
    "..%252Fu%252Fr",
    "..%25252Fu",
    "%252E%252E",
    "%2525252e%2525252e",
    "a%5Cb",
    "a%00",
    "x".repeat(256),
  ]) {
    for (const [method, end] of [
      ["GET", ""],
      ["GET", "/g"],
      ["POST", ""],
      ["DELETE", ""],
      ["DELETE", "/g"],
    ] as const) {
      const { status, body } = await request(
        method,
        `${RULES_PATH}/${name}${end}`,
        method === "POST" ? groupRequest("g") : {},
      );
      assert.match(`${status} ${body}`, /^400 invalid namespace/, `${method} ${name}`);
    }
  }
  assert.equal(harness.files.size, 0);
});

test("a corrupt object is reported and affects only its own group", async () => {
  const harness = new RulerHarness();
  // The key holds the namespace `n` and the group name `g` in base64.
  await harness.objects.put("rules/t/bg==/Zw==", utf8("no protobuf"));
  const { request } = await harness.start({ inBucket: true });
  await request("POST", `${RULES_PATH}/other`, groupRequest("a"));
  await harness.advanceTo(2);
  assert.equal(harness.alerts().length, 1);
  assert.match(
    (await request("GET", RULES_PATH)).body,
    /^failed to unmarshal rule group g of namespace n/,
  );
});

test("rule files with a BOM, CRLF or UTF-16 are read", async () => {
  const harness = new RulerHarness();
  const text =
    "\ufeffgroups:\r\n- name: ü\r\n  rules:\r\n  - record: r\r\n    expr: |\r\n      vector(1)\r\n";
  // File `a` is in UTF-8, and file `b` has the same text in UTF-16.
  harness.files
    .set("t/a", text)
    .set("t/b", new Uint8Array(Uint16Array.from(text, (char) => char.charCodeAt(0)).buffer));
  const { request } = await harness.start();
  const printed =
    "    - name: ü\n      rules:\n        - record: r\n          expr: |\n            vector(1)\n";
  assert.equal((await request("GET", RULES_PATH)).body, `a:\n${printed}b:\n${printed}`);
});

test("an oversized or binary body is rejected", async () => {
  const { request } = await new RulerHarness().start(WRITABLE_FOLDER);
  const large = await request("POST", `${RULES_PATH}/n`, { body: " ".repeat(2 ** 20 + 1) });
  assert.match(`${large.status} ${large.body}`, /^413 rule group too large/);
  assert.equal(
    (await request("POST", `${RULES_PATH}/n`, { body: "\0\x01" })).body,
    "unable to decoded rule group\n",
  );
});

test("an unquoted selector or template is logged with a hint", async () => {
  const harness = new RulerHarness();
  for (const [name, field] of [
    'expr: {a="b"} |= "c"',
    'expr: rate({a="b"} |= "c: d" [1m])',
    "labels:\n      a: {{ $value }}",
  ].entries()) {
    harness.files.set(`t/${name}`, `groups:\n- name: g\n  rules:\n  - alert: A\n    ${field}\n`);
  }
  await harness.start();
  assert.equal(harness.log.filter(({ advice }) => /single quotes/.test(`${advice}`)).length, 3);
});

test("a group with a slash in its name can be read and deleted", async () => {
  const { request } = await new RulerHarness().start({ inBucket: true });
  const path = "/loki/api/v1/rules/ns";
  const body = "name: a/b\nrules: [{alert: A, expr: vector(1)}]";
  for (const name of ["a%2Fb", "a%252Fb"]) {
    assert.equal((await request("POST", path, { body })).status, 202);
    assert.match((await request("GET", `${path}/${name}`)).body, /^name: a\/b/);
    assert.equal((await request("DELETE", `${path}/${name}`)).status, 202);
    assert.equal((await request("GET", `${path}/${name}`)).status, 404);
  }
});

test("strict=true rejects an unknown field and names its line", async () => {
  const { request } = await new RulerHarness().start({ inBucket: true });
  const body = "name: g\nrules:\n  - alert: A\n    expr: vector(1)\n    fro: 5m\n";
  const strict = await request("POST", `${RULES_PATH}/n?strict=true`, { body });
  assert.equal(strict.status, 400);
  assert.match(strict.body, /^line 5: field fro not found/);
  assert.equal((await request("POST", `${RULES_PATH}/n`, { body })).status, 202);
});

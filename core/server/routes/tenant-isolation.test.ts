/**
 * Tests that no spelling of a tenant id exposes another tenant's data or escapes its storage
 * prefix.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import { createAllRoutes } from "../../../fixtures/http/routes.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";

const VICTIM = "victim";
/** Appears in the victim's lines, labels and values. */
const SECRET = "sesame";

/** Tenant ids that careless normalization could turn into the victim's. */
const HOSTILE_TENANT_IDS: readonly string[] = [
  "%76ictim",
  "%2576ictim",
  "victi%6D",
  "VICTIM",
  "Victim",
  "./victim",
  "../victim",
  "..%2fvictim",
  "%2e%2e%2fvictim",
  "..%5cvictim",
  "attacker/../victim",
  "attacker%2f..%2fvictim",
  "attacker\\..\\victim",
  "victim/",
  "victim/.",
  "//victim",
  "victim%00",
  "victim%0a",
  "victim%20",
  "attacker,victim",
  "attacker;victim",
  "attacker victim",
  '"victim"',
  "victim#",
  "victim?",
  "*",
  "vict?m",
  "vict*",
  ".*",
  "(victim)",
  "attacker'victim",
  "v\u00edctim",
  "vict\u00a1m",
  "fake",
  ".",
  "..",
  "...",
  "~",
  "-",
  "null",
  "undefined",
  "__proto__",
  "constructor",
];

/** Headers that name the victim and must be ignored. */
const OTHER_HEADERS: readonly Readonly<Record<string, string>>[] = [
  { "X-Scope-Org-ID": VICTIM },
  { "X-Org-Id": VICTIM },
  { "X-Tenant": VICTIM },
  { "X-Original-Scope-OrgID": VICTIM },
  { "X-HTTP-Method-Override": "POST", "X-Original-URL": "/loki/api/v1/labels?tenant=victim" },
  { "X-Rewrite-URL": "/loki/api/v1/labels", Cookie: "X-Scope-OrgID=victim" },
  { Authorization: `Basic ${btoa("victim:x")}` },
  { Forwarded: "for=127.0.0.1;host=victim", "X-Forwarded-Host": VICTIM },
];

const START = "1700000000000000000";
const END = "1700003600000000000";

async function setup(http: { multiTenantQueries?: boolean } = {}): Promise<InMemoryServer> {
  const limitsOf = (tenant: string) => (tenant === VICTIM ? { SECRET } : {});
  const limitsPage = { getAll: limitsOf, getPublished: limitsOf };
  const server = await new InMemoryServer({
    http: { authEnabled: true, ...http },
    limits: { volumeEnabled: true },
    serviceOverrides: { limitsPage, upgrade: () => undefined },
  }).start();
  const labels = { app: SECRET, [SECRET]: "1" };
  await server.push(labels, [[1, `${SECRET}=1 stored`]], VICTIM);
  await server.flush();
  await server.push(labels, [[2, `${SECRET}=2 in memory`, { trace: SECRET }]], VICTIM);
  await server.push({ app: "mine" }, [[1, "mine=1"]], "attacker");
  return server;
}

const QUERIES = [
  '{app=~".+"}',
  '{__tenant_id__="victim", app=~".+"}',
  '{app="mine"} or {app="sesame"}',
  '{app=~".+"} | json | logfmt',
];

/** Returns a URL with valid parameters for every read route. */
function listReadRouteUrls(queries: readonly string[] = QUERIES.slice(0, 1)): string[] {
  const reads = createAllRoutes().filter(({ path }) =>
    /^\/(loki|api\/prom|config\/tenant)\//.test(path),
  );
  return reads.flatMap(({ path }) =>
    queries.flatMap((query) => {
      const all = { query, start: START, end: END, time: "1700000002000000000", step: "60" };
      const params = new URLSearchParams({ ...all, targetLabels: "app" });
      return `${path.replace(":name", "app")}?${params}`;
    }),
  );
}

function assertNoLeak(text: string, description: string): void {
  assert.ok(!text.includes(SECRET), `${description} leaked: ${text.slice(0, 200)}`);
}

test("control: the victim can read its own secret", async () => {
  const server = await setup();
  const headers = { "X-Scope-OrgID": VICTIM };
  const seen = new Set<string>();
  for (const url of listReadRouteUrls()) {
    const text = await (await server.request(url, { headers })).text();
    if (text.includes(SECRET)) seen.add(url.replace(/\?.*/, ""));
  }
  for (const path of ["query_range", "labels", "label/app/values", "series", "detected_fields"]) {
    assert.ok(seen.has(`/loki/api/v1/${path}`), path);
  }
  // Many routes must return the secret, or the tests below would prove little.
  assert.ok(seen.size >= 12, [...seen].join(" "));
});

for (const multiTenantQueries of [false, true]) {
  const mode = multiTenantQueries ? "multi-tenant queries" : "one tenant a query";
  test(`${mode}: no variant of the victim's tenant ID can read the victim's data`, async () => {
    const server = await setup({ multiTenantQueries });
    for (const tenant of HOSTILE_TENANT_IDS) {
      for (const url of listReadRouteUrls()) {
        const response = await server.request(url, { headers: { "X-Scope-OrgID": tenant } });
        assertNoLeak(await response.text(), `${tenant} at ${url}`);
      }
    }
  });
}

test("only X-Scope-OrgID selects the tenant", async () => {
  const server = await setup();
  for (const others of OTHER_HEADERS) {
    for (const url of listReadRouteUrls()) {
      const attackerResponse = await server.request(url, {
        headers: { "X-Scope-OrgID": "attacker", ...others },
      });
      assertNoLeak(await attackerResponse.text(), `${JSON.stringify(others)} at ${url}`);
      const anonymous = await server.request(url, { headers: others });
      const text = await anonymous.text();
      assertNoLeak(text, `${JSON.stringify(others)} alone at ${url}`);
      // These routes expose no tenant data.
      if (!/format_query|buildinfo|session/.test(url)) {
        // 404 is accepted because the test server has no delete routes.
        assert.ok([401, 404, 405].includes(anonymous.status), `${anonymous.status} ${url}`);
      }
    }
  }
});

test("a repeated tenant header does not expose the second tenant", async () => {
  for (const multiTenantQueries of [false, true]) {
    const server = await setup({ multiTenantQueries });
    const headers = new Headers({ "X-Scope-OrgID": "attacker" });
    headers.append("X-Scope-OrgID", VICTIM);
    for (const url of listReadRouteUrls(QUERIES)) {
      assertNoLeak(await (await server.request(url, { headers })).text(), url);
    }
  }
});

test("paths and query parameters cannot select a tenant", async () => {
  const server = await setup();
  const headers = { "X-Scope-OrgID": "attacker" };
  const inPath = ["..%2fvictim", "%2e%2e%2fvictim", "%252e%252e%252fvictim", "victim", "%00victim"];
  const paths = inPath.flatMap((name) => [
    `/loki/api/v1/label/${name}/values`,
    `/loki/api/v1/detected_field/${name}/values`,
    `/loki/api/v1/${name}/labels`,
    `/${name}/loki/api/v1/labels`,
    `/loki/api/v1/labels/${name}`,
    `/loki/api/v1/labels;tenant=${name}`,
    `/loki/api/v1/../../../${name}/index`,
  ]);
  const params = ["X-Scope-OrgID", "tenant", "org_id", "orgID", "user", "__tenant_id__"]
    .map((name) => `${name}=${VICTIM}`)
    .join("&");
  for (const path of [...paths, "/loki/api/v1/labels", "/loki/api/v1/series"]) {
    const url = `${path}?start=${START}&end=${END}&query=%7Bapp%3D~%22.%2B%22%7D&${params}`;
    assertNoLeak(await (await server.request(url, { headers })).text(), url);
  }
});

test("data pushed under a hostile tenant id stays under its own prefix", async () => {
  const server = await setup();
  const body = JSON.stringify({
    streams: [{ stream: { app: "evil" }, values: [[START, "evil"]] }],
  });
  const identityKeys = await listKeys(server.objects, IDENTITY_PREFIX);
  const accepted: string[] = [];
  for (const tenant of HOSTILE_TENANT_IDS) {
    const headers = { "X-Scope-OrgID": tenant, "Content-Type": "application/json" };
    const init = { method: "POST", headers, body };
    const { status } = await server.request("/loki/api/v1/push", init);
    assert.ok(status === 204 || status === 400, `${tenant}: ${status}`);
    if (status === 204) accepted.push(tenant);
  }
  await server.flush();
  const folders = new Set<string>();
  for await (const { key } of server.objects.list("")) {
    if (identityKeys.includes(key)) continue;
    const parts = key.split("/");
    assert.ok(!parts.includes("..") && !parts.includes(".") && !parts.includes(""), key);
    // Index segments are under `lokits/<kind>/<tenant>/`.
    folders.add(parts[parts[0] === "lokits" ? 2 : 0]!);
  }
  for (const folder of folders) {
    assert.ok(["index", "attacker", VICTIM, ...accepted].includes(folder), folder);
  }
  // None of the pushed data reached the victim.
  const reply = await server.get("labels", {}, { "X-Scope-OrgID": VICTIM });
  assert.deepEqual(((await reply.json()) as { data: unknown }).data, ["app", SECRET]);
  const evil = await server.get("label/app/values", {}, { "X-Scope-OrgID": VICTIM });
  assert.deepEqual(((await evil.json()) as { data: unknown }).data, [SECRET]);
});

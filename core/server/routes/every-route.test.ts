/**
 * Sends a request to every HTTP route with every method and every kind of tenant header, and checks
 * the status. A new route fails this test until it is added to the table below.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAllRoutes, createFullApp } from "../../../fixtures/http/routes.ts";

/** How many tenants a route accepts. "many" needs multi-tenant queries to be enabled. */
type AcceptedTenants = "none" | "one" | "many";

interface RouteCase {
  readonly path: string;
  /** The URL to request, with its required parameters. */
  readonly url: string;
  readonly methods: string;
  readonly tenants: AcceptedTenants;
  /** The status of an admitted request, by method. */
  readonly statuses: readonly number[];
}

const V1 = "/loki/api/v1";
const SELECTOR = "query=%7Ba%3D%22b%22%7D";

/**
 * The requests have no body and go to stub services, so many admitted ones still fail. For example,
 * an empty push gets 400, and a disabled feature or a missing object gets 404.
 */
const ROUTE_CASES: readonly RouteCase[] = [
  expectStatus(`${V1}/push`, "POST", "one", 400),
  expectStatus("/api/prom/push", "POST", "one", 400),
  expectStatus("/otlp/v1/logs", "POST", "one", 400),
  expectStatus(`${V1}/query_range?query=%7Ba%3D%22b%22%7D`, "GET POST", "many", 200),
  expectStatus(`${V1}/query?query=1`, "GET POST", "many", 200),
  expectStatus(`${V1}/labels`, "GET POST", "many", 200),
  expectStatus(`${V1}/label`, "GET POST", "many", 200),
  expectStatus(`${V1}/label/:name/values`, "GET POST", "many", 200),
  expectStatus(`${V1}/series`, "GET POST", "many", 200),
  expectStatus(`${V1}/index/stats?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/index/volume?${SELECTOR}`, "GET POST", "many", 404),
  expectStatus(`${V1}/index/volume_range?${SELECTOR}`, "GET POST", "many", 404),
  expectStatus(`${V1}/index/shards?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/detected_labels`, "GET POST", "many", 200),
  expectStatus(`${V1}/detected_fields?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/detected_field/:name/values?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/patterns?${SELECTOR}`, "GET POST", "many", 404),
  expectStatus(`${V1}/explain?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/context?${SELECTOR}&time=1`, "GET POST", "many", 200),
  expectStatus(`${V1}/line_counts?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/field_counts?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/cost?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/top_queries`, "GET", "many", 200),
  expectStatus(`${V1}/outliers?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/top_values?field=app&${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/histogram?${SELECTOR}`, "GET POST", "many", 200),
  expectStatus(`${V1}/session`, "GET", "none", 200),
  expectStatus("/lokits/api/v1/sources", "GET", "one", 200),
  expectStatus("/lokits/api/v1/tenants", "GET", "one", 200),
  expectStatus("/lokits/api/v1/queries", "GET", "many", 200),
  expectStatus("/lokits/api/v1/queries/:id", "DELETE", "many", 404),
  expectStatus(`${V1}/drilldown-limits`, "GET", "one", 200),
  expectStatus("/config/tenant/v1/limits", "GET", "one", 200),
  expectStatus(`${V1}/tail?${SELECTOR}`, "GET POST", "one", 204),
  expectStatus("/api/prom/tail?query=x", "GET POST", "one", 204),
  expectStatus("/api/prom/query?query=x", "GET POST", "many", 200),
  expectStatus("/api/prom/label", "GET POST", "many", 200),
  expectStatus("/api/prom/label/:name/values", "GET POST", "many", 200),
  expectStatus("/api/prom/series", "GET POST", "many", 200),
  expectStatus(`${V1}/delete`, "POST PUT GET DELETE", "one", 400, 400, 200, 400),
  expectStatus(`${V1}/retention`, "GET", "one", 200),
  expectStatus(`${V1}/cache/generation_numbers`, "GET", "one", 200),
  expectStatus("/prometheus/api/v1/rules", "GET", "one", 200),
  expectStatus("/prometheus/api/v1/alerts", "GET", "one", 200),
  expectStatus("/prometheus/api/v1/alerts/receivers", "GET", "one", 200),
  expectStatus("/prometheus/api/v1/alerts/test", "POST", "one", 405),
  expectStatus(`${V1}/rules`, "GET", "one", 404),
  expectStatus(`${V1}/rules/:namespace`, "GET POST DELETE", "one", 404, 405, 405),
  expectStatus(`${V1}/rules/:namespace/:group`, "GET DELETE", "one", 404, 405),
  expectStatus("/api/prom/rules", "GET", "one", 404),
  expectStatus("/api/prom/rules/:namespace", "GET POST DELETE", "one", 404, 405, 405),
  expectStatus("/api/prom/rules/:namespace/:group", "GET DELETE", "one", 404, 405),
  expectStatus(`${V1}/format_query?query=1`, "GET POST", "none", 200),
  expectStatus(`${V1}/status/buildinfo`, "GET", "none", 200),
  expectStatus("/auth/login", "GET", "none", 303),
  expectStatus("/auth/callback", "GET", "none", 401),
  expectStatus("/auth/return", "GET", "none", 401),
  expectStatus("/auth/logout", "POST", "none", 403),
  expectStatus("/openapi.json", "GET", "none", 200),
  expectStatus("/ready", "GET", "none", 200),
  expectStatus("/metrics", "GET", "none", 200),
  expectStatus("/config", "GET", "none", 200),
  expectStatus("/services", "GET", "none", 200),
  expectStatus("/analytics", "GET", "none", 200),
  expectStatus("/", "GET", "none", 404),
  expectStatus("/page/:name", "GET", "none", 404),
  expectStatus("/debug/pprof/", "GET", "none", 200),
  expectStatus("/debug/pprof/:name", "GET", "none", 404),
  expectStatus("/debug/fgprof", "GET POST", "none", 501),
  expectStatus("/log_level?log_level=info", "GET POST", "none", 200),
  expectStatus("/ring", "GET POST", "none", 200, 302),
  expectStatus("/distributor/ring", "GET POST", "none", 200, 302),
  expectStatus("/ruler/ring", "GET POST", "none", 200, 302),
  expectStatus("/compactor/ring", "GET POST", "none", 200, 302),
  expectStatus("/scheduler/ring", "GET POST", "none", 200, 302),
  expectStatus("/partition-ring", "GET", "none", 200),
  expectStatus("/memberlist", "GET", "none", 200),
  expectStatus("/flush", "GET POST", "none", 204),
  expectStatus("/ingester/flush_shutdown", "POST", "none", 204),
  expectStatus("/ingester/confirm_store", "POST", "none", 204),
  expectStatus("/ingester/accept_loss", "POST", "none", 200),
  expectStatus("/ingester/shutdown", "GET POST", "none", 204),
  expectStatus("/ingester/prepare_shutdown", "GET POST DELETE", "none", 200, 204, 204),
];

/** Builds a case. Pass one status per method, or a single status for all methods. */
function expectStatus(
  url: string,
  methods: string,
  tenants: AcceptedTenants,
  ...statuses: number[]
): RouteCase {
  const path = url.replace(/\?.*/, "");
  return { path, url: url.replace(":name", "app"), methods, tenants, statuses };
}

/** One app for each way of reading the tenant header. */
const APPS_BY_MODE = {
  "header ignored": createFullApp({ authEnabled: false }),
  "one tenant": createFullApp({ authEnabled: true }),
  "tenant list": createFullApp({ authEnabled: true, multiTenantQueries: true }),
};

async function send(
  mode: keyof typeof APPS_BY_MODE,
  { url }: RouteCase,
  { method, tenant }: { method: string; tenant?: string | undefined },
): Promise<readonly [status: number, text: string]> {
  const headers: Record<string, string> = tenant === undefined ? {} : { "X-Scope-OrgID": tenant };
  const response = await APPS_BY_MODE[mode].request(url, { method, headers });
  const text = await response.text();
  // The message of a `google.rpc.Status` follows its field tag and length.
  const isStatus = response.headers.get("content-type") === "application/octet-stream";
  return [response.status, isStatus ? text.slice(2) : text];
}

test("the table has every route with its methods", () => {
  const routes = createAllRoutes().map(({ path, methods }) => [
    path,
    Object.keys(methods).join(" "),
  ]);
  assert.deepEqual(routes.sort(), ROUTE_CASES.map(({ path, methods }) => [path, methods]).sort());
});

test("an unsupported method gets 405 with an empty body, for any tenant", async () => {
  const allMethods = ["GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "constructor", "toString"]
    // Some runtimes do not support every method name.
    .filter((method) => new Request("http://x", { method }).method === method);
  // `/metrics` and `/memberlist` accept any method, and `/` is a 404 for most clients.
  const exemptPaths = ["/metrics", "/memberlist", "/"];
  for (const routeCase of ROUTE_CASES.filter(({ path }) => !exemptPaths.includes(path))) {
    for (const method of allMethods.filter(
      (word) => !routeCase.methods.split(" ").includes(word),
    )) {
      for (const tenant of [undefined, "a", "a|b", ".."]) {
        const label = `${method} ${routeCase.path} ${tenant}`;
        assert.deepEqual(
          await send("tenant list", routeCase, { method, tenant }),
          [405, ""],
          label,
        );
      }
    }
  }
});

/**
 * The expected outcome for a tenant ID: "admitted" if the request is admitted, or else the status and
 * text of the rejection.
 */
type Verdict = "admitted" | readonly [number, string];

const INVALID_TENANT: Verdict = [400, "invalid tenant ID"];

/** The last outcome is omitted if it is the same on both kinds of route. */
const TENANT_CASES: readonly [
  mode: keyof typeof APPS_BY_MODE,
  tenant: string | undefined,
  onSingleTenantRoutes: Verdict,
  onMultiTenantRoutes?: Verdict,
][] = [
  ["header ignored", undefined, "admitted"],
  ["header ignored", "a", "admitted"],
  ["header ignored", "a|b", "admitted"],
  ["header ignored", "..", "admitted"],
  ["one tenant", undefined, [401, "no org id"]],
  ["one tenant", "a", "admitted"],
  ["one tenant", "a|b", "admitted"],
  ["one tenant", "a b", "admitted"],
  ["one tenant", ".", INVALID_TENANT],
  ["one tenant", "..", INVALID_TENANT],
  ["one tenant", "a/b", INVALID_TENANT],
  ["one tenant", "a\\b", INVALID_TENANT],
  ["one tenant", "x".repeat(255), "admitted"],
  ["one tenant", "x".repeat(256), [400, "tenant ID is too long: max 255 characters"]],
  ["tenant list", undefined, [401, "no org id"]],
  ["tenant list", "a", "admitted"],
  ["tenant list", "a|b", [400, "multiple org IDs present"], "admitted"],
  ["tenant list", "a|a", "admitted"],
  ["tenant list", "..", INVALID_TENANT],
  ["tenant list", "a|..", INVALID_TENANT],
  ["tenant list", "a|", INVALID_TENANT],
  ["tenant list", "a b", [400, "tenant ID 'a b' contains unsupported character ' '"]],
  ["tenant list", "a/b", [400, "tenant ID 'a/b' contains unsupported character '/'"]],
  ["tenant list", "x".repeat(151), [400, "tenant ID is too long: max 150 characters"]],
];

for (const [
  mode,
  tenant,
  onSingleTenantRoutes,
  onMultiTenantRoutes = onSingleTenantRoutes,
] of TENANT_CASES) {
  const header = tenant?.slice(0, 20) ?? "(none)";
  test(`in mode "${mode}", every route has the expected status for tenant ${header}`, async () => {
    const verdicts: Record<AcceptedTenants, Verdict> = {
      none: "admitted",
      one: onSingleTenantRoutes,
      many: onMultiTenantRoutes,
    };
    for (const routeCase of ROUTE_CASES) {
      const verdict = verdicts[routeCase.tenants];
      for (const [index, method] of routeCase.methods.split(" ").entries()) {
        const [status, text] = await send(mode, routeCase, { method, tenant });
        const label = `${method} ${routeCase.path}: ${status} ${text}`;
        if (verdict === "admitted")
          assert.equal(status, routeCase.statuses[index] ?? routeCase.statuses[0], label);
        else assert.deepEqual([status, text.trimEnd()], verdict, label);
      }
    }
  });
}

test("HEAD gets the same status as GET on routes without side effects", async () => {
  for (const routeCase of ROUTE_CASES.filter(
    ({ path }) => !["/flush", "/ingester/shutdown"].includes(path),
  )) {
    const [status] = await send("header ignored", routeCase, { method: "HEAD" });
    const index = routeCase.methods.split(" ").indexOf("GET");
    const getStatus = routeCase.statuses[index] ?? routeCase.statuses[0];
    assert.equal(status, index < 0 ? 405 : getStatus, routeCase.path);
  }
});

test("an unknown path gets 404 for any tenant", async () => {
  for (const url of ["/", "/loki", "/loki/api/v1", "/loki/api/v1/push/", "/LOKI/api/v1/labels"]) {
    for (const tenant of [undefined, "a", ".."]) {
      const reply = await send("one tenant", expectStatus(url, "GET", "none", 404), {
        method: "GET",
        tenant,
      });
      assert.deepEqual(reply, [404, "404 page not found\n"], url);
    }
  }
});

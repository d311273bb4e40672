/** Tests the auth middleware by credential, route and client address. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAllRoutes } from "../../../fixtures/http/routes.ts";
import { sha256 } from "../../lib/bytes/digest.ts";
import { parseNetwork } from "../../lib/net/addresses.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { Authenticator } from "../auth/authenticate.ts";
import { createGrants, type Permission } from "../auth/grants.ts";
import { type AuthMiddlewareOptions, createAuthMiddleware } from "./auth-middleware.ts";
import { requiredAccess } from "./route.ts";

const ROUTES = new Map(createAllRoutes().map((route) => [route.path, route]));

const OPEN_PATHS = ["/ready", "/metrics"];

async function createAuthenticator(): Promise<Authenticator> {
  // Each token's secret is the same as its name.
  const token = async (name: string, lists: Partial<Permission>) => ({
    name,
    digest: sha256(name),
    grants: createGrants({ read: [], write: [], admin: [], ...lists }),
  });
  return new Authenticator(
    {
      realm: "r",
      users: [],
      tokens: [
        await token("reader", { read: ["a", "b"] }),
        await token("agent", { write: ["a"] }),
        await token("all", { read: ["*"], write: ["*"] }),
        await token("tenant-admin", { read: ["a"], admin: ["a"] }),
        await token("root", { admin: ["*"] }),
      ],
      certificates: [],
      throttle: { maxFailures: 0, windowMs: 1 },
    },
    {
      clock: new SimClock(),
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
      passwords: { verify: async () => false },
      salt: "",
    },
  );
}

interface RequestOptions {
  readonly token?: string;
  readonly tenant?: string;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly host?: string;
}

/**
 * Returns a function that runs a request from the address `peer` through the middleware. It
 * resolves to the rejection, or to "admitted <tenant>" if the request is admitted. Authentication is
 * disabled unless `overrides.authenticator` supplies an authenticator.
 */
async function setup(overrides: Partial<AuthMiddlewareOptions> = {}, peer = "9.9.9.9") {
  const middleware = createAuthMiddleware({
    tenants: { authEnabled: true, multiTenantQueries: true },
    openPaths: OPEN_PATHS,
    adminRoutes: "loopback",
    trustedProxies: [],
    getPeer: () => peer,
    ...overrides,
  });
  return async (
    path: string,
    { token, tenant, method = "GET", headers, host }: RequestOptions = {},
  ) => {
    const request = new Request(`http://${host ?? "localhost"}:3100${path}`, {
      method,
      headers: {
        ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
        ...(tenant === undefined ? {} : { "X-Scope-OrgID": tenant }),
        ...headers,
      },
    });
    const response = await middleware(request, {
      path,
      access: requiredAccess(ROUTES.get(path)!, method),
      env: undefined,
    });
    if (response === undefined)
      return `admitted ${request.headers.get("X-Scope-OrgID") ?? ""}`.trim();
    return response;
  };
}

async function getOutcome(pending: Promise<Response | string>): Promise<number | string> {
  const reply = await pending;
  return typeof reply === "string" ? reply : reply.status;
}

const QUERY = "/loki/api/v1/query_range";
const PUSH = "/loki/api/v1/push";
const DELETE = "/loki/api/v1/delete";

test("each credential reads, writes and administers its tenants and no others", async () => {
  const send = await setup({ authenticator: await createAuthenticator() });
  const cases: [path: string, options: RequestOptions, expected: number | string][] = [
    [QUERY, {}, 401],
    [QUERY, { tenant: "a" }, 401],
    [QUERY, { token: "wrong", tenant: "a" }, 401],
    [QUERY, { token: "reader", tenant: "a" }, "admitted a"],
    [QUERY, { token: "reader", tenant: "a|b" }, "admitted a|b"],
    [QUERY, { token: "reader", tenant: "a|c" }, 403],
    [QUERY, { token: "reader", tenant: "c" }, 403],
    [QUERY, { token: "agent", tenant: "a" }, 403],
    [QUERY, { token: "all", tenant: "c" }, "admitted c"],
    [QUERY, { token: "reader", tenant: "a", method: "POST" }, "admitted a"],
    ["/loki/api/v1/tail", { token: "reader", tenant: "c" }, 403],
    [PUSH, { token: "reader", tenant: "a", method: "POST" }, 403],
    [PUSH, { token: "agent", tenant: "a", method: "POST" }, "admitted a"],
    [PUSH, { token: "agent", tenant: "b", method: "POST" }, 403],
    [PUSH, { token: "agent", method: "POST" }, "admitted a"],
    ["/otlp/v1/logs", { token: "reader", tenant: "a", method: "POST" }, 403],
    ["/otlp/v1/logs", { token: "agent", tenant: "a", method: "POST" }, "admitted a"],
    [DELETE, { token: "tenant-admin", tenant: "a", method: "POST" }, "admitted a"],
    [DELETE, { token: "all", tenant: "a", method: "POST" }, 403],
    [DELETE, { token: "tenant-admin", tenant: "a" }, "admitted a"],
    [DELETE, { token: "tenant-admin", tenant: "b", method: "DELETE" }, 403],
  ];
  for (const [path, options, expected] of cases) {
    assert.equal(
      await getOutcome(send(path, options)),
      expected,
      `${path} ${JSON.stringify(options)}`,
    );
  }
});

test("a request without a tenant header or default tenant gets Loki's 401", async () => {
  const send = await setup({ authenticator: await createAuthenticator() });
  await assert.rejects(send(QUERY, { token: "reader" }), { message: "no org id", status: 401 });
});

test("a single-tenant server authorizes against its own tenant and ignores the header", async () => {
  const single = { authEnabled: false, multiTenantQueries: false };
  const send = await setup({ authenticator: await createAuthenticator(), tenants: single });
  // The server's own tenant is "fake", which only the wildcard of the token "all" covers.
  assert.equal(await getOutcome(send(QUERY, { token: "reader", tenant: "a" })), 403);
  assert.equal(await getOutcome(send(QUERY, { token: "all", tenant: "a" })), "admitted a");
});

test("a single-tenant server explains why a credential for a named tenant is rejected", async () => {
  const tenants = { authEnabled: false, multiTenantQueries: false };
  const send = await setup({ authenticator: await createAuthenticator(), tenants });
  const rejection = (await send(QUERY, { token: "reader" })) as Response;
  assert.match(await rejection.text(), /auth_enabled is false.*no_auth_tenant/);
});

test("open paths need no credentials, and other pages accept any valid one", async () => {
  const send = await setup({ authenticator: await createAuthenticator() });
  assert.equal(await getOutcome(send("/ready")), "admitted");
  assert.equal(await getOutcome(send("/metrics")), "admitted");
  assert.equal(await getOutcome(send("/ring")), 401);
  assert.equal(await getOutcome(send("/ring", { token: "agent" })), "admitted");
});

test("operator routes need admin rights on all tenants and a local peer", async () => {
  for (const path of ["/flush", "/ingester/shutdown", "/config", "/debug/pprof/"]) {
    const sendRemotely = await setup({ authenticator: await createAuthenticator() });
    assert.equal(await getOutcome(sendRemotely(path, { token: "root" })), 403, path);
    const sendLocally = await setup({ authenticator: await createAuthenticator() }, "127.0.0.1");
    assert.equal(await getOutcome(sendLocally(path)), 401, path);
    assert.equal(await getOutcome(sendLocally(path, { token: "tenant-admin" })), 403, path);
    assert.equal(await getOutcome(sendLocally(path, { token: "root" })), "admitted", path);
    const open = await setup({
      authenticator: await createAuthenticator(),
      adminRoutes: "signed-in",
    });
    assert.equal(await getOutcome(open(path, { token: "root" })), "admitted", path);
    assert.equal(await getOutcome(open(path)), 401, path);
  }
});

test("without authentication, operator routes are still restricted to loopback", async () => {
  const sendRemotely = await setup();
  assert.equal(await getOutcome(sendRemotely(QUERY, { tenant: "x" })), "admitted x");
  assert.equal(await getOutcome(sendRemotely("/log_level")), "admitted");
  assert.equal(await getOutcome(sendRemotely("/ring")), "admitted");
  for (const [path, method] of [
    ["/flush", "GET"],
    ["/flush", "POST"],
    ["/ingester/flush_shutdown", "POST"],
    ["/ingester/prepare_shutdown", "GET"],
    ["/log_level", "POST"],
    ["/compactor/ring", "POST"],
    ["/config", "GET"],
  ] as const) {
    const reply = await sendRemotely(path, { method });
    assert.ok(reply instanceof Response, path);
    assert.equal(reply.status, 403);
    assert.match(await reply.text(), /server\.admin_routes/);
    assert.equal(await getOutcome((await setup({}, "127.0.0.1"))(path, { method })), "admitted");
    assert.equal(await getOutcome((await setup({}, "::1"))(path, { method })), "admitted");
    assert.equal(
      await getOutcome((await setup({ adminRoutes: "open" }))(path, { method })),
      "admitted",
    );
  }
});

test("a proxied request is local only if a trusted proxy reports a loopback client", async () => {
  const headers = { "X-Forwarded-For": "127.0.0.1" };
  const sendViaUntrustedProxy = await setup({}, "127.0.0.1");
  assert.equal(await getOutcome(sendViaUntrustedProxy("/flush", { headers })), 403);
  assert.equal(
    await getOutcome(sendViaUntrustedProxy("/flush", { headers: { Forwarded: "for=127.0.0.1" } })),
    403,
  );
  const sendViaTrustedProxy = await setup(
    { trustedProxies: [parseNetwork("127.0.0.1")!] },
    "127.0.0.1",
  );
  assert.equal(
    await getOutcome(sendViaTrustedProxy("/flush", { headers: { "X-Forwarded-For": "8.8.8.8" } })),
    403,
  );
  assert.equal(
    await getOutcome(sendViaTrustedProxy("/flush", { headers: { "X-Forwarded-For": "::1" } })),
    "admitted",
  );
  const spoofed = await setup({ trustedProxies: [parseNetwork("10.0.0.1")!] });
  assert.equal(await getOutcome(spoofed("/flush", { headers })), 403);
});

test("a cross-site page in a local browser cannot reach operator routes", async () => {
  const sendLocally = await setup({}, "127.0.0.1");
  const site = (value: string) => ({ headers: { "Sec-Fetch-Site": value } });
  assert.equal(await getOutcome(sendLocally("/flush", site("cross-site"))), 403);
  assert.equal(await getOutcome(sendLocally("/flush", site("same-site"))), 403);
  assert.equal(await getOutcome(sendLocally("/flush", site("same-origin"))), "admitted");
  assert.equal(await getOutcome(sendLocally("/flush", { host: "rebound.example" })), 403);
  assert.equal(await getOutcome(sendLocally("/flush", { host: "127.0.0.1" })), "admitted");
  assert.equal(await getOutcome(sendLocally("/flush", { host: "[::1]" })), "admitted");
});

test("rejections carry the authentication challenge and reveal no tenant", async () => {
  const send = await setup({ authenticator: await createAuthenticator() });
  const unknown = (await send(QUERY, { tenant: "acme" })) as Response;
  assert.equal(unknown.headers.get("WWW-Authenticate"), 'Bearer realm="r"');
  const other = (await send(QUERY, { token: "reader", tenant: "acme" })) as Response;
  const text = `${await unknown.text()}${await other.text()}`;
  // The text must not name the requested tenant, the token, or the token's tenants `a` and `b`.
  assert.doesNotMatch(text, /acme|reader|\ba\b.*\bb\b/);
  assert.match(text, /may not read the tenant/);
});

test("the access that a route requires can depend on the method", () => {
  const cases: [path: string, method: string, access: string][] = [
    ["/loki/api/v1/push", "POST", "write"],
    ["/loki/api/v1/delete", "HEAD", "read"],
    ["/loki/api/v1/delete", "PUT", "admin"],
    ["/loki/api/v1/format_query", "POST", "page"],
    ["/ring", "GET", "page"],
    ["/ring", "POST", "operate"],
    ["/metrics", "POST", "operate"],
    ["/config", "GET", "operate"],
    ["/config/tenant/v1/limits", "GET", "read"],
  ];
  for (const [path, method, access] of cases)
    assert.equal(requiredAccess(ROUTES.get(path)!, method), access, path);
});

test("the `onAdminRejected` callback reports only the operator requests that were rejected as remote", async () => {
  const reported: string[] = [];
  const onAdminRejected = (path: string, peer: string) => void reported.push(`${path} ${peer}`);
  const sendRemotely = await setup({ onAdminRejected });
  await sendRemotely("/ingester/shutdown", { method: "POST" });
  await sendRemotely("/ready");
  await (await setup({ onAdminRejected }, "127.0.0.1"))("/flush");
  await (await setup({ onAdminRejected, adminRoutes: "open" }))("/flush");
  assert.deepEqual(reported, ["/ingester/shutdown 9.9.9.9"]);
});

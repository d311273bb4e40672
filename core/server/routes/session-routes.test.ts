/**
 * Tests the `session` route, from which the web UI learns who is logged in, which tenants they may
 * use, and which optional features are enabled.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFullApp } from "../../../fixtures/http/routes.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Authenticator } from "../auth/authenticate.ts";
import { createGrants } from "../auth/grants.ts";
import { createAuthMiddleware } from "../http/auth-middleware.ts";

const PATH = "/loki/api/v1/session";

/** Accepts any Authorization header as the user "ann", and challenges a request without one. */
const STUB_AUTHENTICATOR = {
  authenticate: async (authorization: string | null) =>
    authorization === null
      ? { kind: "unauthenticated", challenge: 'Basic realm="r", charset="UTF-8"' }
      : {
          kind: "authenticated",
          credential: {
            kind: "user",
            name: "ann",
            grants: createGrants({ read: ["shop", "web"], write: ["shop"], admin: [] }),
          },
        },
} as unknown as Authenticator;

const authMiddleware = createAuthMiddleware({
  authenticator: STUB_AUTHENTICATOR,
  tenants: { authEnabled: true, multiTenantQueries: false },
  openPaths: [],
  adminRoutes: "loopback",
  trustedProxies: [],
  getPeer: () => "127.0.0.1",
});

/** Returns whether each optional feature is enabled, by name. */
const featureStates = (session: { parts: { name: string; on: boolean }[] }) =>
  Object.fromEntries(session.parts.map(({ name, on }) => [name, on]));

test("without authentication all permissions are granted, and features follow the tenant's limits", async () => {
  const limits = {
    forTenant: (tenant: string) => ({ ...DEFAULT_LIMITS, volumeEnabled: tenant === "big" }),
  };
  const app = createFullApp({ authEnabled: true }, { limits });
  const getSession = async (tenant: string) =>
    (await app.request(PATH, { headers: { "X-Scope-OrgID": tenant } })).json();
  assert.deepEqual((await getSession("")).tenants, {
    wanted: true, // Requests must name a tenant.
    several: false, // Multi-tenant queries are disabled.
    read: ["*"],
    write: ["*"],
    admin: ["*"],
  });
  assert.equal(featureStates(await getSession("big"))["volume"], true);
  assert.equal(featureStates(await getSession("small"))["volume"], false);
  assert.equal(featureStates(await getSession("small"))["tail"], true);
});

test("an authenticated user gets its identity and grants", async () => {
  const app = createFullApp({ authEnabled: true }, { authMiddleware });
  const session = await (await app.request(PATH, { headers: { Authorization: "x" } })).json();
  assert.deepEqual([session.name, session.kind], ["ann", "user"]);
  assert.deepEqual(session.tenants.read, ["shop", "web"]);
});

test("a script's request gets an X-Basic challenge, which opens no browser dialog", async () => {
  const app = createFullApp({ authEnabled: true }, { authMiddleware });
  const challenge = async (headers: Record<string, string>) => {
    const response = await app.request(PATH, { headers });
    assert.equal(response.status, 401);
    return response.headers.get("www-authenticate");
  };
  assert.match((await challenge({})) ?? "", /^Basic /);
  assert.match((await challenge({ "sec-fetch-mode": "navigate" })) ?? "", /^Basic /);
  assert.match((await challenge({ "sec-fetch-mode": "cors" })) ?? "", /^X-Basic /);
  assert.match((await challenge({ "x-requested-with": "lokits" })) ?? "", /^X-Basic /);
});

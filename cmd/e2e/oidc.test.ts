/**
 * Tests OpenID Connect login against a stub provider, which can issue the invalid tokens that a real
 * one would not. The test plays the browser, and passes the ID token as the authorization code.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { oidcProbes } from "../cli/doctor/peers.ts";
import { runProbe } from "../cli/doctor/probe.ts";
import { withServer } from "../testing/auth-server.ts";
import { inProcessCluster } from "../testing/in-process-cluster.ts";

const UI_URL = "https://logs.example.org/";
const providerKeys = await generateKeyPair("ES256");
const foreignKeys = await generateKeyPair("ES256");

function startProvider(isUp = () => true) {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      if (!isUp()) return new Response("down", { status: 503 });
      const { origin, pathname } = new URL(request.url);
      if (pathname === "/keys")
        return Response.json({ keys: [await exportJWK(providerKeys.publicKey)] });
      if (pathname === "/token") {
        const code = new URLSearchParams(await request.text()).get("code");
        return Response.json({ id_token: code, access_token: "unused", token_type: "bearer" });
      }
      // Any other path gets the discovery document.
      return Response.json({
        issuer: origin,
        authorization_endpoint: `${origin}/authorize`,
        token_endpoint: `${origin}/token`,
        jwks_uri: `${origin}/keys`,
        id_token_signing_alg_values_supported: ["ES256"],
      });
    },
  });
}

function createAuthBlock(issuer: string) {
  return {
    oidc: {
      issuer,
      client_id: "lokits",
      client_secret: "secret",
      ui_url: UI_URL,
      session_secret: "s".repeat(32),
    },
    groups: [{ name: "shop team", read: ["shop"], selectors: ['{team="shop"}'] }],
  };
}

function withLoginServer(issuer: string, run: (url: string) => Promise<void>): Promise<void> {
  const extraYaml = `auth: ${JSON.stringify(createAuthBlock(issuer))}`;
  return withServer({ extraYaml }, ({ url }) => run(url));
}

/** Deviations from a valid login. */
interface LoginChanges {
  readonly claims?: JWTPayload;
  readonly key?: CryptoKey;
  readonly state?: string;
  readonly cookie?: string;
  /** The server that receives the callback. */
  readonly replicaUrl?: string;
}

/** Runs a login and returns the response of the callback. */
async function logIn(url: string, changes: LoginChanges = {}): Promise<Response> {
  // The return address is `#q=error`.
  const started = await fetch(`${url}/auth/login?return_to=%23q%3Derror`, { redirect: "manual" });
  const { origin, searchParams } = new URL(started.headers.get("location")!);
  const nowSeconds = Math.floor(Date.now() / 1000);
  const claims = {
    iss: origin,
    aud: "lokits",
    sub: "ann",
    groups: ["other", "shop team"],
    nonce: searchParams.get("nonce"),
    iat: nowSeconds,
    exp: nowSeconds + 600,
    ...changes.claims,
  };
  const token = await new SignJWT(claims)
    .setProtectedHeader({ alg: "ES256" })
    .sign(changes.key ?? providerKeys.privateKey);
  const state = changes.state ?? searchParams.get("state");
  return await fetch(`${changes.replicaUrl ?? url}/auth/callback?code=${token}&state=${state}`, {
    headers: { Cookie: changes.cookie ?? getFirstCookie(started) },
    redirect: "manual",
  });
}

function getFirstCookie({ headers }: Response): string {
  return headers.getSetCookie()[0]!.split(";")[0]!;
}

test("invalid responses of the provider and foreign return addresses are rejected", async () => {
  using provider = startProvider();
  await withLoginServer(provider.url.origin, async (url) => {
    const cases: [LoginChanges, RegExp][] = [
      [{ state: "wrong" }, /^401 .*"state"/],
      [{ cookie: "" }, /^401 .*did not begin in this browser/],
      [{ claims: { nonce: "wrong" } }, /^401 .*"nonce"/],
      [{ claims: { iss: "https://other.example.org" } }, /^401 .*"iss"/],
      [{ claims: { aud: "other" } }, /^401 .*"aud"/],
      [{ claims: { exp: Math.floor(Date.now() / 1000) - 120 } }, /^401 .*"exp"/],
      [{ key: foreignKeys.privateKey }, /^401 .*signature/],
      [{ claims: { groups: ["other"] } }, /^403 "ann" has no permissions/],
    ];
    for (const [changes, expected] of cases) {
      const response = await logIn(url, changes);
      assert.match(`${response.status} ${await response.text()}`, expected);
      assert.deepEqual(response.headers.getSetCookie(), []);
    }
    for (const target of [
      "https://other.example/",
      "//other.example",
      "/\\other.example",
      "https://logs.example.org@other.example/",
      "javascript:1",
      "/flush",
    ]) {
      const response = await fetch(`${url}/auth/login?return_to=${encodeURIComponent(target)}`, {
        redirect: "manual",
      });
      assert.equal(response.status, 400, target);
    }
  });
});

test("logins and sessions work across replicas, and outlast an outage of the provider", async () => {
  let isUp = false;
  using provider = startProvider(() => isUp);
  const issuer = provider.url.origin;
  await using replica = await inProcessCluster(["all"], { auth: createAuthBlock(issuer) });
  const replicaUrl = await replica.start("all");
  await withLoginServer(issuer, async (url) => {
    assert.equal((await fetch(`${url}/auth/login`, { redirect: "manual" })).status, 503);
    isUp = true;
    // One cookie starts the session, and the other clears the login state.
    assert.equal((await logIn(url)).headers.getSetCookie().length, 2);
    const response = await logIn(url, { replicaUrl });
    assert.equal(response.headers.get("location"), `${UI_URL}#q=error`);
    assert.match(
      response.headers.getSetCookie()[0]!,
      /^__Host-.*; HttpOnly; SameSite=Lax; Secure$/,
    );

    isUp = false;
    const headers = { Cookie: getFirstCookie(response), "X-Requested-With": "lokits" };
    const getSession = () => fetch(`${url}/loki/api/v1/session`, { headers });
    const { name, tenants, selectors } = await (await getSession()).json();
    assert.deepEqual([name, tenants.read, selectors], ["ann", ["shop"], ['{team="shop"}']]);
    const tailUrl = `${url.replace("http", "ws")}/loki/api/v1/tail?query={team="shop"}`;
    const { origin, host } = new URL(UI_URL);
    const options = { headers: { ...headers, Origin: origin, "X-Forwarded-Host": host } };
    const tail = new WebSocket(tailUrl, options as unknown as string[]);
    const closed = new Promise<CloseEvent>((resolve) => (tail.onclose = resolve));
    await Promise.race([closed, new Promise((resolve) => (tail.onopen = resolve))]);
    const logout = await fetch(`${url}/auth/logout`, { method: "POST", headers });
    assert.equal((await closed).reason, "the session has ended: sign in again");
    assert.equal(getFirstCookie(logout), "__Host-lokits_session=");
    assert.equal((await getSession()).status, 401);
  });
});

test("mistakes in the settings stop the start", async () => {
  await using cluster = await inProcessCluster(["all"], {
    auth: createAuthBlock("http://127.0.0.1:1"),
  });
  const group = { name: "team", read: ["shop"], selectors: ['{a="b"}'] };
  const cases: [object, RegExp][] = [
    [{ oidc: { ui_url: "http://logs.example.org" } }, /oidc.ui_url must be an https URL/],
    [{ oidc: { session_secret: "" } }, /oidc needs session_secret/],
    [{ oidc: { session_secret: "short" } }, /session_secret has 5 characters/],
    [{ oidc: { scopes: ["email"] } }, /must include openid/],
    [{ oidc: { selectors: group.selectors } }, /oidc.selectors limit only oidc.read/],
    [{ oidc: { issuer: "https://accounts.google.com", read: ["*"] } }, /every Google account/],
    [{ groups: [] }, /oidc gives no permissions/],
    [{ groups: [{ ...group, admin: ["shop"] }] }, /has selectors and admin/],
    [
      { groups: [{ ...group, selectors: ["a=b"] }] },
      /groups\[0\].selectors has the invalid selector/,
    ],
  ];
  for (const [auth, expected] of cases)
    await assert.rejects(cluster.start("all", { auth }), expected);
});

test("the doctor reports whether the provider responds", async () => {
  let isUp = true;
  using provider = startProvider(() => isUp);
  await using cluster = await inProcessCluster(["all"], {
    auth: createAuthBlock(provider.url.origin),
  });
  const [probe] = oidcProbes((await cluster.load("all")).loaded.config);
  const check = async () => JSON.stringify(await runProbe(probe!, 60_000));
  assert.match(await check(), /"ok".*auth\/callback/);
  isUp = false;
  assert.match(await check(), /"error".*cannot be loaded/);
});

test("a session that has signed out is rejected after a restart", async () => {
  using provider = startProvider();
  await using cluster = await inProcessCluster(["all"], {
    auth: createAuthBlock(provider.url.origin),
  });
  let url = await cluster.start("all");
  const [ended, other] = [await logIn(url), await logIn(url)].map((response) => ({
    headers: { Cookie: getFirstCookie(response), "X-Requested-With": "lokits" },
  }));
  await fetch(`${url}/auth/logout`, { method: "POST", ...ended });
  await cluster.stop("all");
  url = await cluster.start("all");
  assert.equal((await fetch(`${url}/loki/api/v1/session`, ended)).status, 401);
  assert.equal((await fetch(`${url}/loki/api/v1/session`, other)).status, 200);
});
